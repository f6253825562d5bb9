package broker

import (
	"cmp"
	"crypto/x509"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/belfry-mq/belfry/broker/certs"
)

// What this node uses a certificate for.
const (
	ForListeners = "listeners" // clients see it
	ForCluster   = "cluster"   // by which nodes know each other, and clients see it where listeners have no other
	ForAuthority = "authority" // that signed the one for the cluster
)

// Certificate is one that this node uses.
type Certificate struct {
	Use       string
	File      string    // or the setting that has it
	NotAfter  time.Time // of the first in its chain to expire
	Names     []string  // hosts and addresses that it is for
	Subject   string
	Issuer    string
	Listeners []string // at which clients see it
}

func describe(use, file string, notAfter time.Time, leaf *x509.Certificate) Certificate {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return Certificate{Use: use, File: file, NotAfter: notAfter, Names: names, Subject: leaf.Subject.String(), Issuer: leaf.Issuer.String()}
}

// Certificates returns those that this node uses now.
func (b *Broker) Certificates() (all []Certificate) {
	c := &b.certificates
	dir, err := filepath.Abs(SecurityDir(b.values))
	if err != nil { // there is no current folder any more
		dir = SecurityDir(b.values)
	}
	own := filepath.Join(dir, certs.CertificateFile)
	if c.own != nil {
		all = append(all, describe(ForCluster, own, c.own.NotAfter(), c.own.Leaf()))
		if a := c.own.Issuer(); a != nil {
			all = append(all, describe(ForAuthority, filepath.Join(dir, certs.AuthorityFile), a.NotAfter, a))
		}
	}
	for _, s := range append(slices.Collect(maps.Values(c.single)), c.clients) {
		if s.Source != nil && s.file != "" && !slices.ContainsFunc(all, func(known Certificate) bool { return known.File == s.file }) {
			all = append(all, describe(ForListeners, s.file, s.NotAfter(), s.Leaf()))
		}
	}
	for _, l := range b.listeners.Listen {
		if !l.Encrypted() {
			continue
		}
		file := own
		if !b.ofNodes(l.Name) {
			file = cmp.Or(c.at(l.Name).file, own)
		}
		if i := slices.IndexFunc(all, func(known Certificate) bool { return known.File == file }); i >= 0 {
			all[i].Listeners = append(all[i].Listeners, l.Name)
		}
	}
	return all
}

// Authorities returns the certificates of the cluster's authority in PEM, by which clients know its nodes; nothing where security is off.
//
// Errors: the file system's.
func (b *Broker) Authorities() ([]byte, error) {
	if b.certificates.own == nil {
		return nil, nil
	}
	return os.ReadFile(filepath.Join(SecurityDir(b.values), certs.AuthorityFile))
}
