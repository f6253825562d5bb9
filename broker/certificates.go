package broker

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/keystore"
	"github.com/belfry-mq/belfry/broker/metadata"
	"github.com/belfry-mq/belfry/broker/quorum"
	"github.com/belfry-mq/belfry/broker/transport"
)

// SecurityDir returns the directory of what security=on makes.
func SecurityDir(v *config.Values) string {
	if dir := v.String("security.dir"); dir != "" {
		return dir
	}
	return filepath.Join(v.List("log.dirs")[0], "security")
}

// certificates are what this node proves itself with, and how it judges what others show. Nil fields: there is no such thing.
type certificates struct {
	clients forClients            // for listeners without certificates of their own
	single  map[string]forClients // for those with settings of their own: listener.name.NAME.ssl.*
	own     *certs.Source         // of the cluster's own authority, with security=on
	nodes   *transport.Nodes      // likewise
	uploads uploads               // go before clients
	mapping *auth.Mapping
}

// forClients are the certificates of a listener.
type forClients struct {
	*certs.Source        // nil: there are none
	file          string // that has the node's certificate; "" for that of the cluster
}

// openCertificates reads what TLS needs; nothing where no listener and no other node needs it.
func (b *Broker) openCertificates() (err error) {
	v, c := b.values, &b.certificates
	if c.mapping, err = auth.ParseMapping(v.String("ssl.principal.mapping.rules")); err != nil {
		return fmt.Errorf("cannot use ssl.principal.mapping.rules: %w", err)
	}
	c.uploads.changed = make(chan struct{}, 1)
	if v.Certified() {
		if err := b.openOwn(); err != nil {
			return err
		}
	}
	c.single = map[string]forClients{}
	for _, name := range v.ListenersWith("ssl.") {
		if b.ofNodes(name) {
			return fmt.Errorf("cannot use listener.name.%s.ssl: the nodes of a cluster with security=on reach each other by this listener: give clients one of their own", strings.ToLower(name))
		}
		if c.single[name], err = b.openForClients(v.Listener(name)); err != nil {
			return fmt.Errorf("cannot use the settings of listener %s: %w", name, err)
		}
	}
	general := func(a transport.Address) bool { return a.Encrypted() && c.single[a.Name].Source == nil }
	if !slices.ContainsFunc(b.listeners.Listen, general) {
		return nil
	}
	if hasIdentity(v) && !slices.ContainsFunc(b.listeners.Listen, func(a transport.Address) bool { return general(a) && !b.ofNodes(a.Name) }) {
		return errors.New("cannot use ssl.keystore at the listener by which the nodes of a cluster with security=on reach each other: give clients one of their own, and name this one in inter.broker.listener.name")
	}
	c.clients, err = b.openForClients(v)
	return err
}

// ofNodes reports whether a listener has the cluster's certificates, as nodes reach each other by it.
func (b *Broker) ofNodes(listener string) bool {
	return b.certificates.own != nil && b.joining != nil && b.listeners.OfNodes(listener)
}

func hasIdentity(v *config.Values) bool {
	return v.Has("ssl.keystore.location") || v.Has("ssl.keystore.certificate.chain")
}

// openForClients reads the certificates of settings as they hold at a listener.
func (b *Broker) openForClients(v *config.Values) (forClients, error) {
	if own := b.certificates.own; own != nil && !hasIdentity(v) && !trustsOthers(v) {
		return forClients{Source: own}, nil
	}
	c, file, err := b.clientConfig(v)
	if err != nil {
		return forClients{}, err
	}
	source, err := certs.Open(c)
	if err != nil {
		return forClients{}, fmt.Errorf("cannot use the certificates of this node (ssl.keystore, ssl.truststore, ssl.crl): %w", err)
	}
	return forClients{source, file}, nil
}

