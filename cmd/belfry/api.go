package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/console"
)

// Parts of the management API's paths. A client replaces instanceMark with the ID of its instance.
const (
	instanceMark = "{instance}"
	instancePath = "/v2/-/instances/" + instanceMark + "/"
)

// askFunc makes one request to the management API. Body and answer may be nil; an answer of the type *[]byte gets the bytes as they came.
type askFunc func(ctx context.Context, method, path string, body, answer any) error

// apiClient is a client of the management API.
type apiClient struct {
	http     *http.Client
	url      string // https://HOST:PORT
	token    string // "": none is sent
	instance string // its ID; "": the one that the server is about
}

// apiError is a refusal of the management API.
type apiError struct {
	Code string `json:"error_code"`
	Text string `json:"error_msg"`
}

func (e *apiError) Error() string { return e.Text }

// Codes of refusals to which commands add something. Source: agent/console/problem.go.
const (
	codeBadValue    = "DMS.00400002"
	codeNotSignedIn = "DMS.00401001"
	codeNoInstance  = "DMS.00404003"
)

func hasCode(err error, code string) bool {
	var refused *apiError
	return errors.As(err, &refused) && refused.Code == code
}

func (a *apiClient) ask(ctx context.Context, method, path string, body, answer any) (err error) {
	var raw []byte
	if body != nil {
		if raw, err = json.Marshal(body); err != nil {
			return err
		}
	}
	if strings.HasSuffix(path, "/.") || strings.HasSuffix(path, "/..") { // the path would be that of something else
		return usageError{errors.New(". and .. cannot be a name or an ID")}
	}
	path = strings.Replace(path, instanceMark, url.PathEscape(cmp.Or(a.instance, "default")), 1)
	r, err := http.NewRequestWithContext(ctx, method, a.url+path, bytes.NewReader(raw))
	if err != nil {
		return usageError{fmt.Errorf("cannot ask the console at %q: %w", a.url, err)}
	}
	r.Header.Set("Content-Type", "application/json")
	if a.token != "" {
		r.Header.Set("X-Auth-Token", a.token)
		r.Header.Set(console.UserHeader, url.QueryEscape(userName())) // for the audit log
	}
	got, err := a.http.Do(r)
	if err != nil {
		return cmp.Or(context.Cause(ctx), a.unreached(unwrapped(err)))
	}
	defer got.Body.Close()
	return a.decode(got, answer)
}

func (a *apiClient) unreached(err error) error {
	remedy := "Is the node, agent or manager running, and is this its console.listen?"
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		remedy = "Name the certificate of its authority with --ca-file (ca.pem in its folder console, or with security=on the cluster's), " +
			"and ask it by a name that its certificate has"
	}
	return fmt.Errorf("cannot reach the console at %s: %w\n%s", a.url, err, remedy)
}

func (a *apiClient) decode(r *http.Response, answer any) (err error) {
	if r.StatusCode >= http.StatusMultipleChoices {
		refused := &apiError{}
		if err := json.NewDecoder(r.Body).Decode(refused); err != nil || refused.Text == "" {
			return fmt.Errorf("%s answers %s: is this the address of a console?", a.url, r.Status)
		}
		return refused
	}
	switch to := answer.(type) {
	case nil:
	case *[]byte:
		*to, err = io.ReadAll(r.Body)
	default:
		err = json.NewDecoder(r.Body).Decode(to)
	}
	if err != nil {
		return fmt.Errorf("cannot read the answer of %s: %w", a.url, err)
	}
	return nil
}

// askBrokers is the askFunc for operations that need nothing but the Kafka protocol: see console.Direct.
func (c *client) askBrokers(ctx context.Context, method, path string, body, answer any) error {
	return c.withCluster(ctx, func(ctx context.Context, a *admin.Client) error {
		direct := console.Direct(a, *c.reached, slog.New(slog.NewTextHandler(c.errOut(), nil)))
		return (&apiClient{http: &http.Client{Transport: direct}}).ask(ctx, method, path, body, answer)
	})
}
