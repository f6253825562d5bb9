package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/audit"
)

func auditCommand(c *client) *cobra.Command {
	return noun("audit", "See who changed what, and whether the audit log is whole", auditList(c), auditExport(c), auditVerify(c))
}

// auditHelp says which log the commands read.
const auditHelp = "It is read from the files of a node on this machine, which may run meanwhile: that of --config, or by default the one that\n" +
	"`belfry server` starts in this folder. Each node has the events of the clients and users that were connected to it."

// auditPlace is the folder of an audit log.
type auditPlace struct {
	from source
	dir  string
}

func (p *auditPlace) flags(cmd *cobra.Command) {
	p.from.flags(cmd)
	cmd.Flags().StringVar(&p.dir, "dir", "", "`FOLDER` with the files, for a copy of them")
}

func (p *auditPlace) find() (string, error) {
	dir := p.dir
	if dir == "" {
		v, err := p.from.load(nil)
		if err != nil {
			return "", err
		}
		if dir = v.String("agent.state.dir"); dir == "" && ofAgent(v) {
			dir = aloneDir
		} else if dir == "" {
			dir = stateDir(v)
		}
		dir = filepath.Join(dir, auditFolder)
	}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("there is no audit log at %s: name the node's file with --config, or the folder with --dir", dir)
	}
	return dir, nil
}

func auditList(c *client) *cobra.Command {
	var place auditPlace
	to := &apiTarget{c: c}
	cmd := &cobra.Command{
		Use: "list", Short: "List who changed what, the latest first", Args: noArgs,
		Long: "List who changed what, the latest first: in the console and its API, by commands, and by Kafka's admin APIs; refused attempts, too.\n\n" + auditHelp +
			"\n\nWhere --console, --instance, the environment or the context names a console, that is asked instead, for the events of all nodes.",
		Example: "  belfry audit list\n  belfry audit list --resource topic --resource-id orders --since 24h\n" +
			"  belfry audit list --level warning --limit 10000 -o csv",
	}
	place.flags(cmd)
	to.flags(cmd.Flags())
	given := eventFlags(cmd)
	limit := cmd.Flags().Int("limit", 100, "at most so many")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		f, err := given()
		if err != nil {
			return err
		}
		if f.Limit = *limit; f.Limit < 1 {
			return usageError{fmt.Errorf("--limit %d: want 1 or more", f.Limit)}
		}
		events, err := place.events(cmd, to, f)
		if err != nil {
			return err
		}
		return c.showEvents(cmd, events)
	}
	return cmd
}

// events asks a console where one is named, and reads the files otherwise.
func (p *auditPlace) events(cmd *cobra.Command, to *apiTarget, f audit.Filter) ([]audit.Event, error) {
	if to.dir = p.dir; p.from.file == "" && len(p.from.set) == 0 {
		if err := to.resolve(); err != nil {
			return nil, err
		}
	}
	if to.apiPlace != (apiPlace{}) {
		return to.events(cmd, f)
	}
	dir, err := p.find()
	if err != nil {
		return nil, err
	}
	return audit.Find(dir, f)
}

// Help of the flags that bound a time.
const (
	sinceHelp = "only from this `TIME` on, such as 2026-05-01T12:00:00Z, or 24h for the last day"
	untilHelp = "only before this `TIME`"
)

