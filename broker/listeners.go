package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/metadata"
	"github.com/belfry-mq/belfry/broker/transport"
	"github.com/belfry-mq/belfry/broker/wire"
)

// The settings listeners, advertised.listeners, listener.security.protocol.map and ssl.client.auth can be set for a node while it runs.
// The cluster's metadata keep them, so a start opens the listeners of the file first, and those that were set when it knows the metadata.

// listenersSet returns the listeners as they are set in an image.
func (b *Broker) listenersSet(img *metadata.Image) (transport.Listeners, error) {
	all, own := b.settings.of(img)
	return b.readListeners(config.NodeValues(b.values, all, own))
}

// readListeners returns the listeners of settings, if this node can have them without a restart.
//
// Errors: the setting is wrong, or has another listener for brokers.
func (b *Broker) readListeners(v *config.Values) (transport.Listeners, error) {
	l, err := transport.ReadListeners(v)
	if err != nil {
		return l, err
	}
	for _, a := range b.listeners.Listen {
		ofBrokers := a.Name == b.listeners.InterBroker || a.Name == b.listeners.Secured
		if ofBrokers && (!slices.Contains(l.Listen, a) || l.InterBroker != b.listeners.InterBroker || l.Secured != b.listeners.Secured) {
			return l, fmt.Errorf("cannot change listener %s of node %d while it runs, as other brokers connect to it: keep %s in listeners, or change the configuration file and restart the node",
				a.Name, b.node, entry(a))
		}
	}
	for _, a := range l.Listen {
		if a.Encrypted() && b.certificates.at(a.Name).Source == nil {
			return l, fmt.Errorf("cannot open listener %s: it speaks TLS, and this node began without a certificate: set ssl.keystore.location in its configuration file and restart it with the listener there", a.Name)
		}
	}
	return l, nil
}

func entry(a transport.Address) string { return a.Name + "://" + a.HostPort() }

// checkListeners returns why this node could not listen as settings say.
func (b *Broker) checkListeners(v *config.Values) error {
	l, err := b.readListeners(v)
	if err != nil {
		return err
	}
	var open []transport.Open
	if r := b.running(); r != nil {
		open = r.listeners
	}
	for _, a := range l.Listen {
		// Why: the port of a listener that is replaced is taken by this node itself.
		if slices.ContainsFunc(open, func(o transport.Open) bool { return portOf(o) == a.Port }) {
			continue
		}
		tried, err := transport.Listeners{Listen: []transport.Address{a}}.Open(b.certificatesOf, b.certificates.nodes)
		if err != nil {
			return err
		}
		transport.Close(tried)
	}
	return nil
}

func portOf(o transport.Open) int {
	if tcp, ok := o.Net.Addr().(*net.TCPAddr); ok {
		return tcp.Port
	}
	return o.Port
}

// listenAsSet opens and closes listeners so that they are those of the newest metadata, and returns what the cluster is to be told.
// Those that cannot be opened are left out, and tried again by followListeners.
//
// Errors: no host can be told to clients.
func (b *Broker) listenAsSet(c *components) ([]metadata.Endpoint, error) {
	l, err := b.listenersSet(c.quorum.Image())
	if err == nil {
		err = b.relisten(c, l)
	}
	if err != nil {
		b.log.Error("cannot listen as set at run time, it is tried again", "every", retryEvery, "err", err)
	}
	all, err := b.endpoints(c, l)
	if err == nil {
		b.logEndpoints(all)
	}
	return all, err
}

// endpoints returns what the cluster is told: where clients, and other services of the nodes, find this one.
func (b *Broker) endpoints(c *components, l transport.Listeners) ([]metadata.Endpoint, error) {
	if len(l.Listen) == 0 {
		l = b.listeners
	}
	all, err := l.Endpoints(c.listeners)
	return append(all, b.services...), err
}

func (b *Broker) logEndpoints(all []metadata.Endpoint) {
	for _, e := range all[:len(all)-len(b.services)] {
		b.log.Info("clients are told to connect to", "listener", e.Listener, "host", e.Host, "port", e.Port)
	}
}

