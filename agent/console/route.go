package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/belfry-mq/belfry/agent/audit"
)

// Actions that no policy names.
const (
	anyone = "anyone" // without signing in
	self   = "self"   // every user who is signed in, about himself
)

// route is a row of the table.
type route struct {
	method, path string
	action       string // that the user's policies have to allow; anyone; self
	event        string // name in the audit log, without Success or Failure; "": it changes nothing
	summary      string
	status       int // of a success
	place        place
	in, out      reflect.Type
	serve        func(c *call, decode func(any) error) (in, out any, err error)
}

// call is one request that a route answers.
type call struct {
	context.Context
	http   *http.Request
	header http.Header // of the answer
	user   *identity   // nil where anyone may ask
	object string      // what the request is about, for the audit log; "": the last part of the path
	raw    *download
	// stream writes an answer that lasts until the client goes away.
	stream func(http.ResponseWriter)
	// location is where a browser is led, also with an error; "": it gets the answer or the error itself.
	location string

	// forwarded is the answer of a node, which is passed on.
	forwarded *http.Response

	failures  []error // of a request for several things, some of which were done
	unchanged bool    // the request has only asked what would change
}

// download is an answer that is no JSON.
type download struct {
	name, kind string
	content    []byte
}

// read is a route that changes nothing.
func read[In, Out any](path, action, summary string, f func(*call, *In) (Out, error)) route {
	return newRoute(http.MethodGet, path, action, "", summary, http.StatusOK, f)
}

// change is a route that changes something. None as its answer is 204.
func change[In, Out any](method, path, action, event, summary string, f func(*call, *In) (Out, error)) route {
	return newRoute(method, path, action, event, summary, http.StatusOK, f)
}

// creates sets the status of a route that creates something.
func (r route) creates() route { r.status = http.StatusCreated; return r }

// begins sets the status of a route that goes on after its answer.
func (r route) begins() route { r.status = http.StatusAccepted; return r }

// leads sets the status of a route that leads the browser elsewhere.
func (r route) leads() route { r.status = http.StatusSeeOther; return r }

// records sets the name in the audit log of a route that changes something though it is read.
func (r route) records(event string) route { r.event = event; return r }

// none is the answer without a body.
type none struct{}

func newRoute[In, Out any](method, path, action, event, summary string, status int, f func(*call, *In) (Out, error)) route {
	r := route{method: method, path: path, action: action, event: event, summary: summary, status: status, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out]()}
	if r.out == reflect.TypeFor[none]() {
		r.status = http.StatusNoContent
	}
	r.serve = func(c *call, decode func(any) error) (any, any, error) {
		var in In
		if err := decode(&in); err != nil {
			return nil, nil, err
		}
		out, err := f(c, &in)
		return &in, out, err
	}
	return r
}

// handler answers requests to a route.
func (s *Server) handler(r route) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if r.action == anyone {
			req.Body = http.MaxBytesReader(w, req.Body, strangerBody)
		}
		c := &call{Context: req.Context(), http: req, header: w.Header()}
		var in, out any
		err := s.guarded(func() (err error) { in, out, err = s.answer(c, r); return err })
		if r.event != "" && !c.unchanged && c.forwarded == nil { // the node records what it was asked
			s.record(c, r, in, cmp.Or(err, errors.Join(c.failures...)))
		}
		switch {
		case c.forwarded != nil:
			passOn(w, c.forwarded)
		case c.location != "":
			w.Header().Set("Location", c.location)
			w.WriteHeader(http.StatusSeeOther)
		case err != nil:
			answerProblem(w, explain(err))
		case c.stream != nil:
			c.stream(w)
		case c.raw != nil:
			w.Header().Set("Content-Type", c.raw.kind)
			w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", c.raw.name))
			_, _ = w.Write(c.raw.content) // the client went away
		case r.status == http.StatusNoContent:
			w.WriteHeader(r.status)
		default:
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(r.status)
			_ = json.NewEncoder(w).Encode(out) // likewise
		}
	}
}

