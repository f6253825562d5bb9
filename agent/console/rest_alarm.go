package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/rules"
)

func (s *Server) alarmRoutes() []route {
	const base = "/v2/{project_id}/instances/{instance_id}/"
	return []route{
		read(base+"alarms", "dms:alarm:list", "List the alarms that fire, or ended within the last day", s.alarms),
		read(base+"silences", "dms:alarm:listSilences", "List the silences", s.silences),
		change(http.MethodPost, base+"silences", "dms:alarm:silence", "createSilence", "Keep alarms from being notified for a while", s.silence).creates(),
		change(http.MethodDelete, base+"silences/{silence_id}", "dms:alarm:silence", "deleteSilence", "End a silence", s.endSilence),
	}
}

type alarmBody struct {
	Rule      string            `json:"rule"`
	Object    string            `json:"object" doc:"what it is about, as text"`
	Labels    map[string]string `json:"labels"`
	Severity  string            `json:"severity"`
	Summary   string            `json:"summary"`
	Advice    string            `json:"advice"`
	Metric    string            `json:"metric"`
	Condition string            `json:"condition"`
	Threshold float64           `json:"threshold"`
	Unit      string            `json:"unit"`
	State     string            `json:"state" doc:"alarm, ok or no-data"`
	Firing    bool              `json:"firing"`
	Value     float64           `json:"value"`
	Fired     time.Time         `json:"fired"`
	Ended     *time.Time        `json:"ended" doc:"null while it fires"`
	Reason    string            `json:"reason" doc:"why it ended, if not by a good value"`
	Times     int               `json:"times" doc:"how often it fired since it began to come and go"`
}

func alarmOf(a alarm.Alarm) alarmBody {
	b := alarmBody{
		Rule: a.Rule, Object: a.Object(), Labels: map[string]string{}, Severity: string(a.Severity), Summary: a.Summary, Advice: a.Advice, Metric: a.Metric,
		Condition: a.Condition, Threshold: a.Threshold, Unit: a.Unit, State: string(a.State), Firing: a.IsFiring, Value: a.Value, Fired: a.Fired,
		Reason: a.Reason, Times: a.Times,
	}
	for _, l := range a.Labels {
		b.Labels[l.Name] = l.Value
	}
	if !a.Ended.IsZero() {
		b.Ended = &a.Ended
	}
	return b
}

type alarmList struct {
	Total   int         `json:"total"`
	Alarms  []alarmBody `json:"alarms"`
	Missing []string    `json:"missing,omitempty" doc:"nodes that did not answer; the alarms about their machines are missing"`
}

type alarmsIn struct {
	page
	State    string `query:"state" doc:"firing, the default, ended or all"`
	Severity string `query:"severity" doc:"critical, major, minor or info"`
}

func (s *Server) alarms(c *call, in *alarmsIn) (*alarmList, error) {
	state := cmp.Or(in.State, "firing")
	if err := oneOf("state", state, "firing", "ended", "all"); err != nil {
		return nil, err
	}
	found, ended, missing := s.clusterAlarms(c)
	switch state {
	case "ended":
		found = ended
	case "all":
		found = append(found, ended...)
	}
	all := []alarmBody{}
	for _, a := range found {
		if !a.Watchdog && (in.Severity == "" || in.Severity == string(a.Severity)) {
			all = append(all, alarmOf(a))
		}
	}
	rank := func(a alarmBody) int { return slices.Index(rules.Severities(), rules.Severity(a.Severity)) }
	shown, total, err := paged(&in.page, all, func(a alarmBody) string { return a.Rule + " " + a.Object }, order[alarmBody]{
		"rule":     func(a, b alarmBody) int { return strings.Compare(a.Rule, b.Rule) },
		"severity": func(a, b alarmBody) int { return cmp.Compare(rank(a), rank(b)) },
		"fired":    func(a, b alarmBody) int { return a.Fired.Compare(b.Fired) },
	})
	return &alarmList{total, shown, missing}, err
}

// NodeAlarms returns the alarms that only this node evaluates, such as those about its disk: first those that fire, then the last ones
// that have ended.
func NodeAlarms(of Alarms) []alarm.Alarm {
	ended := slices.Clone(of.Ended())
	slices.Reverse(ended)
	all := slices.DeleteFunc(slices.Concat(of.Firing(), ended), func(a alarm.Alarm) bool { return a.Wide })
	return all[:min(len(all), mostPage)]
}

