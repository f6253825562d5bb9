package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/agent/console/web"
	"github.com/belfry-mq/belfry/broker"
	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/cmd/belfry/manager"
	"github.com/belfry-mq/belfry/cmd/belfry/secure"
)

// consoleFolder is the console's in the agent's folder: its users, and its certificate where the cluster has none.
const consoleFolder = "console"

// consolePort is the console with its port.
type consolePort struct {
	server       *console.Server
	http         *http.Server
	door         net.Listener
	certificates *certs.Source
	certDir      string // has their files
	log          *slog.Logger
}

// openConsole opens the console of a node or agent; nil where console.listen is empty, or something is wrong, which the log says. Why that is
// no error: a broker without its console is better than none.
func openConsole(v *config.Values, dir string, o console.Options, log *slog.Logger) *consolePort {
	at := v.String("console.listen")
	if at == "" {
		return nil
	}
	door, err := listenForConsole(v, at)
	if err != nil {
		log.Warn("the console is not served, because its port is taken: set console.listen to another address, or to nothing", "address", at, "err", err)
		return nil
	}
	tokenFile := v.String("console.token.file")
	var unwritten error
	if tokenFile == "" {
		tokenFile = filepath.Join(dir, consoleFolder, nodeTokenFile)
		o.Token, unwritten = ownToken(tokenFile)
	}
	c, err := newConsole(v, dir, o, door, log)
	if err != nil {
		log.Error("the console is not served", "err", errors.Join(err, door.Close()))
		return nil
	}
	// Why the console is served all the same: it is needed most when the disk is full.
	if err := errors.Join(unwritten, c.writeContact(filepath.Join(dir, consoleFolder, nodeContactFile), tokenFile)); err != nil {
		log.Warn("cannot write the console's address and token: until the next start, commands need --console and --token-file", "err", err)
	}
	return c
}

func newConsole(v *config.Values, dir string, o console.Options, door net.Listener, log *slog.Logger) (*consolePort, error) {
	c := &consolePort{door: door, log: log}
	o.Logger, o.Dir = log, filepath.Join(dir, consoleFolder)
	named := v.List("console.hosts")
	if host, _, err := net.SplitHostPort(v.String("console.listen")); err == nil && host != "" {
		named = append(named, host)
	}
	reached, _ := reachedAt(v)
	o.Hosts = append(reached, named...)
	o.CheckPassword = auth.CheckPassword
	o.Password = func() (string, error) { return passwordIn(v.String("console.password.file")) }
	var err error
	if o.Token == "" {
		o.Token, err = tokenIn(v.String("console.token.file"))
	}
	if err == nil {
		o.OIDC, err = identityProvider(v)
	}
	if err == nil {
		c.server, err = console.New(o)
	}
	if err == nil {
		c.certificates, c.certDir, err = consoleCertificates(v, o, named, log)
	}
	if err != nil {
		return nil, err
	}
	c.http = c.server.HTTP()
	c.http.TLSConfig = c.certificates.ServerConfig(tls.NoClientCert)
	c.http.TLSConfig.NextProtos = []string{"h2", "http/1.1"}
	return c, nil
}

// listenForConsole opens the port, unless a part of this node wants it, which opens its own later.
func listenForConsole(v *config.Values, at string) (net.Listener, error) {
	_, port, _ := net.SplitHostPort(at) // its form was checked
	for _, p := range v.Places() {
		if p.Port == port && p.Setting != "console.listen" {
			return nil, fmt.Errorf("%s has port %s", p.Setting, port)
		}
	}
	door, err := net.Listen("tcp", at)
	if err != nil {
		return nil, err
	}
	return netutil.LimitListener(door, mostConsoleConnections), nil
}

// mostConsoleConnections bounds the connections of browsers and programs. Why: the broker's clients need the process's files and memory, too.
const mostConsoleConnections = 256

// shortestToken is the least length of a token that a user chooses. Why: nothing slows down who guesses.
const shortestToken = 32

// tokenIn reads the token of programs; "" where no file is named.
func tokenIn(file string) (string, error) {
	token, err := passwordIn(file)
	if err == nil && file != "" && len(token) < shortestToken {
		err = fmt.Errorf("the token in %s has %d characters: want %d or more, such as `openssl rand -hex 32` makes", file, len(token), shortestToken)
	}
	if err != nil {
		return "", fmt.Errorf("cannot use console.token.file: %w", err)
	}
	return token, nil
}

// passwordIn reads the line of a file that only its owner may read; "" where no file is named.
func passwordIn(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
		return "", fmt.Errorf("others than its owner may read %s: chmod 600 %[1]s", file)
	}
	return firstLine(f, file)
}

