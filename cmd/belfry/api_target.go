package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/broker/textfile"
)

// Variables of the environment that name a console where no flag does.
const (
	envConsole = "BELFRY_CONSOLE"
	envToken   = "BELFRY_TOKEN_FILE"
	envCA      = "BELFRY_CA_FILE"
)

// apiPlace says where a management API is and how to connect. What is empty is not said.
type apiPlace struct {
	URL       string `yaml:"console,omitempty"`
	Authority string `yaml:"ca-file,omitempty"`
	TokenFile string `yaml:"token-file,omitempty"`
	Instance  string `yaml:"instance,omitempty"` // name or ID of a manager's cluster
}

func (p *apiPlace) serverFlags(flags *pflag.FlagSet) {
	flags.StringVar(&p.URL, "console", "", "`URL` of the console of a node, agent or manager, https://HOST:PORT")
	flags.StringVar(&p.TokenFile, "token-file", "", "`FILE` with a token of a user of the console")
	flags.StringVar(&p.Authority, "ca-file", "", "`FILE` with the certificate of the console's authority (default: the system's authorities)")
}

func (p *apiPlace) flags(flags *pflag.FlagSet) {
	p.serverFlags(flags)
	flags.StringVar(&p.Instance, "instance", "", "`NAME` or ID of a cluster, where the console is a manager's")
}

// fill takes from another place what this one does not say.
func (p *apiPlace) fill(o apiPlace) {
	*p = apiPlace{cmp.Or(p.URL, o.URL), cmp.Or(p.Authority, o.Authority), cmp.Or(p.TokenFile, o.TokenFile), cmp.Or(p.Instance, o.Instance)}
}

