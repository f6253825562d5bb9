package broker

import (
	"slices"
	"testing"

	"github.com/belfry-mq/belfry/broker/transport"
)

// Why without sockets: tests listen on loopback only.
func TestUnprotectedListenersAreThoseThatAreOpenNow(t *testing.T) {
	b := &Broker{listeners: transport.Listeners{Listen: []transport.Address{{Name: "CLOSED", Host: "192.0.2.1"}}}}
	b.show(&components{listeners: []transport.Open{
		{Address: transport.Address{Name: "PUBLIC", Host: "192.0.2.1"}},
		{Address: transport.Address{Name: "SSL", Host: "192.0.2.1", Protocol: transport.TLS, ClientAuth: "required"}},
	}})
	if got := b.Unprotected(); !slices.Equal(got, []string{"PUBLIC"}) {
		t.Errorf("unprotected are %q, want PUBLIC", got)
	}
}