// consoleCertificates returns the cluster's certificate of this node with security=on, else one of its own, which has
// to be for the named hosts; and the folder of its files.
func consoleCertificates(v *config.Values, o console.Options, named []string, log *slog.Logger) (*certs.Source, string, error) {
	dir := o.Dir
	if v.Secured() {
		dir = broker.SecurityDir(v)
	} else if made, err := secure.Web(dir, o.Hosts, named, time.Now()); err != nil {
		return nil, "", err
	} else if made {
		log.Info("the console has a new certificate: browsers and programs can be told to trust its authority", "authority", filepath.Join(dir, certs.AuthorityFile))
	}
	s, err := certs.Open(certs.Config{
		Identity: certs.Store{Files: []string{filepath.Join(dir, certs.CertificateFile), filepath.Join(dir, certs.KeyFile)}}, Now: time.Now, Log: log,
	})
	if err != nil {
		return nil, "", fmt.Errorf("cannot use the certificate of the console: %w", err)
	}
	return s, dir, nil
}

// run serves until ctx ends, and waits for what requests have begun.
func (c *consolePort) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	followed := make(chan struct{})
	go func() {
		defer close(followed)
		_ = c.certificates.Run(ctx) // it ends with the context
	}()
	stop := context.AfterFunc(ctx, func() { _ = c.http.Close() }) // its listener is all there is to close
	if err := c.http.ServeTLS(c.door, "", ""); !errors.Is(err, http.ErrServerClosed) {
		c.log.Error("the console's port has failed", "err", err)
	}
	stop()
	cancel()
	<-followed
	c.server.Close()
}

// address returns where browsers on this machine find the console.
func (c *consolePort) address() string {
	at := c.door.Addr().String()
	if host, port, err := net.SplitHostPort(at); err == nil && net.ParseIP(host).IsUnspecified() {
		at = net.JoinHostPort("localhost", port)
	}
	return "https://" + at
}

// tell says where the console is.
func (c *consolePort) tell(w io.Writer) {
	if c != nil {
		fmt.Fprintf(w, "  console   %s\n", c.address())
	}
}

// invite prints the link of the first sign-in, while the administrator has no password.
func (c *consolePort) invite(w io.Writer) {
	if c == nil || c.server.FirstSignIn() == "" {
		return
	}
	fmt.Fprintf(w, "the first sign-in sets the password of the console's user admin, until the next start:\n  %s%s\n", c.address(), c.server.FirstSignIn())
}

// parameters describes the settings of brokers that the console shows. Join tokens are none of them: who could set them could add brokers.
func parameters() (all []console.Parameter) {
	for _, s := range config.Table() {
		if s.Scope&config.Node == 0 || s.Sensitive || s.Name == "cluster.join.tokens" {
			continue
		}
		p := console.Parameter{Name: s.Name, Default: s.Default, Range: s.Range(), Dynamic: s.Dynamic && !s.OneNode, Kind: "string", Help: s.Help}
		switch {
		case s.Kind == config.Bool || s.Values != nil && s.Kind != config.List:
			p.Kind = "enum"
		case s.Kind.Numeric():
			p.Kind = "integer"
		}
		all = append(all, p)
	}
	return all
}

// protocols are the names of security protocols by their numbers. Source: Kafka, SecurityProtocol.
var protocols = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// instance returns what the console shows of this node's configuration.
func (n *node) instance() console.Instance {
	v := n.broker.Settings()
	i := console.Instance{
		Name: v.String("notify.cluster.name"), Version: v.Release(), Flavor: v.Flavor(), PartitionLimit: config.PartitionLimit(v, n.brokers()),
		Secured: v.Secured(), Mechanisms: v.List("sasl.enabled.mechanisms"),
	}
	for name, policy := range console.CapacityPolicies {
		if policy == v.String("capacity.policy") {
			i.RetentionPolicy = name
		}
	}
	var own []string // listeners with the cluster's certificate
	for _, c := range n.broker.Certificates() {
		if c.Use == broker.ForCluster {
			own = c.Listeners
		}
	}
	for _, entry := range v.List("listeners") {
		name, address, _ := strings.Cut(entry, "://")
		name = strings.ToUpper(name)
		if a := n.broker.Addr(name); a != nil {
			address = a.String()
		}
		number, _ := v.Protocol(name) // the broker has checked it
		i.Listeners = append(i.Listeners, console.Listener{
			Name: name, Protocol: protocols[number], Address: address, Bootstrap: n.broker.Cluster().Addresses(name), Authority: slices.Contains(own, name),
		})
	}
	return i
}

// consoleOptions are what the console of a node and of an agent alone have in common.
func (o *common) consoleOptions(past http.Handler, reach cluster.Options, nodes console.Nodes, id func() string, instance func() console.Instance) console.Options {
	return console.Options{
		Cluster: reach, InstanceID: id, Instance: instance, Parameters: parameters(),
		Audit: o.audit, Tasks: o.tasks, Alarms: o.alarms, Edits: o.edits, Notify: o.notify.Handler(), Nodes: nodes, Pages: web.Handler(), History: past,
		Receivers: o.notify, Flavors: manager.Flavors(), Versions: releases(),
	}
}