// client returns a client without credentials. certificate is the file of the server's own, which counts too; it may be "".
func (p *apiPlace) client(certificate string) (*apiClient, error) {
	address := strings.TrimSuffix(p.URL, "/")
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err == nil && u.User != nil {
		return nil, usageError{errors.New("the address of the console has a user: want https://HOST:PORT, and a token in --token-file")}
	}
	if err != nil || u.Scheme != "https" || u.Host == "" || u.RawQuery+u.Fragment != "" {
		shown, _, _ := strings.Cut(p.URL, "#") // the link of the first sign-in has its token there
		return nil, usageError{fmt.Errorf("the address of the console is %q: want https://HOST:PORT", shown)}
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if p.Authority != "" {
		pem, err := textfile.Read(p.Authority)
		if err != nil {
			return nil, usageError{fmt.Errorf("cannot read --ca-file as PEM: %w", err)}
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, usageError{fmt.Errorf("--ca-file %s has no certificate in PEM form", p.Authority)}
		}
	}
	trustOwn(config, certificate, u.Hostname())
	return &apiClient{url: address, http: &http.Client{
		Timeout: commandTimeout, Transport: &http.Transport{TLSClientConfig: config, TLSHandshakeTimeout: clientTimeout},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the token would go with it
	}}, nil
}

func (p *apiPlace) token() (string, error) {
	if p.TokenFile == "" {
		return "", usageError{fmt.Errorf("the console at %s needs a token: name its file with --token-file; "+
			"`belfry console token create` makes one", p.URL)}
	}
	token, err := passwordIn(p.TokenFile)
	if err != nil {
		return "", usageError{fmt.Errorf("cannot read the token of --token-file: %w", err)}
	}
	return strings.TrimSpace(token), nil
}

// apiTarget is the console that a command asks: the one that flags name, else the environment, else the context, else the one that
// runs in the current folder.
type apiTarget struct {
	apiPlace
	c       *client
	dir     string // of a server on this machine
	manager bool   // the command is about a manager's clusters, whichever brokers are named

	api      *apiClient // once it is open
	ownToken bool       // the token is the server's, not a user's
	brokers  string     // what has named brokers but no console; "": nothing has
}

// newAPITarget adds the flags that name a console to a command and all below it.
func newAPITarget(c *client, cmd *cobra.Command) *apiTarget {
	t := &apiTarget{c: c}
	t.flags(cmd.PersistentFlags())
	cmd.PersistentFlags().StringVar(&t.dir, "dir", "",
		"`FOLDER` with the data of a node, agent or manager on this machine (default: the one that was started in the current folder)")
	return t
}

// apiNoun makes a command whose verbs ask a console.
func apiNoun(c *client, name, short string, verbs ...func(*apiTarget) *cobra.Command) *cobra.Command {
	cmd := noun(name, short)
	to := newAPITarget(c, cmd)
	for _, verb := range verbs {
		cmd.AddCommand(verb(to))
	}
	return cmd
}

var errWhichInstance = usageError{errors.New("the console is a manager's: name a cluster with --instance; `belfry instance list` shows them")}

// ask is an askFunc.
func (t *apiTarget) ask(ctx context.Context, method, path string, body, answer any) error {
	if t.api == nil {
		if err := t.open(ctx); err != nil {
			return err
		}
	}
	err := t.api.ask(ctx, method, path, body, answer)
	switch {
	case hasCode(err, codeNotSignedIn) && t.api.token != "":
		return fmt.Errorf("the console at %s refuses the token in %s: %w\nEach node has its own tokens; `belfry console token create` makes one",
			t.api.url, t.TokenFile, err)
	case hasCode(err, codeNoInstance) && t.brokers != "":
		return t.otherCluster(fmt.Errorf("the console at %s is not that of cluster %s", t.api.url, t.api.instance))
	case hasCode(err, codeNoInstance) && t.api.instance == "" && !t.manager:
		return errWhichInstance
	}
	return err
}

func (t *apiTarget) open(ctx context.Context) error {
	api, err := t.connect(ctx)
	if err != nil {
		return err
	}
	if api.token, err = t.token(); err != nil {
		return err
	}
	t.api = api
	if t.Instance != "" && !t.manager {
		if api.instance, err = t.find(ctx, t.Instance); err != nil {
			t.api = nil // the next request must not go to another instance
		}
	}
	return err
}

// connect finds the console, and returns a client without credentials.
func (t *apiTarget) connect(ctx context.Context) (*apiClient, error) {
	if err := t.resolve(); err != nil {
		return nil, err
	}
	if t.URL != "" {
		return t.client("")
	}
	at, err := findContact(ctx, t.dir, t.manager || t.Instance != "")
	if err != nil && t.brokers != "" {
		return nil, t.otherCluster(errors.New("the current folder does not tell which it is"))
	}
	if err != nil {
		return nil, err
	}
	t.ownToken = t.TokenFile == ""
	t.TokenFile = cmp.Or(t.TokenFile, at.TokenFile)
	api, err := at.client(t.Authority)
	if err != nil || t.brokers == "" {
		return api, err
	}
	// Why by the cluster's ID: the node in this folder refuses what is meant for another cluster.
	err = t.c.withCluster(ctx, func(ctx context.Context, a *admin.Client) error {
		m, err := a.Admin().BrokerMetadata(ctx)
		api.instance = cmp.Or(m.Cluster, "without an ID")
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether the console at %s belongs to the named brokers (--dir skips this check): %w", api.url, err)
	}
	return api, nil
}

// resolve completes the flags by the environment or the context. Their tokens are not sent to an address that a flag names, unless
// --context is given, too.
func (t *apiTarget) resolve() error {
	c := t.c
	if t.dir != "" || t.URL != "" && !c.given("context") {
		return nil
	}
	if address := os.Getenv(envConsole); address != "" && !c.given("context") && !c.given("bootstrap-server") && !c.given("command-config") {
		t.fill(apiPlace{URL: address, Authority: os.Getenv(envCA), TokenFile: os.Getenv(envToken)})
		return nil
	}
	named, err := c.target()
	t.fill(named.API)
	if t.URL == "" && t.Instance == "" && !t.manager && (len(named.Servers) > 0 || named.File != "") {
		t.brokers = named.from
	}
	return err
}

func (t *apiTarget) otherCluster(why error) error {
	return usageError{fmt.Errorf("this command needs a console, and only brokers are named, by %s: %w\n"+
		"Name it with --console and --token-file, which `belfry context add` can keep, or on the node's machine with --dir", t.brokers, why)}
}
