package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-mq/belfry/broker/keystore"
)

// Interval is how often a source looks whether its files have changed.
const Interval = 5 * time.Second

// maxRevocations is how many bytes a revocation list may have: enough for about 200 000 certificates.
const maxRevocations = 10 << 20

// Store is where certificates are: in files or in a value of the configuration.
type Store struct {
	Files       []string // read as one text; several only for PEM, such as the certificate and its key
	Value       []byte   // used if there are no files
	Kind        string   // JKS, PKCS12, PEM or "", which recognises it
	Password    string
	KeyPassword string
}

func (s Store) empty() bool { return len(s.Files) == 0 && len(s.Value) == 0 }

// LogValue hides the values, which may have a private key, and the passwords.
func (s Store) LogValue() slog.Value { return slog.AnyValue(s.Files) }

// Read returns the content. It reads no file that is larger than the limit.
func (s Store) Read(limit int64) ([]byte, error) {
	if len(s.Files) == 0 {
		return s.Value, nil
	}
	var all [][]byte
	for _, name := range s.Files {
		b, err := readFile(name, limit)
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", name, err)
		}
		all = append(all, b)
	}
	return bytes.Join(all, []byte("\n")), nil
}

func readFile(name string, limit int64) (b []byte, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("it has %d bytes, the limit is %d", info.Size(), limit)
	}
	return io.ReadAll(io.LimitReader(f, limit))
}

// Config says where a source takes what from.
type Config struct {
	Identity    Store            // the key and its chain; a source for clients without a certificate has none
	Authorities Store            // whom to trust; without them servers trust no client, and clients whom the system trusts
	ForNodes    bool             // other nodes judge the certificate by the same authorities: one of these has to have signed it
	Revocations Store            // lists of revoked certificates, PEM or DER, signed by the authorities; may be empty
	SomeLists   bool             // lists of further authorities may be among them, and are passed over: another source has those
	Now         func() time.Time // the clock, such as time.Now
	Log         *slog.Logger
}

// Source is what a listener serves and what connections present. When its files change, new connections use the new content, if
// that is whole; otherwise the old one stays.
type Source struct {
	config  Config
	current atomic.Pointer[material]

	mu struct { // held while files are read, so that an older content never replaces a newer one
		sync.Mutex
		looked bool      // whether there is a content that was looked at
		tried  [3][]byte // the last one
		err    error     // what was wrong with it
	}
}

// Open returns a source that has read its certificates.
func Open(c Config) (*Source, error) {
	s := &Source{config: c}
	if err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// Run looks for changed files until the context ends. It logs a change, and each error once.
func (s *Source) Run(ctx context.Context) error {
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	logged := ""
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		before := s.current.Load()
		err := s.Reload()
		switch {
		case err != nil && err.Error() != logged:
			logged = err.Error()
			s.config.Log.Error("cannot replace the certificates, the old ones stay in use", "err", err, "expires", s.NotAfter())
		case err == nil:
			logged = ""
			if s.current.Load() != before {
				s.config.Log.Info("certificates replaced", "expires", s.NotAfter())
			}
		}
	}
}

// Reload reads the files now. If their content is not whole, it returns why, and the old content stays in use.
//
// A certificate that has expired, or is not valid yet, is taken only where there is no valid one. Why: a node that does not start is worse
// than one that clients refuse, and they say why.
func (s *Source) Reload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var content [3][]byte
	for i, store := range []Store{s.config.Identity, s.config.Authorities, s.config.Revocations} {
		limit := int64(keystore.MaxSize)
		if i == 2 {
			limit = maxRevocations
		}
		b, err := store.Read(limit)
		if err != nil {
			return err
		}
		content[i] = b
	}
	// Why the content decides and not the time of the last change: two changes may have the same time, and a copy that keeps the
	// time of its original an older one. A certificate that was not valid yet may be so now.
	unchanged := s.mu.looked
	for i, b := range content {
		unchanged = unchanged && bytes.Equal(b, s.mu.tried[i])
	}
	if unchanged && !errors.Is(s.mu.err, keystore.ErrTooEarly) {
		return s.mu.err
	}
	m, err := s.config.parse(content, s.config.Now())
	if invalid := err; outOfDate(err) && !s.valid() {
		if m, err = s.config.parse(content, time.Time{}); err == nil {
			s.config.Log.Error("a certificate of this node is not valid: it is used all the same, and clients and other nodes refuse it until its file is replaced", "err", invalid)
		}
	}
	s.mu.looked, s.mu.tried, s.mu.err = true, content, err
	if err != nil {
		return err
	}
	s.current.Store(m)
	return nil
}

