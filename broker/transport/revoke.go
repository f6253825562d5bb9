package transport

import (
	"crypto/x509"
	"net"

	"github.com/belfry-mq/belfry/broker/certs"
)

// socket is a connection below TLS. Once its other end has proved to be a node, Revoke can close it.
type socket struct {
	readingAhead
	nodes *Nodes // nil: the listener has only clients

	// Guarded by nodes.mu.
	node   int32
	cert   *x509.Certificate
	closed bool
}

func newSocket(conn net.Conn, nodes *Nodes) *socket {
	s := &socket{nodes: nodes}
	s.Conn = conn
	return s
}

// Close implements net.Conn.
func (s *socket) Close() error {
	if s.nodes != nil {
		s.nodes.mu.Lock()
		s.closed = true
		delete(s.nodes.mu.open, s)
		s.nodes.mu.Unlock()
	}
	return s.Conn.Close()
}

// socketListener accepts connections that Revoke can close.
type socketListener struct {
	net.Listener
	nodes *Nodes
}

// Accept implements net.Listener.
func (l socketListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newSocket(conn, l.nodes), nil
}

// admit notes that the other end of a connection is a node.
//
// Errors: it was shut out.
func (n *Nodes) admit(conn net.Conn, node int32, cert *x509.Certificate) error {
	if b, ok := conn.(*begun); ok {
		conn = b.Conn
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.mu.revoked.Check(node, cert); err != nil {
		return err
	}
	if s, ok := conn.(*socket); ok && !s.closed {
		s.node, s.cert = node, cert
		if n.mu.open == nil {
			n.mu.open = map[*socket]struct{}{}
		}
		n.mu.open[s] = struct{}{}
	}
	return nil
}

// Revoke shuts nodes out: their connections end, and new ones are refused.
func (n *Nodes) Revoke(revoked certs.Revoked) {
	n.mu.Lock()
	n.mu.revoked = revoked
	var ended []*socket
	for s := range n.mu.open {
		if revoked.Check(s.node, s.cert) != nil {
			ended = append(ended, s)
		}
	}
	n.mu.Unlock()
	for _, s := range ended {
		_ = s.Close() // whoever uses it sees that
	}
}