// clusterAlarms returns the alarms of all nodes, of the ended ones the last first, and the nodes that do not answer.
func (s *Server) clusterAlarms(ctx context.Context) (firing, ended []alarm.Alarm, missing []string) {
	firing, ended = slices.Concat(s.o.Alarms.Firing(), s.o.Alarms.Elsewhere()), slices.Clone(s.o.Alarms.Ended())
	nodes, missing := s.o.Nodes.Ask(ctx)
	for _, other := range nodes[min(1, len(nodes)):] {
		for _, a := range other.Alarms {
			if a.IsFiring {
				firing = append(firing, a)
			} else {
				ended = append(ended, a)
			}
		}
	}
	slices.SortStableFunc(ended, func(a, b alarm.Alarm) int { return b.Ended.Compare(a.Ended) })
	return firing, ended, missing
}

// The fields of silences are those of Alertmanager's API v2, which answers them.

type matcherBody struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty" doc:"missing: true"`
}

type silenceBody struct {
	ID       string        `json:"id,omitempty"`
	Status   *silenceState `json:"status,omitempty"`
	Matchers []matcherBody `json:"matchers"`
	Starts   time.Time     `json:"startsAt"`
	Ends     time.Time     `json:"endsAt"`
	By       string        `json:"createdBy"`
	Comment  string        `json:"comment"`
}

type silenceState struct {
	State string `json:"state" doc:"pending, active or expired"`
}

type silenceList struct {
	Total    int           `json:"total"`
	Silences []silenceBody `json:"silences"`
}

type silencesIn struct {
	page
	State string `query:"state" doc:"pending, active or expired; commas separate several"`
}

func (s *Server) silences(c *call, in *silencesIn) (*silenceList, error) {
	var all []silenceBody
	if err := s.notify(c, http.MethodGet, "/api/v2/silences", nil, &all); err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(b silenceBody) bool {
		return in.State != "" && b.Status != nil && !slices.Contains(strings.Split(in.State, ","), b.Status.State)
	})
	shown, total, err := paged(&in.page, all, func(b silenceBody) string { return b.Comment }, order[silenceBody]{
		"endsAt": func(a, b silenceBody) int { return a.Ends.Compare(b.Ends) },
	})
	return &silenceList{total, shown}, err
}

type silenceRequest struct{ Body silenceBody }

type madeSilence struct {
	ID string `json:"id"`
}

func (s *Server) silence(c *call, in *silenceRequest) (*madeSilence, error) {
	b := in.Body
	b.Status, b.By = nil, c.user.name
	if b.Starts.IsZero() {
		b.Starts = time.Now()
	}
	var made struct {
		ID string `json:"silenceID"`
	}
	err := s.notify(c, http.MethodPost, "/api/v2/silences", b, &made)
	c.object = made.ID
	return &madeSilence{made.ID}, err
}

type silenceIn struct {
	ID string `path:"silence_id"`
}

func (s *Server) endSilence(c *call, in *silenceIn) (none, error) {
	return none{}, s.notify(c, http.MethodDelete, "/api/v2/silence/"+escape(in.ID), nil, nil)
}

// answered is what a handler within this process has written.
type answered struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *answered) Header() http.Header         { return a.header }
func (a *answered) WriteHeader(status int)      { a.status = status }
func (a *answered) Write(b []byte) (int, error) { return a.body.Write(b) }

// notify asks the notification's API, which is Alertmanager's, within this process.
func (s *Server) notify(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			panic("BUG: a silence cannot be encoded: " + err.Error())
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, path, &body)
	if err != nil {
		return problemOf(badValue, "cannot ask for %s: %v", path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	a := &answered{header: http.Header{}, status: http.StatusOK}
	s.o.Notify.ServeHTTP(a, req)
	switch text := strings.TrimSpace(a.body.String()); {
	case a.status == http.StatusNotFound:
		return problemOf(notFound, "there is no such silence")
	case a.status >= 500:
		return problemOf(noAnswer, "notification does not answer: %s", text)
	case a.status >= 400:
		return problemOf(badValue, "the silence is refused: %s", text)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(a.body.Bytes(), out)
}
