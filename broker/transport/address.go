package transport

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/metadata"
)

// Protocol is a security protocol under Kafka's number.
type Protocol = int16

// Protocols.
const (
	Plaintext     Protocol = 0
	TLS           Protocol = 1 // Kafka calls it SSL
	SASLPlaintext Protocol = 2
	SASLTLS       Protocol = 3
)

// publicListener is the name of the listener for clients from outside of the network.
const publicListener = "PUBLIC"

// Address is one entry of listeners or advertised.listeners.
type Address struct {
	Name     string // of the listener, such as PLAINTEXT
	Host     string
	Port     int
	Protocol Protocol
	// ClientAuth says whether clients without SASL need a certificate: ssl.client.auth.
	ClientAuth string
}

// HostPort returns the address as net.Listen and net.Dial take it.
func (a Address) HostPort() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

// Encrypted reports whether the listener speaks TLS.
func (a Address) Encrypted() bool { return a.Protocol == TLS || a.Protocol == SASLTLS }

// SASL reports whether clients of the listener have to log in.
func (a Address) SASL() bool { return a.Protocol == SASLPlaintext || a.Protocol == SASLTLS }

// Public reports whether the listener is for clients from outside of the network.
func (a Address) Public() bool { return a.Name == publicListener }

// Listeners are the addresses of a broker.
type Listeners struct {
	Listen      []Address
	Advertised  []Address // what clients are told instead, by the listener's name
	InterBroker string    // the name of the listener that other brokers connect to
	// Secured is the name of the one that brokers with security=on connect to, while this one has security=prepare; else "".
	Secured string
}

// ReadListeners reads the settings listeners, advertised.listeners and inter.broker.listener.name.
//
// Errors: the setting, the entry, and what it should look like.
func ReadListeners(v *config.Values) (l Listeners, err error) {
	if l.Listen, err = parseAddresses("listeners", v.List("listeners")); err != nil {
		return l, err
	}
	for i := range l.Listen {
		if l.Listen[i].Protocol, err = v.Protocol(l.Listen[i].Name); err != nil {
			return l, fmt.Errorf("cannot use listeners: %w", err)
		}
		if l.Listen[i].Protocol == TLS { // the others keep their connections when the setting changes
			l.Listen[i].ClientAuth = v.Listener(l.Listen[i].Name).String("ssl.client.auth")
		}
	}
	if len(l.Listen) == 0 {
		return l, errors.New("cannot serve without a listener: listeners is empty")
	}
	if l.Advertised, err = parseAddresses("advertised.listeners", v.List("advertised.listeners")); err != nil {
		return l, err
	}
	for _, a := range l.Advertised {
		if _, ok := find(l.Listen, a.Name); !ok {
			return l, fmt.Errorf("cannot advertise listener %s: listeners does not have it", a.Name)
		}
	}
	l.InterBroker, l.Secured, err = forBrokers(v, l.Listen)
	return l, err
}

// parseAddresses reads NAME://HOST:PORT entries.
func parseAddresses(setting string, entries []string) ([]Address, error) {
	var out []Address
	for _, e := range entries {
		a, err := parseAddress(e)
		if _, twice := find(out, a.Name); err == nil && twice {
			err = fmt.Errorf("listener %s stands there twice", a.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot use %q in %s: %w; an entry looks like PLAINTEXT://127.0.0.1:9092", e, setting, err)
		}
		out = append(out, a)
	}
	return out, nil
}

func parseAddress(entry string) (a Address, err error) {
	name, rest, ok := strings.Cut(entry, "://")
	if !ok {
		return a, errors.New("there is no ://")
	}
	a.Name = strings.ToUpper(name)
	if a.Name == "" || strings.ContainsFunc(a.Name, func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' }) {
		return a, fmt.Errorf("%q is no listener's name; want letters, digits and _, such as PLAINTEXT, PUBLIC or INTERNAL", a.Name)
	}
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		return a, errors.New("the address is not HOST:PORT")
	}
	a.Host = host
	if a.Port, err = strconv.Atoi(port); err != nil || a.Port < 0 || a.Port > 65535 {
		return a, errors.New("the port is not a number from 0 to 65535")
	}
	return a, nil
}

func find(in []Address, name string) (Address, bool) {
	for _, a := range in {
		if a.Name == name {
			return a, true
		}
	}
	return Address{}, false
}