// answer checks who asks, whether he may, and for which instance, before the handler does anything.
func (s *Server) answer(c *call, r route) (in, out any, err error) {
	id := c.http.PathValue("instance_id")
	if r.action != anyone {
		if c.user, err = identityOf(c); err != nil {
			return nil, nil, err
		}
		if err := s.permit(c.user, r.action, id); err != nil {
			return nil, nil, err
		}
	}
	if s.o.Clusters != nil {
		return s.managed(c, r, id)
	}
	if id != "" && id != anyInstance && id != s.o.InstanceID() {
		return nil, nil, problemOf(noInstance, "there is no instance %q here: this is %q", id, s.o.InstanceID())
	}
	return r.serve(c, func(in any) error { return bind(c.http, in) })
}

// permit returns the refusal if a user's policies do not allow an action on an instance.
func (s *Server) permit(u *identity, action, instance string) error {
	if action == self || s.may(u, action, instance) {
		return nil
	}
	return problemOf(notPermitted, "user %s may not do this: none of his policies (%s) allows %s",
		u.name, cmp.Or(strings.Join(u.policies, ", "), "none"), action)
}

// anyInstance stands for the one that the server is about.
const anyInstance = "default"

// record writes a change into the audit log, or the attempt at one. Why not those of strangers, but for wrong passwords, which are slowed down:
// they could fill the disk.
func (s *Server) record(c *call, r route, in any, err error) {
	if c.user == nil && err != nil && (r.action != anyone || explain(err).status != http.StatusUnauthorized) {
		return
	}
	e := audit.Event{
		Name: r.event + "Success", Resource: resourceOf(r.action), ResourceID: cmp.Or(c.object, lastValue(r, c.http), s.instanceOf(c.http)),
		Source: c.source(), Code: r.status, Request: asked(c.http, in),
	}
	if c.user != nil {
		e.User = c.user.name
	}
	if r.method == http.MethodDelete || strings.Contains(r.path, "/delete") {
		e.Level = audit.Warning
	}
	if err != nil {
		p := explain(err)
		e.Name, e.Level, e.Code, e.Response = r.event+"Failure", audit.Warning, p.status, p.Text
	}
	s.o.Audit.Record(e)
}

// sent returns the request with the path that the client has sent, and signed.
func (c *call) sent() *http.Request {
	r := *c.http
	if u, err := url.ParseRequestURI(r.RequestURI); err == nil {
		r.URL = u
	}
	return &r
}

// source returns the address of who asks.
func (c *call) source() string {
	if c.user != nil && c.user.source != "" {
		return c.user.source
	}
	return clientAddress(c.http)
}

// instanceOf returns the ID of the instance that a request is about.
func (s *Server) instanceOf(r *http.Request) string {
	if id := r.PathValue("instance_id"); s.o.Clusters != nil && id != "" {
		return id
	}
	return s.o.InstanceID()
}

// asked returns a request as text. Secrets in the body hide themselves; in is nil where it could not be read.
func asked(req *http.Request, in any) string {
	text := req.Method + " " + req.URL.RequestURI()
	if in == nil {
		return text
	}
	body := reflect.ValueOf(in).Elem().FieldByName("Body")
	if !body.IsValid() {
		return text
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(body.Interface()); err != nil {
		panic(fmt.Sprintf("BUG: a request cannot be written: %v", err))
	}
	return text + " " + strings.TrimSpace(b.String())
}

// resourceOf returns the kind of thing that an action is about: dms:topic:create is about a topic.
func resourceOf(action string) string {
	if parts := strings.Split(action, ":"); len(parts) == 3 {
		return parts[1]
	}
	return "access"
}

// lastValue returns the last variable part of the path, which names what the request is about; "" if that is the instance.
func lastValue(r route, req *http.Request) string {
	at := strings.LastIndexByte(r.path, '{')
	if at < 0 {
		return ""
	}
	name, _, _ := strings.Cut(r.path[at+1:], "}")
	if name == "instance_id" {
		return ""
	}
	return req.PathValue(name)
}
