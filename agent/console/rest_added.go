package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/agent/receiver"
)

// AddedReceivers are those that users add while nodes run. Errors wrap those of package receiver.
type AddedReceivers interface {
	Added() []receiver.Added
	AddReceiver(ctx context.Context, name string, s receiver.Settings, by string) error
	ChangeReceiver(ctx context.Context, name string, s receiver.Settings, by string) error
	DeleteReceiver(ctx context.Context, name, by string) error
}

// Why the actions are not among dms:alarm:*, which UserAccess allows: who adds a receiver has the nodes send requests to any address.
func (s *Server) addedRoutes() []route {
	const all = "/v2/{project_id}/instances/{instance_id}/receivers"
	const one = all + "/{receiver_name}"
	return []route{
		change(http.MethodPost, all, "dms:receiver:create", "createReceiver", "Add a receiver, on all nodes", s.addReceiver).creates(),
		read(one, "dms:alarm:listReceivers", "Show an added receiver, without its secrets", s.addedReceiver),
		change(http.MethodPut, one, "dms:receiver:modify", "updateReceiver", "Replace the settings of an added receiver", s.changeReceiver),
		change(http.MethodDelete, one, "dms:receiver:delete", "deleteReceiver", "Delete an added receiver", s.deleteReceiver),
	}
}

// receiverFields are the settings of a receiver that are no secrets.
type receiverFields struct {
	Kind        string   `json:"kind" doc:"webhook, email or sms"`
	MinSeverity string   `json:"min_severity,omitempty" doc:"critical, major, minor or info, the default"`
	OnlyNamed   bool     `json:"only_named,omitempty" doc:"it gets only the alarms of rules that name it; otherwise also those of rules that name no receiver"`
	To          []string `json:"to,omitempty" doc:"email: addresses; sms: recipients"`
	From        string   `json:"from,omitempty" doc:"email"`
	Smarthost   string   `json:"smarthost,omitempty" doc:"email: the server, HOST:PORT"`
	TLS         string   `json:"tls,omitempty" doc:"email: starttls, the default, tls or none"`
	Username    string   `json:"username,omitempty" doc:"email"`
}

// receiverSettings are all of them.
type receiverSettings struct {
	receiverFields
	URL      secret `json:"url,omitempty" doc:"webhook; a change without it keeps URL and token"`
	Token    secret `json:"token,omitempty" doc:"webhook: sent as a bearer token"`
	Password secret `json:"password,omitempty" doc:"email; a change without it keeps it, if smarthost, tls and username stay"`
	Gateway  secret `json:"gateway,omitempty" doc:"sms: one block of the file of notify.sms.config, in YAML; a change without it keeps it"`
}

func (r *receiverSettings) plain() receiver.Settings {
	s := receiver.Settings{
		Kind: strings.ToLower(r.Kind), MinSeverity: strings.ToLower(r.MinSeverity), OnlyNamed: r.OnlyNamed,
		URL: strings.TrimSpace(string(r.URL)), Token: strings.TrimSpace(string(r.Token)), Gateway: string(r.Gateway),
		From: strings.TrimSpace(r.From), Smarthost: strings.TrimSpace(r.Smarthost), TLS: strings.ToLower(r.TLS), Username: r.Username,
		Password: string(r.Password),
	}
	for _, to := range r.To {
		if to = strings.TrimSpace(to); to != "" {
			s.To = append(s.To, to)
		}
	}
	return s
}

type addedBody struct {
	Name string `json:"name"`
	receiverFields
	ChangedBy string    `json:"changed_by"`
	ChangedAt time.Time `json:"changed_at"`
}

// findAdded returns nil if no added receiver has the name.
func (s *Server) findAdded(name string) *addedBody {
	all := s.o.Receivers.Added()
	at := slices.IndexFunc(all, func(a receiver.Added) bool { return a.Name == name })
	if at < 0 {
		return nil
	}
	a := all[at]
	return &addedBody{a.Name, receiverFields{a.Kind, a.MinSeverity, a.OnlyNamed, a.To, a.From, a.Smarthost, a.TLS, a.Username}, a.By, a.At}
}

type addedIn struct {
	Name string `path:"receiver_name"`
}

func (s *Server) addedReceiver(_ *call, in *addedIn) (*addedBody, error) {
	if b := s.findAdded(in.Name); b != nil {
		return b, nil
	}
	return nil, problemOf(notFound, "%v %q", receiver.ErrUnknown, in.Name)
}

type newReceiver struct {
	Body struct {
		Name string `json:"name" doc:"letters, digits, _ and -, a letter first, at most 100"`
		receiverSettings
	}
}

func (s *Server) addReceiver(c *call, in *newReceiver) (*addedBody, error) {
	c.object = in.Body.Name
	if err := s.checkConnected(); err != nil {
		return nil, err
	}
	if err := s.o.Receivers.AddReceiver(c, in.Body.Name, in.Body.plain(), c.user.name); err != nil {
		return nil, err
	}
	return s.addedReceiver(c, &addedIn{in.Body.Name})
}

type receiverChange struct {
	addedIn
	Body receiverSettings
}

func (s *Server) changeReceiver(c *call, in *receiverChange) (*addedBody, error) {
	if err := s.checkConnected(); err != nil {
		return nil, err
	}
	if err := s.o.Receivers.ChangeReceiver(c, in.Name, in.Body.plain(), c.user.name); err != nil {
		return nil, err
	}
	return s.addedReceiver(c, &in.addedIn)
}

func (s *Server) deleteReceiver(c *call, in *addedIn) (none, error) {
	if err := s.checkConnected(); err != nil {
		return none{}, err
	}
	for _, r := range s.o.Alarms.Rules().All() {
		if slices.Contains(r.Receivers, in.Name) {
			return none{}, problemOf(conflict, "the alarm rule %q names the receiver %q: change the rule first", r.Name, in.Name)
		}
	}
	return none{}, s.o.Receivers.DeleteReceiver(c, in.Name, c.user.name)
}

// checkConnected refuses a change for all nodes that would stay at this one.
func (s *Server) checkConnected() error {
	if s.o.Nodes.Connected() {
		return nil
	}
	return problemOf(conflict, "the change would not reach the other nodes: set agent.cluster.listen on all nodes, and restart them")
}
