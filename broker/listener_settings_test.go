package broker_test

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/belfry-mq/belfry/broker/brokertest"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/keystore"
)

// TestSettingsOfAListener: each listener shows its own certificate, and has its own ways to log in.
func TestSettingsOfAListener(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	identity := func(id int32) string { return identityFile(t, dir, id) }
	b := brokertest.Start(t, brokertest.Set(map[string]string{
		"listeners":                                       "PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0,EXTERNAL://127.0.0.1:0,CERTIFIED://127.0.0.1:0",
		"listener.security.protocol.map":                  "INTERNAL:SASL_SSL,EXTERNAL:SASL_SSL,CERTIFIED:SSL",
		"ssl.keystore.location":                           identity(1),
		"listener.name.external.ssl.keystore.location":    identity(2),
		"listener.name.external.sasl.enabled.mechanisms":  "PLAIN",
		"listener.name.certified.ssl.client.auth":         "required",
		"listener.name.certified.ssl.truststore.location": identity(3),
	}))
	for listener, want := range map[string]struct {
		node      int32
		mechanism string
	}{"INTERNAL": {1, "SCRAM-SHA-512"}, "EXTERNAL": {2, "PLAIN"}} {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Broker.Addr(listener).String()), kgo.DialTLSConfig(&tls.Config{
			InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
				if id, _ := certs.NodeID(s.PeerCertificates[0]); id != want.node {
					return errors.New("this is the certificate of another listener")
				}
				return nil
			},
		}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = "unknown"
		resp, err := client.SeedBrokers()[0].Request(t.Context(), req)
		if err != nil {
			t.Fatalf("%s: %v", listener, err)
		}
		if got := resp.(*kmsg.SASLHandshakeResponse).SupportedMechanisms; !slices.Equal(got, []string{want.mechanism}) {
			t.Errorf("clients log in at %s by %q, want %s", listener, got, want.mechanism)
		}
	}
	conn, err := tls.Dial("tcp", b.Broker.Addr("CERTIFIED").String(), &tls.Config{InsecureSkipVerify: true})
	if err == nil {
		_, err = conn.Read(make([]byte, 1)) // TLS 1.3 tells it here
		_ = conn.Close()                    // it has ended
	}
	if said := (*net.OpError)(nil); !errors.As(err, &said) || said.Op != "remote error" {
		t.Errorf("a client without a certificate: %v", err)
	}
	if got := b.Broker.Unprotected(); len(got) > 0 {
		t.Errorf("%q count as open to other machines", got)
	}
}

// TestMutualTLSAtRunTime: it ends the connections of clients without a certificate, holds over a restart, and can be turned off.
func TestMutualTLSAtRunTime(t *testing.T) {
	t.Parallel()
	at, dir := port.Addr(t), t.TempDir()
	file := map[string]string{"listeners": "PLAINTEXT://" + port.Addr(t) + ",SSL://" + at, "ssl.keystore.location": identityFile(t, dir, 1)}
	b := brokertest.Start(t, brokertest.Set(file))
	var conn net.Conn
	served := func() bool {
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)) // the read fails, too
		_, err := conn.Read(make([]byte, 16<<10))
		return err == nil
	}
	connects := func() bool {
		c, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			conn = c
			t.Cleanup(func() { _ = c.Close() })
		}
		return err == nil // TLS 1.3 refuses later
	}
	set := func(value string) {
		if refused := setOf(t, b, "0", kadm.SetConfig, map[string]string{"ssl.client.auth": value}); refused != "" {
			t.Fatal(refused)
		}
	}
	if !connects() || !served() {
		t.Fatal("without mutual TLS a client is not served")
	}
	set("required")
	brokertest.Eventually(t, "the open connection ends", func() bool { return !served() })
	for _, when := range []string{"before", "after"} {
		brokertest.Eventually(t, "the listener is open", connects)
		if served() {
			t.Errorf("%s a restart a client without a certificate is served", when)
		}
		b.Restart(nil, nil)
	}
	set("none")
	brokertest.Eventually(t, "clients are served again", func() bool { return connects() && served() })
}

// TestConnectionsOfAListener: each listener has its own limit, within that of all.
func TestConnectionsOfAListener(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set(map[string]string{
		"listeners":                              "INTERNAL://127.0.0.1:0,EXTERNAL://127.0.0.1:0",
		"listener.security.protocol.map":         "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT",
		"listener.name.external.max.connections": "1",
	}))
	metadata := []byte{0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 0} // a request, version 0, all topics
	answers := func(listener string) bool {
		t.Helper()
		conn, err := net.Dial("tcp", b.Broker.Addr(listener).String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if _, err = conn.Write(metadata); err == nil {
			_, err = conn.Read(make([]byte, 4))
		}
		return err == nil
	}
	for i, c := range []struct {
		listener string
		want     bool
	}{{"EXTERNAL", true}, {"INTERNAL", true}, {"INTERNAL", true}, {"EXTERNAL", false}} {
		if got := answers(c.listener); got != c.want {
			t.Errorf("connection %d, at %s: answered %v, want %v", i+1, c.listener, got, c.want)
		}
	}
}

// identityFile writes a certificate of a new authority with its key.
func identityFile(t *testing.T, dir string, id int32) string {
	t.Helper()
	authority, err := certs.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := authority.Issue(id, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	chain, key, err := keystore.WritePEM(cert)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, string(rune('0'+id))+".pem")
	if err := os.WriteFile(file, slices.Concat(chain, key), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
