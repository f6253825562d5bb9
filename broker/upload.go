package broker

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/transport"
)

// Upload has certificates that are given to a running node, in PEM. They take the place of ssl.keystore and ssl.truststore, or of the
// cluster's own, at the listeners that only clients use and that have no settings of their own. An empty part replaces nothing.
type Upload struct {
	Identity    []byte // certificate chain and private key
	Authorities []byte // whose certificates clients may have
}

// Files in the security directory, so that a start uses an upload before it accepts connections.
const (
	uploadedIdentity    = "uploaded-keystore.pem"
	uploadedAuthorities = "uploaded-truststore.pem"
)

// uploads are the uploaded certificates of a node.
type uploads struct {
	current atomic.Pointer[uploaded] // nil: there are none
	changed chan struct{}            // capacity 1
	writing sync.Mutex               // held while the files change
}

type uploaded struct {
	Upload
	forClients
}

// CheckUpload returns why this node cannot use certificates, or why they would have no effect.
func (b *Broker) CheckUpload(u Upload) error {
	if b.certificates.own == nil {
		return errors.New("certificates can be uploaded only with security=on: without it, set ssl.keystore.location in each node's file")
	}
	if !slices.ContainsFunc(b.openListeners(), b.takesUploads) {
		return fmt.Errorf("no listener of node %d would use the certificates: first add a listener with TLS for clients. The listener between "+
			"the nodes, and those with listener.name.NAME.ssl settings, keep their certificates", b.node)
	}
	_, err := b.openUpload(u)
	return err
}

// UseUpload has new connections use certificates, also after a restart. The zero value goes back to those of the settings.
//
// Errors: they cannot be used or written. Then those before stay in use.
func (b *Broker) UseUpload(u Upload) error {
	all := &b.certificates.uploads
	all.writing.Lock()
	defer all.writing.Unlock()
	var now Upload
	if current := all.current.Load(); current != nil {
		now = current.Upload
	}
	if bytes.Equal(now.Identity, u.Identity) && bytes.Equal(now.Authorities, u.Authorities) {
		return nil
	}
	next, err := b.openUpload(u)
	if err != nil {
		return err
	}
	for name, content := range map[string][]byte{uploadedIdentity: u.Identity, uploadedAuthorities: u.Authorities} {
		if len(content) == 0 {
			err = certs.Remove(b.securityFile(name))
		} else {
			err = certs.Replace(b.securityFile(name), content, 0o600)
		}
		if err != nil {
			return fmt.Errorf("cannot keep the uploaded certificates: %w", err)
		}
	}
	all.current.Store(next)
	select {
	case all.changed <- struct{}{}:
	default:
	}
	b.log.Info("uploaded certificates changed", "keystore", len(u.Identity) > 0, "truststore", len(u.Authorities) > 0)
	return nil
}

// readUpload returns what UseUpload has written.
func (b *Broker) readUpload() (u Upload, err error) {
	for name, content := range map[string]*[]byte{uploadedIdentity: &u.Identity, uploadedAuthorities: &u.Authorities} {
		if *content, err = os.ReadFile(b.securityFile(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return u, fmt.Errorf("cannot read the uploaded certificates: %w", err)
		}
	}
	return u, nil
}

// openUpload returns the certificates of the settings with the parts replaced that an upload has; nil if it has none.
func (b *Broker) openUpload(u Upload) (*uploaded, error) {
	if len(u.Identity)+len(u.Authorities) == 0 {
		return nil, nil
	}
	if b.certificates.own == nil {
		return nil, errors.New("cannot use uploaded certificates without security=on")
	}
	c, file, err := b.clientConfig(b.values)
	if err != nil {
		return nil, err
	}
	if len(u.Identity) > 0 {
		c.Identity, file = certs.Store{Value: u.Identity}, b.securityFile(uploadedIdentity)
	}
	if len(u.Authorities) > 0 {
		own, err := b.Authorities() // the nodes of the cluster may come by the same listeners
		if err != nil {
			return nil, err
		}
		c.Authorities = certs.Store{Value: slices.Concat(u.Authorities, []byte("\n"), own)}
	}
	source, err := certs.Open(c)
	if err != nil {
		return nil, fmt.Errorf("cannot use the uploaded certificates: %w", err)
	}
	return &uploaded{u, forClients{source, file}}, nil
}

// takesUploads reports whether uploaded certificates are used at a listener.
func (b *Broker) takesUploads(a transport.Address) bool {
	return a.Encrypted() && !b.ofNodes(a.Name) && b.certificates.single[a.Name].Source == nil
}

// follow reads the files again that the upload in use leaves to the settings, such as revocation lists, until ctx ends.
func (u *uploads) follow(ctx context.Context) error {
	for ctx.Err() == nil {
		until, stop := context.WithCancel(ctx)
		var g errgroup.Group
		if current := u.current.Load(); current != nil {
			g.Go(func() error { return current.Run(until) })
		}
		select {
		case <-ctx.Done():
		case <-u.changed:
		}
		stop()
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// replaceable are the certificates of a listener at which uploaded ones go first.
type replaceable struct {
	*certs.Source
	uploads *uploads
}

// ServerConfig implements transport.Certificates.
func (r replaceable) ServerConfig(clients tls.ClientAuthType) *tls.Config {
	config := r.Source.ServerConfig(clients)
	ofSettings := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if u := r.uploads.current.Load(); u != nil {
			return u.ServerConfig(clients).GetConfigForClient(hello)
		}
		return ofSettings(hello)
	}
	return config
}

// securityFile returns the path of a file in the security directory; an absolute one as long as there is a current folder.
func (b *Broker) securityFile(name string) string {
	file := filepath.Join(SecurityDir(b.values), name)
	if abs, err := filepath.Abs(file); err == nil {
		return abs
	}
	return file
}
