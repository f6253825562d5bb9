package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/belfry-mq/belfry/broker/brokertest/await"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/keystore"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// securedPair is a secured cluster of two nodes. Each has a listener for clients with mutual TLS. Commands in the current folder ask the
// console of the first.
type securedPair struct {
	first, second *nodetest.Node
	public        [2]string
}

func startSecuredPair(t *testing.T) *securedPair {
	p := &securedPair{nodetest.New(t, nodetest.Options{}), nodetest.New(t, nodetest.Options{}), [2]string{port.Addr(t), port.Addr(t)}}
	settings := func(n *nodetest.Node, id, public string) map[string]string {
		return map[string]string{
			"node.id": id, "security": "on", "listeners": "SASL_SSL://" + n.Kafka + ",PUBLIC://" + public, "controller.listener": n.Controller,
			"listener.security.protocol.map": "PUBLIC:SSL", "ssl.client.auth": "required", "console.listen": port.Addr(t), "agent.period": "1s",
		}
	}
	first := settings(p.first, "1", p.public[0])
	delete(first, "controller.listener") // alone it makes the authority
	p.first.WriteConfig(first)
	p.first.Launch()
	p.first.WaitReady()
	p.first.Stop()
	p.first.WriteConfig(settings(p.first, "1", p.public[0]))
	p.first.Restart()
	t.Chdir(inFolder(t))
	if err := os.Symlink(filepath.Join(p.first.Dir, "data"), "belfry-data"); err != nil {
		t.Fatal(err)
	}
	second := settings(p.second, "2", p.public[1])
	second["join"] = says(t, "cluster join-token --command-config "+clientFiles+"client.properties", exitOK, `^(\S+)`)
	p.second.WriteConfig(second)
	p.second.Launch()
	p.second.WaitReady()
	return p
}

// ownCertificates writes the files of another authority, and returns a client that trusts it alone and has a certificate of it.
func ownCertificates(t *testing.T) *tls.Config {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	authority, err := certs.New("company", time.Now())
	must(err)
	server, err := authority.Issue(2, []string{"127.0.0.1"}, time.Now())
	must(err)
	client, err := authority.IssueClient("alice", time.Now())
	must(err)
	chain, key, err := keystore.WritePEM(server)
	must(err)
	write(t, ".", "chain.pem", "\ufeff"+strings.ReplaceAll(string(chain), "\n", "\r\n"))
	write(t, ".", "key.pem", string(key))
	write(t, ".", "clients.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Certificate().Raw})))
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{client}}
	config.RootCAs.AddCert(authority.Certificate())
	return config
}

// servesByTLS reports whether a listener and a client accept each other's certificates.
func servesByTLS(address string, config *tls.Config) bool {
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))                                                    // the read fails, too
	_, _ = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)) // likewise
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// TestChangesAtOneConsoleReachAllNodes: also a node that was away, and they hold over a kill.
func TestChangesAtOneConsoleReachAllNodes(t *testing.T) {
	p := startSecuredPair(t)
	var tests atomic.Int32
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Header.Get("Authorization") == "Bearer s3cret-token" && strings.Contains(string(body), `"alertname":"test"`) {
			tests.Add(1)
		}
	}))
	defer hook.Close()
	client := ownCertificates(t)
	write(t, ".", "token", "s3cret-token\r\n")
	says(t, "certificate upload --keystore chain.pem", exitFailed, "no private key")
	exampleSays(t, "certificate upload", "", exitOK, "uploaded")
	if servesByTLS(p.public[0], client) {
		t.Error("a client is served whose authority is not trusted")
	}

	p.second.Kill()
	says(t, "certificate upload --truststore clients.pem", exitOK, "uploaded")
	says(t, "receiver create on-call --kind webhook --bearer-token-file token --url "+hook.URL+"/s3cret-path", exitOK, "created")
	says(t, "receiver alter on-call --min-severity major", exitOK, "changed")
	exampleSays(t, "receiver alter", "", exitOK, "changed")
	says(t, "rule alter broker_alive --receivers on-call --agent "+p.first.Metrics, exitOK, "changed")
	says(t, "receiver delete on-call --yes", exitFailed, `rule "broker_alive" names`)
	p.second.Restart()
	await.Until(t, "the node that was away has the certificates", func() bool { return servesByTLS(p.public[1], client) })
	await.Until(t, "both nodes reach the receiver", func() bool {
		tests.Store(0)
		code, _ := belfry(t, "alarm test --every-node --agent "+p.first.Metrics)
		return code == exitOK && tests.Load() == 2
	})
	says(t, "certificate list -o csv", exitOK, ` 2,listeners,ok,[^/]*,PUBLIC,[^/]*\S+/uploaded-keystore.pem,true`)

	p.first.Kill()
	p.first.Restart()
	if !servesByTLS(p.public[0], client) || servesByTLS(p.first.Kafka, client) {
		t.Error("after a restart the uploaded certificates are not at the listener for clients alone")
	}
	says(t, "receiver list -o wide", exitOK, `on-call/webhook\[0\] http://127.0.0.1:\d+ .* major`)
	says(t, "rule delete broker_alive --agent "+p.first.Metrics, exitOK, "deleted")
	exampleSays(t, "receiver delete", "", exitOK, "deleted")
	exampleSays(t, "certificate reset", "", exitOK, "of their settings")
	await.Until(t, "no node has the certificates", func() bool { return !servesByTLS(p.public[0], client) && !servesByTLS(p.public[1], client) })
	_, events := belfry(t, "audit list --limit 1000 -o json")
	key := strings.Split(contentOf(t, "key.pem"), "\n")[1]
	if seen := p.first.Log() + p.second.Log() + events; strings.Contains(seen, "s3cret") || strings.Contains(seen, key) {
		t.Errorf("a secret is in a log:\n%s", seen)
	}
}
