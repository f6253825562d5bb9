package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-mq/belfry/agent/notify"
	"github.com/belfry-mq/belfry/broker/brokertest"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// signIn returns a client that is signed in at a console whose certificate an authority of the file has signed.
func signIn(t *testing.T, at, authority, body string) *http.Client {
	t.Helper()
	pem, err := os.ReadFile(authority)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	c := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	t.Cleanup(c.CloseIdleConnections)
	r, err := c.Post("https://"+at+"/v2/sessions", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusCreated {
		t.Fatalf("sign-in: %s", r.Status)
	}
	return c
}

// brokersAt returns how many brokers the instance of a console has.
func brokersAt(t *testing.T, c *http.Client, at string) int {
	t.Helper()
	r, err := c.Get("https://" + at + "/v2/-/instances/default")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	var instance struct {
		Brokers int `json:"broker_num"`
	}
	if err := json.NewDecoder(r.Body).Decode(&instance); err != nil {
		t.Fatal(err)
	}
	return instance.Brokers
}

// TestConsoleOfANode: the link that the first start prints signs in; a taken port keeps no node from starting; an agent beside the cluster has
// a console, too.
func TestConsoleOfANode(t *testing.T) {
	t.Parallel()
	at := port.Addr(t)
	n := nodetest.Start(t, nodetest.Options{Settings: map[string]string{"console.listen": at}})
	var link []string
	brokertest.Eventually(t, "the link is printed", func() bool {
		link = regexp.MustCompile(`https://` + regexp.QuoteMeta(at) + `/sign-in#token=(\w+)`).FindStringSubmatch(n.Log())
		return link != nil
	})
	c := signIn(t, at, filepath.Join(n.Dir, "data", "agent", "console", "ca.pem"), fmt.Sprintf(`{"one_time_token": %q, "user_passwd": "Wonder-land7"}`, link[1]))
	if got := brokersAt(t, c, at); got != 1 {
		t.Errorf("the instance has %d brokers", got)
	}
	second := nodetest.Start(t, nodetest.Options{Settings: map[string]string{"console.listen": at}})
	if !strings.Contains(second.Log(), "the console is not served, because its port is taken") {
		t.Errorf("a node whose console has no port says:\n%s", second.Log())
	}
	beside := port.Addr(t)
	password := write(t, t.TempDir(), "password", "Wonder-land8")
	a := nodetest.Start(t, nodetest.Options{Agent: true, Settings: map[string]string{
		"agent.bootstrap.servers": n.Kafka, "console.listen": beside, "console.password.file": password,
	}})
	if strings.Contains(a.Log(), "#token=") {
		t.Error("a link is printed though there is a password")
	}
	c = signIn(t, beside, filepath.Join(a.Dir, "agent", "console", "ca.pem"), `{"user_name": "admin", "user_passwd": "Wonder-land8"}`)
	if got := brokersAt(t, c, beside); got != 1 {
		t.Errorf("the instance of the agent has %d brokers", got)
	}
	says(t, "instance describe --dir "+filepath.Join(a.Dir, "agent"), exitOK, "state RUNNING .* brokers 1 ")
}

// TestConsoleOfASecuredNode: it has the cluster's certificate.
func TestConsoleOfASecuredNode(t *testing.T) {
	t.Parallel()
	at, kafka := port.Addr(t), port.Addr(t)
	password := write(t, t.TempDir(), "password", "Wonder-land7")
	n := nodetest.Start(t, nodetest.Options{Settings: map[string]string{
		"security": "on", "listeners": "SASL_SSL://" + kafka, "console.listen": at, "console.password.file": password,
	}})
	c := signIn(t, at, filepath.Join(n.Dir, "data", "security", "client", "ca.pem"), `{"user_name": "admin", "user_passwd": "Wonder-land7"}`)
	if got := brokersAt(t, c, at); got != 1 {
		t.Errorf("the instance has %d brokers", got)
	}
}

// TestConsoleAsksAllNodes: what only each node knows is there from all of them, and one that is gone is named.
func TestConsoleAsksAllNodes(t *testing.T) {
	t.Parallel()
	at := port.Addr(t)
	password := write(t, t.TempDir(), "password", "Wonder-land7")
	all := nodetest.StartCluster(t, 3, nodetest.Options{Settings: map[string]string{
		"console.listen": at, "console.password.file": password, "notify.webhook.url": "http://" + port.Addr(t),
	}})
	var c *http.Client
	var others []*nodetest.Node
	for _, n := range all {
		if strings.Contains(n.Log(), "the console is not served") {
			others = append(others, n)
			continue
		}
		c = signIn(t, at, filepath.Join(n.Dir, "data", "agent", "console", "ca.pem"), `{"user_name": "admin", "user_passwd": "Wonder-land7"}`)
	}
	list := func(path string) (answer struct {
		Total   int
		Missing []string
	}) {
		r, err := c.Get("https://" + at + "/v2/-/instances/default/" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
			t.Fatal(err)
		}
		return answer
	}
	brokertest.Eventually(t, "all nodes answer", func() bool { a := list("receivers"); return a.Total == 1 && len(a.Missing) == 0 })
	test := func() (nodes []string, unasked int) {
		r, err := c.Post("https://"+at+"/v2/-/instances/default/receivers/test", "application/json", strings.NewReader(`{"name": "", "every_node": true}`))
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		var answer struct{ Trials []notify.Trial }
		if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
			t.Fatal(err)
		}
		for _, one := range answer.Trials {
			if nodes = append(nodes, one.Node); strings.Contains(one.Error, "could not be asked") {
				unasked++
			}
		}
		slices.Sort(nodes)
		return slices.Compact(nodes), unasked
	}
	if nodes, unasked := test(); len(nodes) != 3 || unasked != 0 {
		t.Errorf("a test notification went out from the nodes %v; %d could not be asked", nodes, unasked)
	}
	for _, n := range all {
		says(t, "silence add broker_disk_usage --for 1h --comment test --agent "+n.Metrics, exitOK, "")
	}
	const silences = "audit-events?name=createSilence"
	brokertest.Eventually(t, "the audit log has the events of all nodes", func() bool { return list(silences).Total == 3 })
	others[0].Kill()
	if got := list(silences); got.Total != 2 || len(got.Missing) != 1 {
		t.Errorf("without one node the audit log is %+v", got)
	}
	if nodes, unasked := test(); len(nodes) != 3 || unasked != 1 {
		t.Errorf("without one node the test names the nodes %v; %d could not be asked", nodes, unasked)
	}
	if got := list("receivers").Missing; len(got) != 1 || !strings.HasPrefix(got[0], "node ") {
		t.Errorf("without one node, these are named: %q", got)
	}
}
