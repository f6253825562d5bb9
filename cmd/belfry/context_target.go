package main

import (
	"fmt"
	"os"

	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/connect"
)

// Variables of the environment that stand for flags which are not given.
const (
	envServers = "BELFRY_BOOTSTRAP_SERVER"
	envFile    = "BELFRY_COMMAND_CONFIG"
)

// defaultServer is asked where nothing names a broker.
const defaultServer = "127.0.0.1:9092"

// target is the cluster that a command is for.
type target struct {
	place
	from    string // what names it, for people
	context string // its name, if it has one
}

// given reports whether a flag that all commands have stands on the command line.
func (c *client) given(flag string) bool { return c.flags != nil && c.flags.Changed(flag) }

// target returns the cluster that flags name, else the environment, else the chosen context.
//
// Non-obvious: a context that was not asked for by name is never mixed with flags or the environment. The password of one cluster
// would go to another one.
func (c *client) target() (target, error) {
	t := target{from: "flags"}
	if c.given("bootstrap-server") || os.Getenv(envServers) != "" || c.flags == nil {
		t.Servers = c.bootstrap
	}
	t.File = c.commandConfig
	switch {
	case c.given("context"):
		return c.named()
	case c.given("bootstrap-server"), c.given("command-config"), c.flags == nil:
		return t, nil
	case len(t.Servers) > 0 || t.File != "":
		t.from = "the environment"
		return t, nil
	}
	if _, err := os.UserConfigDir(); err != nil { // as in a service without a home folder
		return target{from: "the default"}, nil
	}
	all, err := loadContexts()
	if err != nil {
		return t, err
	}
	if all.Current == "" {
		return target{from: "the default"}, nil
	}
	p, err := all.find(all.Current)
	return target{p, "the chosen context", all.Current}, err
}

// named returns the cluster of --context. Other flags go before what the context says.
func (c *client) named() (target, error) {
	t := target{from: "--context", context: c.context}
	all, err := loadContexts()
	if err != nil {
		return t, err
	}
	if t.place, err = all.find(c.context); err != nil {
		return t, err
	}
	if c.given("bootstrap-server") {
		t.Servers = c.bootstrap
	}
	if c.given("command-config") {
		t.File = c.commandConfig
	}
	return t, nil
}

// load reads a client's properties; without a file nothing is set. What may surprise is told, a line each.
func (c *client) load(file string) (cluster.Options, error) {
	if file == "" {
		return cluster.Options{}, nil
	}
	o, notes, err := connect.Load(file)
	if err != nil {
		return o, usageError{err}
	}
	for _, note := range notes {
		fmt.Fprintln(c.errOut(), "belfry: warning:", printable(note))
	}
	return o, nil
}

// options returns how to connect to a target.
func (c *client) options(t target) (cluster.Options, error) {
	o, err := c.load(t.File)
	if err != nil {
		return o, err
	}
	if len(t.Servers) > 0 {
		o.Seeds = t.Servers
	}
	if len(o.Seeds) == 0 && t.API.URL == "" { // the brokers of a console elsewhere are not on this machine
		o.Seeds = []string{defaultServer}
	}
	if o.ClientID == "" {
		o.ClientID = "belfry-cli"
	}
	return o, nil
}

// reach returns how to connect to the cluster that the command is for. From then on c.bootstrap has its addresses.
func (c *client) reach() (cluster.Options, error) {
	if c.reached != nil {
		return *c.reached, nil
	}
	t, err := c.target()
	if err != nil {
		return cluster.Options{}, err
	}
	o, err := c.options(t)
	if err != nil {
		return o, err
	}
	if len(o.Seeds) == 0 {
		return o, usageError{fmt.Errorf("this command needs brokers, and context %s names only a console: give --bootstrap-server", t.context)}
	}
	c.bootstrap, c.reached = o.Seeds, &o
	return o, nil
}