// forBrokers returns the names of the listeners that other brokers connect to; see Listeners. With security=on the first one with TLS is
// preferred, so that it does not matter whether others are left for clients that cannot log in yet.
func forBrokers(v *config.Values, listen []Address) (name, secured string, err error) {
	name = strings.ToUpper(v.String("inter.broker.listener.name"))
	if v.Certified() {
		at := slices.IndexFunc(listen, func(a Address) bool { return a.Encrypted() && !a.Public() })
		switch {
		case at >= 0 && v.Secured():
			name = cmp.Or(name, listen[at].Name)
		case at >= 0:
			secured = listen[at].Name
		case !v.Secured():
			return "", "", errors.New("cannot prepare security: brokers with security=on could not connect to this one: add a listener with TLS to listeners, such as SASL_SSL://127.0.0.1:9093")
		}
	}
	name, err = interBroker(name, listen)
	return name, secured, err
}

// interBroker returns the listener that other brokers connect to: the one that is named,
// else the only one, else the first that is not the public one.
//
// Errors: there is none of that name.
func interBroker(name string, listen []Address) (string, error) {
	if name == "" {
		for _, a := range listen {
			if !a.Public() {
				return a.Name, nil
			}
		}
		return listen[0].Name, nil
	}
	if _, ok := find(listen, name); ok {
		return name, nil
	}
	var names []string
	for _, a := range listen {
		names = append(names, a.Name)
	}
	return "", fmt.Errorf("cannot use %q as inter.broker.listener.name: listeners has only %s", name, strings.Join(names, ", "))
}

// Unprotected returns the listeners beyond this machine at which clients neither log in nor need a certificate.
func (l Listeners) Unprotected() (names []string) {
	for _, a := range l.Listen {
		ip := net.ParseIP(a.Host)
		if a.Host != "localhost" && (ip == nil || !ip.IsLoopback()) && !a.SASL() && (a.Protocol != TLS || a.ClientAuth != "required") {
			names = append(names, a.Name)
		}
	}
	return names
}

// OfNodes reports whether a listener is the one at which the nodes of a secured cluster reach each other, with the cluster's certificates.
func (l Listeners) OfNodes(name string) bool { return name == cmp.Or(l.Secured, l.InterBroker) }

// Reach returns where this node connects to another broker, HOST:PORT.
//
// Errors: that has no such listener.
func (l Listeners) Reach(b *metadata.Broker) (string, error) {
	name := l.InterBroker
	if l.Secured != "" && slices.Contains(b.Settings, metadata.Setting{Name: "security", Value: "on"}) {
		name = l.Secured
	}
	if at := b.Address(name); at != "" {
		return at, nil
	}
	return "", fmt.Errorf("it has no listener %s: brokers connect to the one that is called as their own", name)
}

// Encrypted reports whether any listener speaks TLS.
func (l Listeners) Encrypted() bool { return slices.ContainsFunc(l.Listen, Address.Encrypted) }

// ForBrokers reports whether other brokers may come by a listener: by the inter-broker listener, and by every other one but the
// public one. Why not by the first alone: nodes whose files name their listeners in another order choose another one.
func (l Listeners) ForBrokers(name string) bool {
	return name == l.InterBroker || name != publicListener
}

// Endpoints returns what clients are told: advertised.listeners where it has the
// listener, else the address that is listened on. A port of 0 stands for the one
// that the system gave; a host that means "all" becomes this machine's name.
func (l Listeners) Endpoints(open []Open) ([]metadata.Endpoint, error) {
	var out []metadata.Endpoint
	for _, o := range open {
		a := o.Address
		if told, ok := find(l.Advertised, a.Name); ok {
			a.Host, a.Port = told.Host, told.Port
		}
		if a.Port == 0 {
			a.Port = o.Net.Addr().(*net.TCPAddr).Port
		}
		if isEverywhere(a.Host) {
			name, err := os.Hostname()
			if err != nil {
				return nil, fmt.Errorf("cannot tell clients where listener %s is: set advertised.listeners: %w", a.Name, err)
			}
			a.Host = name
		}
		out = append(out, metadata.Endpoint{Listener: a.Name, Host: a.Host, Port: int32(a.Port), Security: a.Protocol})
	}
	return out, nil
}

// isEverywhere reports whether a host stands for all addresses of this machine.
func isEverywhere(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}
