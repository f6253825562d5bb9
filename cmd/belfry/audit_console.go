package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/audit"
)

const eventsPath = instancePath + "audit-events"

// Most events that the management API lists, and that it puts into a workbook. Source: agent/console/rest_audit.go.
const (
	mostListed   = 10_000
	mostWorkbook = 5000
)

// filterEvents sets the parameters that choose events.
func (q *apiQuery) filterEvents(f audit.Filter) {
	for parameter, value := range map[string]string{
		"name": f.Name, "id": f.ID, "resource": f.Resource, "resource_id": f.ResourceID, "user": f.User, "source": f.Source,
		"client_id": f.ClientID, "level": string(f.Level),
	} {
		q.values.Set(parameter, value)
	}
	if !f.From.IsZero() {
		q.values.Set("begin_time", strconv.FormatInt(f.From.UnixMilli(), 10))
	}
	if !f.To.IsZero() {
		q.values.Set("end_time", strconv.FormatInt(f.To.UnixMilli(), 10))
	}
}

type eventPage struct {
	Total   int
	Events  []audit.Event
	Missing []any
}

// events reads the audit log of a console, page by page.
func (t *apiTarget) events(cmd *cobra.Command, f audit.Filter) (all []audit.Event, err error) {
	if f.Limit > mostListed {
		return nil, usageError{fmt.Errorf("--limit %d: a console lists at most %d events; --until leads to earlier ones", f.Limit, mostListed)}
	}
	q := newQuery(cmd, t.ask)
	q.filterEvents(f)
	seen := map[string]bool{} // a new event moves older ones to the next page
	for offset := 0; len(all) < f.Limit; {
		q.values.Set("offset", strconv.Itoa(offset))
		q.values.Set("limit", strconv.Itoa(min(f.Limit, longestPage)))
		var page eventPage
		if err := q.get(eventsPath, &page); err != nil {
			return nil, err
		}
		warnMissing(cmd, page.Missing)
		for _, e := range page.Events {
			if !seen[e.ID] {
				all, seen[e.ID] = append(all, e), true
			}
		}
		if offset += len(page.Events); offset >= page.Total || len(page.Events) == 0 {
			break
		}
	}
	return all[:min(len(all), f.Limit)], nil
}

func auditExport(c *client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Short: "Write the events of all nodes as a file for spreadsheets", Args: noArgs,
		Long:    fmt.Sprintf("Write the events of all nodes as a file for spreadsheets: the latest %d as CSV, or %d as XLSX.", mostListed, mostWorkbook),
		Example: "  belfry audit export --since 7d --file audit.xlsx\n  belfry audit export --level warning > warnings.csv",
	}
	q := newQuery(cmd, newAPITarget(c, cmd).ask)
	given, save := eventFlags(cmd), q.download(c, eventsPath+"/export", 0o600, "csv", "xlsx")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f, err := given()
		if err != nil {
			return err
		}
		q.filterEvents(f)
		var page eventPage
		if err := q.get(eventsPath, &page); err != nil {
			return err
		}
		if err := save(cmd, args); err != nil {
			return err
		}
		warnMissing(cmd, page.Missing)
		most := mostListed
		if q.values.Get("format") == "xlsx" {
			most = mostWorkbook
		}
		if page.Total >= most {
			complain(cmd.ErrOrStderr(), fmt.Errorf("warning: the export has the latest %d events, the limit; --until leads to earlier ones", most))
		}
		return nil
	}
	return cmd
}
