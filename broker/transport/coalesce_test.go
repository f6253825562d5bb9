package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/broker/certs"
)

// counted counts the writes to a connection.
type counted struct {
	net.Conn
	writes int
}

func (c *counted) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}

// TestRecordsOfAWriteAreSentTogether: nothing stays in the buffer, also where the overhead of the records fills it before the last one.
func TestRecordsOfAWriteAreSentTogether(t *testing.T) {
	a, err := certs.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.Issue(1, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	own := identity(t, a, cert).Certificates
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		near, far := net.Pipe()
		_ = far.SetDeadline(time.Now().Add(time.Minute))
		count := &counted{Conn: near}
		below := &coalescing{Conn: count}
		config := own.ClientConfig("", false)
		config.MaxVersion = version
		server, client := tls.Server(below, own.ServerConfig(tls.NoClientCert)), tls.Client(far, config)
		done := make(chan error)
		go func() { done <- client.Handshake() }()
		if err := errors.Join(server.Handshake(), <-done); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct{ size, writes int }{{256 << 10, 1}, {1, 1}, {recordBytes, 1}, {recordBytes + 1, 2}, {100_000, 1}, {1<<20 + 9, 2}} {
			want, got := make([]byte, c.size), make([]byte, c.size)
			_, _ = rand.NewChaCha8([32]byte{byte(c.size)}).Read(want)
			go func() { _, err := io.ReadFull(client, got); done <- err }()
			count.writes = 0
			below.Expect(c.size)
			_, err := server.Write(want)
			if err = errors.Join(err, <-done); err != nil || !bytes.Equal(got, want) || count.writes != c.writes {
				t.Errorf("%d bytes: %d writes, want %d; equal: %v; %v", c.size, count.writes, c.writes, bytes.Equal(got, want), err)
			}
		}
		_ = far.Close()
		below.Expect(100_000)
		if _, err := server.Write(make([]byte, 100_000)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a write after the client has left: %v", err)
		}
	}
}
