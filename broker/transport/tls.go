package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/belfry-mq/belfry/broker/certs"
)

// Certificates are this node's certificate and the authorities that it trusts, as they are now; see certs.Source.
type Certificates interface {
	ServerConfig(clients tls.ClientAuthType) *tls.Config
	ClientConfig(serverName string, verifyHost bool) *tls.Config
	GuestConfig() (*tls.Config, error)
}

// clientAuth returns whether a listener asks for clients' certificates. Every one with TLS does so at least as a question: other nodes
// prove by theirs that they are brokers.
func (a Address) clientAuth() tls.ClientAuthType {
	if a.Protocol == TLS && a.ClientAuth == "required" {
		return tls.RequireAndVerifyClientCert
	}
	return tls.VerifyClientCertIfGiven
}

// AnyNode stands for any node of the cluster.
const AnyNode = -1

// Nodes is how the nodes of a cluster prove to each other who they are.
//
// Invariant: a node that was shut out (Revoke) has no connection with this one.
type Nodes struct {
	Certificates Certificates
	// ID returns the node that a certificate is for, if the cluster's own authority made it.
	ID func(*x509.Certificate) (id int32, ok bool)
	// Plain lets nodes without security take part in the metadata quorum: connections without TLS are accepted, and made where TLS fails, of
	// which Plain is told. Nil: all have to speak TLS.
	Plain func(address string, why error)

	mu struct {
		sync.Mutex
		revoked certs.Revoked
		open    map[*socket]struct{} // connections whose other end is a node
	}
}

// check returns why the other end of a connection is not a node that may come in, or another one than id.
func (n *Nodes) check(conn net.Conn, s tls.ConnectionState, id int32) error {
	if len(s.PeerCertificates) == 0 {
		return errors.New("the other end has shown no certificate")
	}
	switch got, ok := n.ID(s.PeerCertificates[0]); {
	case !ok:
		return errors.New("the other end has a certificate, but not that of a node of this cluster")
	case id != AnyNode && got != id:
		return fmt.Errorf("the other end is node %d, not node %d", got, id)
	default:
		return n.admit(conn, got, s.PeerCertificates[0])
	}
}

// Listen has a listener accept nodes of the cluster.
func (n *Nodes) Listen(l net.Listener) net.Listener {
	return tls.NewListener(socketListener{l, n}, n.serverConfig())
}

// ListenController has a controller listener accept nodes of the cluster, and guests: see IsGuest.
func (n *Nodes) ListenController(l net.Listener) net.Listener {
	config := n.serverConfig()
	ofNodes := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, certs.JoinProtocol) {
			return n.Certificates.GuestConfig()
		}
		return ofNodes(hello)
	}
	if l = (socketListener{l, n}); n.Plain != nil {
		return eitherListener{l, config}
	}
	return tls.NewListener(l, config)
}

func (n *Nodes) serverConfig() *tls.Config {
	return verified(n.Certificates.ServerConfig(tls.RequireAndVerifyClientCert), func(conn net.Conn, s tls.ConnectionState) error {
		return n.check(conn, s, AnyNode)
	})
}

// listenForClients has a listener speak TLS with clients and nodes. Nil nodes: there are only clients.
func (n *Nodes) listenForClients(l net.Listener, config *tls.Config) net.Listener {
	if l = (socketListener{l, n}); n == nil {
		return tls.NewListener(l, config)
	}
	return tls.NewListener(l, verified(config, func(conn net.Conn, s tls.ConnectionState) error {
		if len(s.PeerCertificates) > 0 {
			if id, ok := n.ID(s.PeerCertificates[0]); ok {
				return n.admit(conn, id, s.PeerCertificates[0])
			}
		}
		return nil
	}))
}

// verified has a listener's configuration ask verify about each connection, with its socket, after its own checks.
func verified(config *tls.Config, verify func(net.Conn, tls.ConnectionState) error) *tls.Config {
	choose := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		chosen, err := choose(hello)
		if err != nil {
			return nil, err
		}
		conn := hello.Conn // Why not hello: the connection would keep all of it
		first := chosen.VerifyConnection
		chosen.VerifyConnection = func(s tls.ConnectionState) error {
			if err := first(s); err != nil {
				return err
			}
			return verify(conn, s)
		}
		return chosen, nil
	}
	return config
}

// IsGuest reports whether the other end of a connection that ListenController has accepted is a new node without a certificate, which may ask for
// one and do nothing else. Requires: something was read from the connection.
func IsGuest(conn net.Conn) bool {
	secured, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok && secured.ConnectionState().NegotiatedProtocol == certs.JoinProtocol
}

// Dial connects to a node by TLS and checks that it is the one with an ID. Why not its host name: nodes move, and the authority says who
// they are.
func (n *Nodes) Dial(ctx context.Context, address string, id int32) (net.Conn, error) {
	conn, err := Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return n.secure(ctx, conn, address, id)
}

func (n *Nodes) secure(ctx context.Context, conn net.Conn, address string, id int32) (net.Conn, error) {
	conn = newSocket(conn, n)
	return secure(ctx, conn, address, n.Certificates.ClientConfig("", false), func(s tls.ConnectionState) error { return n.check(conn, s, id) })
}

// DialAsGuest connects a new node, which has no certificate yet, to one of a cluster. The configuration is that of certs.JoinConfig.
func DialAsGuest(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	conn, err := Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return secure(ctx, conn, address, config, func(tls.ConnectionState) error { return nil })
}

// secure has a connection speak TLS, and closes it if that fails or check returns an error.
func secure(ctx context.Context, conn net.Conn, address string, config *tls.Config, check func(tls.ConnectionState) error) (net.Conn, error) {
	secured := tls.Client(conn, config)
	err := secured.HandshakeContext(ctx)
	if err == nil {
		err = check(secured.ConnectionState())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot connect to %s by TLS: %w", address, err), conn.Close())
	}
	return secured, nil
}