// NotAfter returns when the first certificate of the chain expires; zero if there is no chain.
func (s *Source) NotAfter() time.Time { return s.current.Load().notAfter }

// Issuer returns the authority that signed the certificate; nil if it is none of those that are trusted.
func (s *Source) Issuer() *x509.Certificate { return s.current.Load().issuer }

// Leaf returns this certificate. Requires: there is one.
func (s *Source) Leaf() *x509.Certificate { return s.current.Load().identity.Leaf }

// material is the content of a source at one time.
type material struct {
	identity *tls.Certificate // nil if there is none
	roots    *x509.CertPool   // nil if there are none
	revoked  map[serial]bool
	notAfter time.Time         // of the first in the chain to expire
	issuer   *x509.Certificate // see Source.Issuer
}

// parse reads certificates that have to be valid at a time; the zero time: at none.
func (c Config) parse(content [3][]byte, at time.Time) (*material, error) {
	m := &material{}
	var authorities []*x509.Certificate
	if !c.Authorities.empty() {
		var err error
		if authorities, err = keystore.ReadAuthorities(content[1], c.Authorities.Kind, c.Authorities.Password); err != nil {
			return nil, named(c.Authorities, err)
		}
		m.roots = x509.NewCertPool()
		for _, a := range authorities {
			m.roots.AddCert(a)
		}
	}
	if !c.Identity.empty() {
		i := c.Identity
		cert, err := keystore.ReadIdentityAt(at, content[0], i.Kind, i.Password, i.KeyPassword)
		if err == nil {
			m.notAfter, err = notAfter(cert)
		}
		if err == nil && c.ForNodes {
			err = signed(cert, authorities)
		}
		if err != nil {
			return nil, named(i, err)
		}
		m.identity, m.issuer = &cert, issuer(cert.Leaf, authorities)
	}
	if !c.Revocations.empty() {
		var err error
		if m.revoked, err = readRevocations(content[2], authorities, c.SomeLists); err != nil {
			return nil, named(c.Revocations, err)
		}
	}
	return m, nil
}

func named(s Store, err error) error {
	if len(s.Files) == 0 {
		return err
	}
	return fmt.Errorf("%s: %w", strings.Join(s.Files, " and "), err)
}

// notAfter returns when the first certificate of a chain expires.
func notAfter(cert tls.Certificate) (until time.Time, err error) {
	until = cert.Leaf.NotAfter
	for _, raw := range cert.Certificate[1:] {
		c, err := x509.ParseCertificate(raw)
		if err != nil {
			return time.Time{}, err
		}
		if c.NotAfter.Before(until) {
			until = c.NotAfter
		}
	}
	return until, nil
}

// signed checks that the signer of a certificate is known.
//
// Why: a node whose certificate comes from a new authority would be refused by all nodes that do not have that authority yet.
func signed(cert tls.Certificate, authorities []*x509.Certificate) error {
	leaf := cert.Leaf
	if len(cert.Certificate) > 1 || bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return nil
	}
	for _, a := range authorities {
		if leaf.CheckSignatureFrom(a) == nil {
			return nil
		}
	}
	return fmt.Errorf("%s was signed by %s, whose certificate is neither in the key store nor in the trust store", leaf.Subject, leaf.Issuer)
}
