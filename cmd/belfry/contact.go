package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/textfile"
	"github.com/belfry-mq/belfry/cmd/belfry/manager"
)

// Files by which commands on this machine reach a console. Only their owner may read them.
const (
	contactFile     = "manager.json" // in the folder of a manager
	nodeContactFile = "contact.json" // in the console's folder of a node or agent
	nodeTokenFile   = "token"        // likewise
)

// contact says where a console is. All but the URL are paths of files.
type contact struct {
	URL         string `json:"url"`
	Authority   string `json:"authority"`
	Certificate string `json:"certificate"` // the server's own
	TokenFile   string `json:"token_file"`
}

// ownToken returns the token in a file. It makes a new one where there is none, or where others could read it.
func ownToken(file string) (string, error) {
	if token, err := tokenIn(file); err == nil {
		return token, nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", err
	}
	token := rand.Text() + rand.Text()
	if err := certs.Replace(file, []byte(token+"\n"), 0o600); err != nil {
		return "", err
	}
	return token, nil
}

// writeContact writes the file unless it is up to date, so that a start on a full disk needs no room.
func (c *consolePort) writeContact(file, tokenFile string) error {
	at := contact{c.address(), filepath.Join(c.certDir, certs.AuthorityFile), filepath.Join(c.certDir, certs.CertificateFile), tokenFile}
	if err := makeAbsolute(&at.Authority, &at.Certificate, &at.TokenFile); err != nil {
		return err
	}
	b, err := json.Marshal(at)
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, b) {
		return nil
	}
	return certs.Replace(file, b, 0o600)
}

// makeAbsolute makes the paths absolute that are not empty.
func makeAbsolute(paths ...*string) (err error) {
	for _, p := range paths {
		if *p == "" {
			continue
		}
		if *p, err = filepath.Abs(*p); err != nil {
			return err
		}
	}
	return nil
}

// findContact returns the console of a folder; of "" the one that was started with its defaults in the current folder.
func findContact(ctx context.Context, dir string, preferManager bool) (contact, error) {
	dirs := []string{config.Defaults().List("log.dirs")[0], aloneDir, localDir, managerDir}
	if dir != "" {
		dirs = []string{dir}
	} else if at, err := readContact(managerDir); preferManager && !errors.Is(err, fs.ErrNotExist) {
		return at, err
	}
	all := map[string]contact{}
	var found []string
	for _, d := range dirs {
		at, err := readContact(d)
		if err == nil {
			all[d], found = at, append(found, d)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return at, err
		}
	}
	if len(found) == 0 {
		return contact{}, usageError{fmt.Errorf("no node, agent or manager with a console has its data in %s\n"+
			"Start one with `belfry server` or `belfry manager`, name its folder with --dir, or its address with --console", strings.Join(dirs, ", "))}
	}
	first := all[found[0]]
	if len(found) == 1 {
		return first, nil
	}
	switch found = slices.DeleteFunc(found, func(d string) bool { return !all[d].answers(ctx) }); len(found) {
	case 0:
		return first, nil // its request says why it fails
	case 1:
		return all[found[0]], nil
	}
	return contact{}, usageError{fmt.Errorf("several consoles run here, in %s: name one with --dir", strings.Join(found, ", "))}
}

// readContact reads the folder of a manager, an agent, a node, or of `belfry local`, whose first node it takes.
//
// Errors: fs.ErrNotExist where it is none of them.
func readContact(dir string) (contact, error) {
	ofAgent := filepath.Join(consoleFolder, nodeContactFile)
	for _, name := range []string{contactFile, ofAgent, filepath.Join(agentDir, ofAgent), filepath.Join("node-1", "data", agentDir, ofAgent)} {
		at, file := contact{TokenFile: manager.TokenFile(dir)}, filepath.Join(dir, name)
		b, err := os.ReadFile(file)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case errors.Is(err, fs.ErrPermission):
			return at, fmt.Errorf("cannot find the console: %w\nRun the command as the owner of %s, or give --console and --token-file", err, dir)
		case err != nil:
			return at, fmt.Errorf("cannot find the console in %s: %w", dir, err)
		}
		if err := json.Unmarshal(b, &at); err != nil {
			return at, fmt.Errorf("cannot read %s: %w; the next start writes it again", file, err)
		}
		return at, nil
	}
	return contact{}, fs.ErrNotExist
}

// client returns a client without credentials. An authority that is not "" replaces the contact's.
func (at contact) client(authority string) (*apiClient, error) {
	if _, err := os.Stat(at.Authority); authority == "" && err == nil { // a user's own certificate may come without one
		authority = at.Authority
	}
	return (&apiPlace{URL: at.URL, Authority: authority}).client(at.Certificate)
}

// answers reports whether this console runs. Another one at the same address has another certificate.
func (at contact) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, agentLimit)
	defer cancel()
	api, err := at.client("")
	return err == nil && api.ask(ctx, http.MethodGet, "/v2/identity-providers", nil, nil) == nil
}

// trustOwn has a client accept the certificate in a file, too, if that can be read. Why: one that a user has put there has another
// authority, and is seldom for loopback.
func trustOwn(config *tls.Config, file, host string) {
	text, _ := textfile.Read(file) // without it the authority decides alone
	block, _ := pem.Decode(text)
	if block == nil {
		return
	}
	own, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return
	}
	if config.RootCAs == nil {
		config.RootCAs = x509.NewCertPool()
	}
	config.RootCAs.AddCert(own)
	switch {
	case own.VerifyHostname(host) == nil:
	case len(own.DNSNames) > 0:
		config.ServerName = strings.Replace(own.DNSNames[0], "*", "console", 1)
	case len(own.IPAddresses) > 0:
		config.ServerName = own.IPAddresses[0].String()
	}
}