// eventFlags adds the flags that choose events, and returns what reads them.
func eventFlags(cmd *cobra.Command) func() (audit.Filter, error) {
	var f audit.Filter
	var level, since, until string
	levels := []string{string(audit.Normal), string(audit.Warning), string(audit.Incident)}
	flags := cmd.Flags()
	flags.StringVar(&f.Name, "name", "", "only events with this in their name")
	flags.StringVar(&f.ID, "id", "", "only the event with this ID")
	flags.StringVar(&f.Resource, "resource", "", "only about this kind of thing: topic, group, user, quota, broker, instance …")
	flags.StringVar(&f.ResourceID, "resource-id", "", "only about the thing with this name")
	flags.StringVar(&f.User, "user", "", "only by this user: ann finds ann of the console and User:ann of Kafka, User:ann only the latter")
	flags.StringVar(&f.Source, "source", "", "only from this address")
	flags.StringVar(&f.ClientID, "client-id", "", "only by Kafka clients with this ID")
	flags.StringVar(&level, "level", "", "normal, warning or incident")
	flags.StringVar(&since, "since", "", sinceHelp)
	flags.StringVar(&until, "until", "", untilHelp)
	completeFixed(cmd, "level", levels)
	return func() (_ audit.Filter, err error) {
		if level != "" && !slices.Contains(levels, level) {
			return f, usageError{fmt.Errorf("--level %q is unknown: want normal, warning or incident", level)}
		}
		f.Level = audit.Level(level)
		if f.From, err = parseMoment("--since", since); err == nil {
			f.To, err = parseMoment("--until", until)
		}
		return f, err
	}
}

// parseMoment reads a time, or how long ago it is.
func parseMoment(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago), nil
	}
	if ago, err := model.ParseDuration(text); err == nil { // it knows days and weeks
		return time.Now().Add(-time.Duration(ago)), nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, usageError{fmt.Errorf("%s %q: want a time such as 2026-05-01T12:00:00Z, or how long ago, such as 24h or 7d", flag, text)}
	}
	return at, nil
}

func (c *client) showEvents(cmd *cobra.Command, events []audit.Event) error {
	v := view{columns: columns("TIME", "EVENT", "RESOURCE", "NAME", "USER", "SOURCE", "+CLIENT-ID", "CODE", "+LEVEL", "+REQUEST", "+RESPONSE", "+NODE", "+SEQ", "+ID"), body: events}
	if events == nil {
		v.body = []audit.Event{}
	}
	for _, e := range events {
		at := e.Time.Format(time.RFC3339Nano)
		if c.people() {
			at = e.Time.Local().Format(time.DateTime)
		}
		v.rows = append(v.rows, []string{
			at, e.Name, e.Resource, e.ResourceID, e.User, e.Source, e.ClientID, strconv.Itoa(e.Code), string(e.Level), e.Request, e.Response, e.Node,
			strconv.FormatUint(e.Seq, 10), e.ID,
		})
	}
	return c.show(cmd.OutOrStdout(), v)
}

func auditVerify(c *client) *cobra.Command {
	var place auditPlace
	cmd := &cobra.Command{
		Use: "verify", Short: "Tell whether events were changed, removed or added", Args: noArgs,
		Long: "Tell whether events were changed, removed or added after they were written, and where. Each event has a number and the hash of the\n" +
			"one before. Who can write the node's files could also make all of them anew: against that, keep copies elsewhere.\n\n" + auditHelp,
		Example: "  belfry audit verify",
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := place.find()
			if err != nil {
				return err
			}
			state, err := audit.Verify(dir)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if !c.people() {
				v := view{columns: columns("KIND", "FIRST", "LAST", "FILE", "LINE"), body: state}
				for _, f := range state.Faults {
					v.rows = append(v.rows, []string{f.Kind, strconv.FormatUint(f.First, 10), strconv.FormatUint(f.Last, 10), f.File, strconv.Itoa(f.Line)})
				}
				err = c.show(out, v)
			}
			for _, f := range state.Faults {
				c.say(out, "%s", f.String())
			}
			if state.Older > 0 {
				c.say(out, "%s of an older version of the program, whose changes do not show", plural(state.Older, "event"))
			}
			if len(state.Faults) > 0 {
				return errors.Join(err, fmt.Errorf("the audit log at %s is not as it was written: %s", dir, plural(len(state.Faults), "fault")))
			}
			c.say(out, "the audit log is whole: %s", plural(state.Events, "event"))
			return err
		},
	}
	place.flags(cmd)
	return cmd
}