// relisten closes the listeners that are not wanted any more and opens those that are missing.
//
// Errors: those that cannot be opened; the others are.
func (b *Broker) relisten(c *components, wanted transport.Listeners) error {
	isOpen := func(a transport.Address) bool {
		return slices.ContainsFunc(c.listeners, func(o transport.Open) bool { return o.Address == a })
	}
	var now []transport.Open
	for _, o := range c.listeners {
		if slices.Contains(wanted.Listen, o.Address) {
			now = append(now, o)
			continue
		}
		// Why closed before others are opened: a new address may have the same port.
		b.log.Info("listener closed", "listener", entry(o.Address))
		if c.server != nil {
			c.server.Remove(o.Net)
		}
		transport.Close([]transport.Open{o})
	}
	var errs []error
	for _, a := range wanted.Listen {
		if isOpen(a) {
			continue
		}
		opened, err := transport.Listeners{Listen: []transport.Address{a}}.Open(b.certificatesOf, b.certificates.nodes)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		b.log.Info("listener opened", "listener", entry(a))
		now = append(now, opened...)
		if c.server != nil {
			c.server.Add(b.served(opened[0]))
		}
	}
	c.listeners = now
	b.show(c)
	return errors.Join(errs...)
}

// served returns a listener as the server takes it.
func (b *Broker) served(l transport.Open) wire.Listener {
	return wire.Listener{Name: l.Name, Public: l.Public(), Brokers: b.listeners.ForBrokers(l.Name), SASL: l.SASL(), Net: l.Net}
}

// followListeners listens as the settings say, whenever they change, and tells the cluster, until ctx ends.
func (b *Broker) followListeners(ctx context.Context, c *components) error {
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	applied, logged := "", ""
	var failed error
	for {
		changed := c.images.Changed()
		img := c.images.Image()
		if now := b.listenerSettings(img); now != applied || failed != nil {
			applied = now
			if failed = b.changeListeners(ctx, c, img); failed != nil && ctx.Err() == nil && failed.Error() != logged {
				logged = failed.Error()
				b.log.Error("cannot listen as set at run time, it is tried again", "every", retryEvery, "err", failed)
			}
		}
		again := retry.C
		if failed == nil {
			again, logged = nil, ""
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			if failed != nil { // the metadata of a busy cluster change all the time
				select {
				case <-ctx.Done():
					return nil
				case <-again:
				}
			}
		case <-again:
		}
	}
}

// listenerSettings returns what is set about the listeners in an image, as one text; "" if nothing is.
func (b *Broker) listenerSettings(img *metadata.Image) (text string) {
	own := img.Config(metadata.Resource{Kind: metadata.BrokerResource, Name: strconv.Itoa(int(b.node))})
	for _, name := range []string{"listeners", "advertised.listeners", "listener.security.protocol.map", "ssl.client.auth"} {
		if value, set := own[name]; set {
			text += name + "=" + value + "\n"
		}
	}
	return text
}

func (b *Broker) changeListeners(ctx context.Context, c *components, img *metadata.Image) error {
	l, err := b.listenersSet(img)
	if err != nil {
		return err
	}
	failed := b.relisten(c, l)
	endpoints, err := b.endpoints(c, l)
	if known := img.Broker(b.node); err == nil && known != nil && !slices.Equal(known.Endpoints, endpoints) {
		b.logEndpoints(endpoints)
		err = c.session.Relocate(ctx, endpoints)
	}
	return errors.Join(failed, err)
}

// Unprotected returns the listeners beyond this machine at which clients neither log in nor need a certificate.
func (b *Broker) Unprotected() []string {
	return transport.Listeners{Listen: b.openListeners()}.Unprotected()
}

// openListeners returns the listeners as they are now; before the node runs, those of its file.
func (b *Broker) openListeners() []transport.Address {
	r := b.running()
	if r == nil {
		return b.listeners.Listen
	}
	var all []transport.Address
	for _, o := range r.listeners {
		all = append(all, o.Address)
	}
	return all
}
