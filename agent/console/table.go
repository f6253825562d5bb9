package console

import "slices"

// table returns all routes. Each resource has a file of its own.
func (s *Server) table() []route {
	return slices.Concat(
		allHere(s.sessionRoutes()), allHere(s.oidcRoutes()), allHere(s.accessRoutes()), allHere(s.clusterRoutes()), allHere(s.nodeRoutes()), s.instanceRoutes(), s.topicRoutes(), s.groupRoutes(), s.messageRoutes(), s.produceRoutes(), s.userRoutes(), s.quotaRoutes(),
		s.configRoutes(), s.listenerRoutes(), s.diskRoutes(), s.alarmRoutes(), s.ruleRoutes(), s.previewRoutes(),
		s.receiverRoutes(), s.addedRoutes(), s.certificateRoutes(), s.uploadRoutes(), s.sampleRoutes(), s.taskRoutes(), s.auditRoutes(), s.tagRoutes(), s.reassignRoutes(), s.historyRoutes(),
		s.streamRoutes(),
	)
}

// Operation describes a route for the manual.
type Operation struct{ Method, Path, Action, Summary string }

// Operations returns all of them, in the order of the table.
func Operations() []Operation {
	table := new(Server).table()
	all := make([]Operation, len(table))
	for i, r := range table {
		all[i] = Operation{r.method, r.path, r.action, r.summary}
	}
	return all
}
