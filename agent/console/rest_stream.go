package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// mostStreams bounds the open streams. Why: each holds one of the connections that the console accepts.
	mostStreams = 64
	// streamInterval is how often a stream looks for changes, and checks its credentials.
	streamInterval = time.Second
	// streamKeepAlive is the longest silence. Why: proxies close idle connections. Source: HTML standard, "Server-sent events", authoring notes.
	streamKeepAlive = 15 * time.Second
	// streamWriteLimit is how long a client may take to read an event.
	streamWriteLimit = 30 * time.Second

	streamAction = "dms:instance:get"
)

func (s *Server) streamRoutes() []route {
	all := &streams{open: make(slots, mostStreams)}
	return []route{
		read("/v2/{project_id}/instances/{instance_id}/stream", streamAction, "Follow alarms and tasks as server-sent events",
			func(c *call, in *streamIn) (eventStream, error) { return eventStream{}, s.stream(c, in, all) }).here(),
	}
}

type streamIn struct {
	Events string `query:"events" doc:"alarms, tasks, or both with a comma between them, the default"`
}

// eventStream is an answer of server-sent events.
type eventStream struct{}

// followedList is a list of the API that a stream sends at its start and after each change.
type followedList struct {
	action string
	read   func(*follower) (any, error)
}

// followedLists has them by the names of their events, which are the last parts of their paths.
func followedLists() map[string]followedList {
	return map[string]followedList{
		"alarms": {"dms:alarm:list", (*follower).alarms},
		"tasks":  {"dms:instance:getBackgroundTask", (*follower).tasks},
	}
}

// streams is what the streams of a server share.
type streams struct {
	open   slots
	alarms struct { // Why shared: each read asks all nodes
		sync.Mutex
		list *alarmList
		read time.Time
	}
}

// stream reads the lists once, so that a refusal has its HTTP status, and has the answer follow them.
func (s *Server) stream(c *call, in *streamIn, all *streams) error {
	known := slices.Sorted(maps.Keys(followedLists()))
	names := strings.Split(cmp.Or(in.Events, strings.Join(known, ",")), ",")
	slices.Sort(names)
	f := &follower{server: s, all: all, call: c, names: slices.Compact(names), sent: map[string][]byte{}}
	for _, name := range f.names {
		if err := oneOf("events", name, known...); err != nil {
			return err
		}
	}
	first, err := f.changes()
	if err != nil {
		return err
	}
	select {
	case all.open <- struct{}{}:
	default:
		return problemOf(conflict, "%d streams are open, the limit: close one, or ask another node", mostStreams)
	}
	c.stream = func(w http.ResponseWriter) {
		defer func() { <-all.open }()
		f.run(w, first)
	}
	return nil
}

// follower writes one stream.
type follower struct {
	server *Server
	all    *streams
	call   *call
	names  []string
	sent   map[string][]byte // the last event of each name
}

// run writes events until the client goes away. An error is the last event.
func (f *follower) run(w http.ResponseWriter, events string) {
	w.Header().Set("Content-Type", "text/event-stream")
	ticker := time.NewTicker(streamInterval)
	defer ticker.Stop()
	var written time.Time
	for {
		if events != "" || time.Since(written) >= streamKeepAlive {
			if flushEvents(w, cmp.Or(events, ":\n\n")) != nil {
				return
			}
			written = time.Now()
		}
		select {
		case <-f.call.Done():
			return
		case <-ticker.C:
		}
		var err error
		if events, err = f.changes(); err != nil {
			data, _ := json.Marshal(explain(err))      // two strings
			_ = flushEvents(w, eventText("end", data)) // the stream ends either way
			return
		}
	}
}

// changes returns an event for each list that differs from the one sent last.
//
// Errors: the credentials have ended, the policies do not allow it, a list cannot be read.
func (f *follower) changes() (events string, err error) {
	user, err := f.server.identify(f.call.sent())
	if err != nil {
		return "", err
	}
	id := f.call.http.PathValue("instance_id")
	for _, name := range f.names {
		list := followedLists()[name]
		if err := cmp.Or(f.server.permit(user, streamAction, id), f.server.permit(user, list.action, id)); err != nil {
			return "", err
		}
		var body any = new(json.RawMessage)
		if f.server.o.Clusters != nil && id != anyInstance {
			err = f.server.askNode(f.call, id, http.MethodGet, fmt.Sprintf("/v2/-/instances/%s/%s?limit=%d", anyInstance, name, mostPage), nil, body)
		} else {
			body, err = list.read(f)
		}
		if err != nil {
			return "", err
		}
		data, err := json.Marshal(body)
		if err != nil {
			return "", fmt.Errorf("cannot encode the %s: %w", name, err)
		}
		if !bytes.Equal(data, f.sent[name]) {
			f.sent[name] = data
			events += eventText(name, data)
		}
	}
	return events, nil
}

func (f *follower) tasks() (any, error) { return f.server.tasks(f.call, &tasksIn{Limit: mostPage}) }

func (f *follower) alarms() (any, error) {
	if f.server.o.Clusters != nil {
		return &alarmList{Alarms: []alarmBody{}}, nil // only its clusters have alarms
	}
	last := &f.all.alarms
	last.Lock()
	defer last.Unlock()
	if time.Since(last.read) >= streamInterval/2 {
		list, err := f.server.alarms(&call{Context: context.WithoutCancel(f.call)}, &alarmsIn{page: page{Limit: mostPage}})
		if err != nil {
			return nil, err
		}
		last.list, last.read = list, time.Now()
	}
	return last.list, nil
}

// eventText returns an event. Requires: data has no line break, as compact JSON has none.
func eventText(name string, data []byte) string {
	return "event: " + name + "\ndata: " + string(data) + "\n\n"
}

func flushEvents(w http.ResponseWriter, events string) error {
	control := http.NewResponseController(w)
	if err := control.SetWriteDeadline(time.Now().Add(streamWriteLimit)); err != nil {
		return err
	}
	if _, err := io.WriteString(w, events); err != nil {
		return err
	}
	if err := control.Flush(); err != nil {
		return err
	}
	return control.SetWriteDeadline(time.Time{}) // in HTTP/2 a deadline also ends a stream that is not writing
}
