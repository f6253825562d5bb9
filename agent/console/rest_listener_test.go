package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/belfry-mq/belfry/broker/brokertest/port"
)

// TestListenersOfABroker: a listener for other networks comes and goes while the broker runs, with the address that clients are told.
func TestListenersOfABroker(t *testing.T) {
	a := startAPI(t, nil)
	const path = "brokers/0/listeners"
	var was, now listenerList
	a.get(path, &was)
	if len(was.Listeners) != 1 || was.Listeners[0].Protocol != "PLAINTEXT" || was.Listeners[0].Advertised != "" {
		t.Fatalf("at first: %+v", was)
	}
	own, public := a.broker.Addr(), port.Addr(t)
	body := func(more string) string {
		return fmt.Sprintf(`{"listeners": [{"name": "PLAINTEXT", "protocol": "PLAINTEXT", "address": %q}%s]}`, own, more)
	}
	a.do(http.MethodPut, path, body(fmt.Sprintf(`, {"name": "public", "protocol": "PLAINTEXT", "address": %q, "advertised_address": "kafka.example:9094"}`, public)), http.StatusNoContent, nil)
	a.get(path, &now)
	if len(now.Listeners) != 2 || now.Listeners[1] != (brokerListener{"PUBLIC", "PLAINTEXT", public, "kafka.example:9094"}) {
		t.Errorf("with one more: %+v", now)
	}
	for more, want := range map[string]string{
		`, {"name": "A,B", "protocol": "SSL", "address": "a:1"}`: "letters, digits", `, {"name": "X", "protocol": "TLS", "address": "a:1"}`: "SASL_SSL",
		`, {"name": "X", "protocol": "PLAINTEXT", "address": "a:1,SSL://b:2"}`: "HOST:PORT",
	} {
		if status, b := a.ask(http.MethodPut, path, body(more)); status != http.StatusBadRequest || !strings.Contains(string(b), want) {
			t.Errorf("%s: %d %s", more, status, b)
		}
	}
	a.do(http.MethodPut, path, body(""), http.StatusNoContent, nil)
	now = listenerList{}
	if a.get(path, &now); len(now.Listeners) != 1 {
		t.Errorf("at the end: %+v", now)
	}
	if status, b := a.ask(http.MethodPut, path, `{"listeners": []}`); status != http.StatusBadRequest {
		t.Errorf("none at all: %d %s", status, b)
	}
}

func TestListenerWithoutAMappedProtocolHasTheDefault(t *testing.T) {
	a := startAPI(t, map[string]string{"listeners": "PLAINTEXT://" + port.Addr(t) + ",PUBLIC://" + port.Addr(t)})
	var got listenerList
	if a.get("brokers/0/listeners", &got); len(got.Listeners) != 2 || got.Listeners[1].Protocol != "PLAINTEXT" {
		t.Errorf("the listeners are %+v", got)
	}
}
