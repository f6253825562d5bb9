package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/agent/receiver"
)

func (s *Server) receiverRoutes() []route {
	const all = "/v2/{project_id}/instances/{instance_id}/receivers"
	return []route{
		read(all, "dms:alarm:listReceivers", "List the receivers of notifications, with what became of the last ones", s.receivers),
		change(http.MethodPost, all+"/test", "dms:alarm:testReceiver", "testReceiver", "Send a test notification, and return what the receiver answers", s.testReceiver),
	}
}

type receiverBody struct {
	Name      string     `json:"name" doc:"receiver, kind and number, such as default/webhook[0]"`
	Kind      string     `json:"kind" doc:"webhook, email, sms, slack and others"`
	To        string     `json:"to" doc:"host, address or number; empty: not known"`
	State     string     `json:"state" doc:"ok, failing, or unused since the nodes have started"`
	Waiting   int        `json:"waiting" doc:"notifications to deliver"`
	GivenUp   int        `json:"given_up" doc:"notifications that did not reach it"`
	Delivered *time.Time `json:"delivered_at" doc:"the last one that it took; null: none since the nodes have started"`
	Failed    *time.Time `json:"failed_at" doc:"the last attempt that failed since then"`
	Error     string     `json:"error" doc:"why that failed"`
	Node      string     `json:"node" doc:"at which that failed"`
	Added     *addedBody `json:"added" doc:"the receiver, if it was added through this API; null: it is one of the nodes' files"`
}

// add takes in what a node knows of the receiver.
func (b *receiverBody) add(node string, s receiver.Status) {
	b.Waiting += s.Waiting
	b.GivenUp += s.Dead
	if !s.Took.IsZero() && (b.Delivered == nil || s.Took.After(*b.Delivered)) {
		b.Delivered = &s.Took
	}
	if !s.FailureAt.IsZero() && (b.Failed == nil || s.FailureAt.After(*b.Failed)) {
		b.Failed, b.Error, b.Node = &s.FailureAt, s.Failure, node
	}
	switch {
	case s.FailureAt.After(s.Took):
		b.State = "failing"
	case !s.Took.IsZero() && b.State == "unused":
		b.State = "ok"
	}
}

type receiverList struct {
	Total     int             `json:"total"`
	Receivers []*receiverBody `json:"receivers"`
	Missing   []string        `json:"missing" doc:"which nodes could not be asked"`
}

func (s *Server) receivers(c *call, in *page) (*receiverList, error) {
	all := []*receiverBody{}
	nodes, missing := s.o.Nodes.Ask(c)
	for _, n := range nodes {
		for _, one := range n.Receivers {
			at := slices.IndexFunc(all, func(b *receiverBody) bool { return b.Name == one.Queue })
			if at < 0 {
				name, kind, _ := strings.Cut(one.Receiver, "/")
				at, all = len(all), append(all, &receiverBody{Name: one.Queue, Kind: kind, To: one.To, State: "unused", Added: s.findAdded(name)})
			}
			all[at].add(n.ID, one)
		}
	}
	if in.Sort == "" {
		in.Sort = "name"
	}
	states := []string{"failing", "ok", "unused"}
	shown, total, err := paged(in, all, func(b *receiverBody) string { return b.Name + " " + b.To }, order[*receiverBody]{
		"name":  func(a, b *receiverBody) int { return strings.Compare(a.Name, b.Name) },
		"state": func(a, b *receiverBody) int { return slices.Index(states, a.State) - slices.Index(states, b.State) },
	})
	return &receiverList{total, shown, append([]string{}, missing...)}, err
}

type receiverTest struct {
	Body struct {
		Name      string `json:"name" doc:"as in the list of receivers; empty: all"`
		EveryNode bool   `json:"every_node,omitempty" doc:"send it from each node of the cluster, which finds a firewall in front of one; otherwise from the one that is asked"`
	}
}

type trialList struct {
	Trials []receiver.Trial `json:"trials"`
}

func (s *Server) testReceiver(c *call, in *receiverTest) (*trialList, error) {
	c.object = cmp.Or(in.Body.Name, "all")
	all := s.o.Nodes.TestReceiver(c, in.Body.Name, in.Body.EveryNode)
	if len(all) == 0 && in.Body.Name != "" {
		return nil, problemOf(notFound, "this node has no receiver %q", in.Body.Name)
	}
	for _, t := range all {
		if !t.Delivered {
			c.failures = append(c.failures, problemOf(noAnswer, "%s: %s", strings.TrimSpace(t.Node+" "+t.Queue), t.Error))
		}
	}
	return &trialList{all}, nil
}