// clientConfig returns where settings have the certificates of a listener, and the file as forClients has it.
func (b *Broker) clientConfig(v *config.Values) (c certs.Config, file string, err error) {
	c = certs.Config{Revocations: revocations(v), Now: b.now, Log: b.log}
	c.Identity = certs.Store{Kind: v.String("ssl.keystore.type"), Password: v.String("ssl.keystore.password"), KeyPassword: v.String("ssl.key.password")}
	switch {
	case v.Has("ssl.keystore.location"):
		c.Identity.Files = []string{v.String("ssl.keystore.location")}
		if file, err = filepath.Abs(c.Identity.Files[0]); err != nil {
			return c, "", err
		}
	case v.Has("ssl.keystore.certificate.chain"):
		file = "ssl.keystore.certificate.chain"
		c.Identity.Value = []byte(v.String("ssl.keystore.certificate.chain") + "\n" + v.String("ssl.keystore.key"))
	case b.certificates.own != nil:
		c.Identity = b.ownIdentity()
	default:
		return c, "", errors.New("a listener speaks TLS, and this node has no certificate: set ssl.keystore.location, or security=on, which makes one")
	}
	c.Authorities, err = b.trusted(v)
	return c, file, err
}

// trusted returns the authorities whose certificates clients may have.
func (b *Broker) trusted(v *config.Values) (certs.Store, error) {
	s := certs.Store{Kind: v.String("ssl.truststore.type"), Password: v.String("ssl.truststore.password")}
	if v.Has("ssl.truststore.location") {
		s.Files = []string{v.String("ssl.truststore.location")}
	} else {
		s.Value = []byte(v.String("ssl.truststore.certificates"))
	}
	if b.certificates.own == nil {
		return s, nil
	}
	// The nodes of the cluster come by the same listeners.
	own := filepath.Join(SecurityDir(v), certs.AuthorityFile)
	switch {
	case len(s.Value) > 0:
		text, err := os.ReadFile(own)
		s.Value = append(append(s.Value, '\n'), text...)
		return s, err
	case len(s.Files) == 0:
		return certs.Store{Files: []string{own}}, nil
	case s.Kind != "" && s.Kind != keystore.PEM:
		return s, errors.New("cannot use ssl.truststore.location with security=on unless it is a PEM file: the cluster's own authority is trusted, too")
	}
	s.Files = append(s.Files, own)
	return s, nil
}

// trustsOthers reports whether clients may have certificates of other authorities than the cluster's own.
func trustsOthers(v *config.Values) bool {
	return v.Has("ssl.truststore.location") || v.Has("ssl.truststore.certificates")
}

// revocations are the certificates that are refused before their time.
func revocations(v *config.Values) (s certs.Store) {
	if file := v.String("ssl.crl.location"); file != "" {
		s.Files = []string{file}
	}
	return s
}

func (b *Broker) ownIdentity() certs.Store {
	dir := SecurityDir(b.values)
	return certs.Store{Files: []string{filepath.Join(dir, certs.CertificateFile), filepath.Join(dir, certs.KeyFile)}}
}

// openOwn reads what security=on has made, by which the nodes of the cluster know each other.
func (b *Broker) openOwn() (err error) {
	file := filepath.Join(SecurityDir(b.values), certs.AuthorityFile)
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("cannot read the authority of the cluster: %w", err)
	}
	authorities, err := keystore.ReadAuthorities(text, keystore.PEM, "")
	if err != nil {
		return fmt.Errorf("cannot use the authority of the cluster in %s: %w", file, err)
	}
	upload, err := b.readUpload()
	if err != nil {
		return err
	}
	c, others := &b.certificates, trustsOthers(b.values) || len(b.values.ListenersWith("ssl.")) > 0 || len(upload.Authorities) > 0
	if c.own, err = certs.Open(certs.Config{
		Identity: b.ownIdentity(), Authorities: certs.Store{Files: []string{file}}, ForNodes: true,
		Revocations: revocations(b.values), SomeLists: others, Now: b.now, Log: b.log,
	}); err != nil {
		return fmt.Errorf("cannot use the certificate of this node: %w", err)
	}
	c.nodes = &transport.Nodes{Certificates: c.own, ID: func(cert *x509.Certificate) (int32, bool) {
		for _, authority := range authorities {
			if cert.CheckSignatureFrom(authority) == nil {
				return certs.NodeID(cert)
			}
		}
		return 0, false
	}}
	c.nodes.Revoke(certs.ParseRevoked(b.lastRevoked(), b.now()))
	if !b.values.Secured() {
		c.nodes.Plain = func(address string, why error) {
			b.log.Warn("connected to another node without encryption: it has no security yet, or another authority", "address", address, "err", why)
		}
	}
	current, err := b.openUpload(upload)
	if err != nil {
		return fmt.Errorf("%w; to start without them, delete uploaded-*.pem in %s", err, SecurityDir(b.values))
	}
	c.uploads.current.Store(current)
	return nil
}

