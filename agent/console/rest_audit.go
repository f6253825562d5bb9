package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/agent/audit"
)

func (s *Server) auditRoutes() []route {
	const events = "/v2/{project_id}/instances/{instance_id}/audit-events"
	return []route{
		read(events, "dms:audit:list", "List what was done on all nodes, the latest first", s.events).both(),
		read(events+"/export", "dms:audit:list", "The same as a file for spreadsheets", s.exportEvents).both(),
	}
}

type eventBody struct {
	ID         string    `json:"id"`
	Time       time.Time `json:"time"`
	Name       string    `json:"name"`
	Level      string    `json:"level" doc:"normal, warning or incident"`
	Resource   string    `json:"resource"`
	ResourceID string    `json:"resource_id"`
	User       string    `json:"user" doc:"empty: the node itself"`
	Source     string    `json:"source"`
	Request    string    `json:"request"`
	Response   string    `json:"response"`
	Code       int       `json:"code" doc:"HTTP status, or Kafka's error code"`
	ClientID   string    `json:"client_id" doc:"of a Kafka client"`
	Node       string    `json:"node" doc:"whose log has it"`
}

type eventList struct {
	Total   int         `json:"total" doc:"at most 10000"`
	Events  []eventBody `json:"events"`
	Missing []string    `json:"missing" doc:"which nodes could not be asked"`
}

type eventFilter struct {
	Name       string `query:"name" doc:"part of the name"`
	ID         string `query:"id"`
	Resource   string `query:"resource"`
	ResourceID string `query:"resource_id"`
	User       string `query:"user"`
	Source     string `query:"source"`
	ClientID   string `query:"client_id" doc:"of a Kafka client"`
	Level      string `query:"level"`
	Begin      string `query:"begin_time" doc:"YYYYMMDDHHmmss in UTC, or ms since 1970"`
	End        string `query:"end_time" doc:"the same"`
}

// eventFile is an answer that is no JSON.
type eventFile struct{}

// mostEvents bounds what an answer is made of.
const mostEvents = 10_000

func (f *eventFilter) parse() (audit.Filter, error) {
	from, err := momentOf("begin_time", f.Begin)
	if err != nil {
		return audit.Filter{}, err
	}
	to, err := momentOf("end_time", f.End)
	if err != nil {
		return audit.Filter{}, err
	}
	if f.Level != "" {
		if err := oneOf("level", f.Level, string(audit.Normal), string(audit.Warning), string(audit.Incident)); err != nil {
			return audit.Filter{}, err
		}
	}
	return audit.Filter{
		Name: f.Name, ID: f.ID, Resource: f.Resource, ResourceID: f.ResourceID, User: f.User, Source: f.Source, ClientID: f.ClientID,
		Level: audit.Level(f.Level), From: from, To: to, Limit: mostEvents,
	}, nil
}

// exportLimit is how long other nodes may take for the events of a file.
const exportLimit = 20 * time.Second

// findEvents merges the latest events of all nodes, and names the nodes that have not answered within a time.
func (s *Server) findEvents(ctx context.Context, f *eventFilter, latest int, within time.Duration) (all FoundEvents, missing []string, err error) {
	q := EventQuery{Latest: latest}
	if q.Filter, err = f.parse(); err != nil {
		return all, nil, err
	}
	if all, err = q.In(s.o.Audit); err != nil || s.o.Clusters != nil {
		return all, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	others, missing := s.o.Nodes.OtherEvents(ctx, q)
	for _, other := range others {
		all.Total, all.Events = min(all.Total+other.Total, mostEvents), append(all.Events, other.Events...)
	}
	slices.SortStableFunc(all.Events, func(a, b audit.Event) int { return b.Time.Compare(a.Time) })
	all.Events = all.Events[:min(len(all.Events), latest, mostEvents)]
	return all, missing, nil
}

type eventsIn struct {
	eventFilter
	Limit  int `query:"limit" doc:"default 50, at most 1000"`
	Offset int `query:"offset" doc:"how many to skip"`
}

func (s *Server) events(c *call, in *eventsIn) (*eventList, error) {
	p := page{Limit: in.Limit, Offset: min(in.Offset, mostEvents)}
	if err := p.check(); err != nil {
		return nil, err
	}
	found, missing, err := s.findEvents(c, &in.eventFilter, p.Offset+p.Limit, listLimit)
	list := &eventList{Total: found.Total, Events: []eventBody{}, Missing: append([]string{}, missing...)}
	for _, e := range found.Events[min(p.Offset, len(found.Events)):] {
		list.Events = append(list.Events, eventBody{
			e.ID, e.Time, e.Name, string(e.Level), e.Resource, e.ResourceID, e.User, e.Source, e.Request, e.Response, e.Code, e.ClientID, e.Node,
		})
	}
	return list, err
}

type exportIn struct {
	eventFilter
	Format string `query:"format" doc:"csv, the default, or xlsx, which has at most 5000 events"`
}

// mostRows bounds a workbook. Source: product specification, "Audit".
const mostRows = 5000

func (s *Server) exportEvents(c *call, in *exportIn) (eventFile, error) {
	format := cmp.Or(in.Format, "csv")
	if err := oneOf("format", format, "csv", "xlsx"); err != nil {
		return eventFile{}, err
	}
	found, missing, err := s.findEvents(c, &in.eventFilter, mostEvents, exportLimit)
	if err != nil {
		return eventFile{}, err
	}
	rows := [][]string{{"time", "name", "level", "resource", "resource_id", "user", "source", "request", "response", "code", "id", "client_id", "node"}}
	for _, why := range missing { // the file itself has to show that it is incomplete
		found.Events = slices.Insert(found.Events, 0, audit.Event{Time: time.Now(), Name: "auditEventsMissing", Level: audit.Warning, Response: why})
	}
	for _, e := range found.Events {
		rows = append(rows, []string{
			e.Time.Format(time.RFC3339Nano), e.Name, string(e.Level), e.Resource, e.ResourceID, e.User, e.Source, e.Request, e.Response, strconv.Itoa(e.Code), e.ID, e.ClientID, e.Node,
		})
	}
	c.raw, err = spreadsheet("audit-events", format, rows)
	return eventFile{}, err
}

// spreadsheet returns rows, the first of which names the columns, as a file in the format csv or xlsx.
func spreadsheet(name, format string, rows [][]string) (*download, error) {
	if format == "xlsx" {
		content, err := xlsx(rows[:min(len(rows), mostRows+1)])
		return &download{name + ".xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", content}, err
	}
	for _, row := range rows {
		for i := range row {
			row[i] = noFormula(row[i])
		}
	}
	var b bytes.Buffer
	err := csv.NewWriter(&b).WriteAll(rows)
	return &download{name + ".csv", "text/csv; charset=utf-8", b.Bytes()}, err
}

// noFormula keeps spreadsheets from computing a text that a client has sent. Source: OWASP, CSV Injection.
func noFormula(text string) string {
	if text != "" && strings.ContainsRune("=+-@\t\r", rune(text[0])) {
		return "'" + text
	}
	return text
}
