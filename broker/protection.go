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
	"github.com/belfry-mq/belfry/broker/keystore"
)

// What this node uses a certificate for.
const (
	ForListeners = "listeners" // clients see it
	ForCluster   = "cluster"   // by which nodes know each other, and clients see it where listeners have no other
	ForAuthority = "authority" // that signed the one for the cluster
	ForClients   = "clients"   // an uploaded authority of clients' certificates; of several the first to expire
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
	Uploaded  bool     // see Upload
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
	own := b.securityFile(certs.CertificateFile)
	if c.own != nil {
		all = append(all, describe(ForCluster, own, c.own.NotAfter(), c.own.Leaf()))
		if a := c.own.Issuer(); a != nil {
			all = append(all, describe(ForAuthority, b.securityFile(certs.AuthorityFile), a.NotAfter, a))
		}
	}
	general := c.clients
	if u := c.uploads.current.Load(); u != nil {
		general = u.forClients
		if authorities, err := keystore.ReadAuthorities(u.Authorities, keystore.PEM, ""); err == nil { // else there are none
			a := slices.MinFunc(authorities, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
			all = append(all, describe(ForClients, b.securityFile(uploadedAuthorities), a.NotAfter, a))
		}
	}
	for _, s := range append(slices.Collect(maps.Values(c.single)), general) {
		if s.Source != nil && s.file != "" && !slices.ContainsFunc(all, func(known Certificate) bool { return known.File == s.file }) {
			all = append(all, describe(ForListeners, s.file, s.NotAfter(), s.Leaf()))
		}
	}
	for _, l := range b.openListeners() {
		file := own
		switch {
		case !l.Encrypted():
			continue
		case b.takesUploads(l):
			file = cmp.Or(general.file, own)
		case !b.ofNodes(l.Name):
			file = cmp.Or(c.at(l.Name).file, own)
		}
		if i := slices.IndexFunc(all, func(known Certificate) bool { return known.File == file }); i >= 0 {
			all[i].Listeners = append(all[i].Listeners, l.Name)
		}
	}
	for i, one := range all {
		all[i].Uploaded = one.File == b.securityFile(uploadedIdentity) || one.File == b.securityFile(uploadedAuthorities)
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