// certificatesOf returns those for a listener: the cluster's own for the one by which nodes reach each other.
func (b *Broker) certificatesOf(a transport.Address) transport.Certificates {
	if b.ofNodes(a.Name) {
		return b.certificates.own
	}
	if b.takesUploads(a) {
		return replaceable{b.certificates.clients.Source, &b.certificates.uploads}
	}
	return b.certificates.at(a.Name).Source
}

// at returns the certificates that the settings have for a listener.
func (c *certificates) at(listener string) forClients {
	if own := c.single[listener]; own.Source != nil {
		return own
	}
	return c.clients
}

// certified returns the role and the principal of a client that has proved itself with certificates: that of a broker for a node of the
// cluster, else the name in the certificate by the mapping rules.
func (b *Broker) certified(chain []*x509.Certificate) (auth.Role, auth.Principal) {
	if nodes := b.certificates.nodes; nodes != nil {
		if _, ok := nodes.ID(chain[0]); ok {
			return auth.Broker, auth.ThisCluster
		}
	}
	name, err := auth.DistinguishedName(chain[0].RawSubject)
	if err != nil {
		b.log.Warn("a client's certificate has an unreadable name: it counts as anonymous", "err", err)
		return auth.Client, auth.Anonymous
	}
	mapped, ok := b.certificates.mapping.Apply(name)
	if !ok {
		b.log.Warn("no rule of ssl.principal.mapping.rules is for the name in a client's certificate: it counts as anonymous", "name", name)
		return auth.Client, auth.Anonymous
	}
	return auth.Client, auth.Principal{Type: "User", Name: mapped}
}

// follow reads certificates again when their files change, until ctx ends.
func (c *certificates) follow(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	sources := map[*certs.Source]bool{c.own: true, c.clients.Source: true}
	for _, s := range c.single {
		sources[s.Source] = true
	}
	delete(sources, nil)
	for s := range sources {
		g.Go(func() error { return s.Run(ctx) })
	}
	g.Go(func() error { return c.uploads.follow(ctx) })
	return g.Wait()
}

// authority returns the fingerprint of the cluster's authority; nil if this node's certificate is of another one. Requires: there is a
// certificate of this node's own.
func (c *certificates) authority() []byte {
	if issuer := c.own.Issuer(); issuer != nil {
		return certs.Fingerprint(issuer)
	}
	return nil
}

// issue issues the certificate of a new node; see membership.Issuer.
func (b *Broker) issue(ctx context.Context, r quorum.CertificateRequest) (quorum.Certificate, error) {
	if c := b.running(); c != nil && c.issuer != nil {
		return c.issuer.Issue(ctx, r)
	}
	return quorum.Certificate{}, errors.New("the node is about to start")
}

// checkOthers returns an error if a broker in service and this one cannot reach each other, because only one of them has security.
func (b *Broker) checkOthers(img *metadata.Image) error {
	own := b.values.String("security")
	apart := map[string]string{"on": "off", "off": "on"}[own]
	for _, other := range img.Brokers() {
		if other.ID != b.node && !other.Fenced && slices.Contains(other.Settings, metadata.Setting{Name: "security", Value: apart}) {
			return fmt.Errorf("cannot be in one cluster with node %d: that has security=%s and this node security=%s: restart every node with security=prepare first", other.ID, apart, own)
		}
	}
	return nil
}
