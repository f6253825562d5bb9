package console

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/cluster"
)

// directPaths are the ends of the paths whose handlers need nothing but a Kafka client.
var directPaths = []string{"/management/cluster", "/listeners", "/topics/diskusage", "/topics/export", "/messages", "/tags", "/tags/action"}

// direct is a server without users, audit log and port.
type direct struct{ server *Server }

// Direct returns a transport that answers the operations of directPaths within this process, by the Kafka protocol. So a command has
// the checks and the answers of the API also where no console runs.
//
// It applies no policy and records nothing: the brokers check the client's access rules, and audit its changes.
func Direct(a *admin.Client, reach cluster.Options, log *slog.Logger) http.RoundTripper {
	s := &Server{o: Options{Cluster: reach, Instance: func() Instance { return Instance{} }}, log: log, admin: a, search: make(slots, 1)}
	for _, r := range s.table() {
		if slices.ContainsFunc(directPaths, func(end string) bool { return strings.HasSuffix(r.path, end) }) {
			r.action, r.event = self, ""
			s.routes = append(s.routes, r)
		}
	}
	s.o.InstanceID = func() string { return anyInstance }
	s.paths = s.mux()
	return direct{s}
}

// RoundTrip answers one request.
func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	a := &answered{header: http.Header{}, status: http.StatusOK}
	d.server.paths.ServeHTTP(a, r.WithContext(context.WithValue(r.Context(), identityKey{}, identified{user: &identity{}})))
	return &http.Response{StatusCode: a.status, Status: http.StatusText(a.status), Header: a.header, Body: io.NopCloser(&a.body)}, nil
}
