package console

import (
	"cmp"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/belfry-mq/belfry/agent/admin"
)

func (s *Server) listenerRoutes() []route {
	const listeners = "/v2/{project_id}/instances/{instance_id}/brokers/{broker_id}/listeners"
	return []route{
		read(listeners, "dms:instance:get", "List the listeners of a broker", s.listeners),
		change(http.MethodPut, listeners, "dms:instance:modify", "modifyKafkaListeners", "Replace the listeners of a broker, while it runs", s.changeListeners),
	}
}

// The settings of a broker that make its listeners. Source: Kafka, SocketServerConfigs.
const (
	listenerSetting   = "listeners"
	advertisedSetting = "advertised.listeners"
	protocolSetting   = "listener.security.protocol.map"
	clientAuthSetting = "ssl.client.auth"
)

var securityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// brokerListener is an address where a broker listens.
type brokerListener struct {
	Name       string `json:"name" doc:"letters, digits and _; one that begins with PUBLIC is for clients outside of the own network"`
	Protocol   string `json:"protocol" doc:"PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"`
	Address    string `json:"address" doc:"HOST:PORT"`
	Advertised string `json:"advertised_address,omitempty" doc:"HOST:PORT that clients are told, where it is another one"`
}

type listenerList struct {
	Listeners  []brokerListener `json:"listeners"`
	ClientAuth string           `json:"client_auth,omitempty" doc:"mutual TLS at listeners with SSL: none, requested or required; missing: it stays"`
}

type brokerIn struct {
	Broker int32 `path:"broker_id"`
}

// pairs reads a list of NAME<separator>VALUE.
func pairs(text, separator string) (names []string, values map[string]string) {
	values = map[string]string{}
	for part := range strings.SplitSeq(text, ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(part), separator); ok {
			names = append(names, strings.ToUpper(name))
			values[strings.ToUpper(name)] = value
		}
	}
	return names, values
}

func (s *Server) listeners(c *call, in *brokerIn) (*listenerList, error) {
	all, err := s.admin.Settings(c, in.Broker)
	if err != nil {
		return nil, err
	}
	text := map[string]string{}
	for _, one := range all {
		text[one.Name] = one.Value
	}
	names, addresses := pairs(text[listenerSetting], "://")
	_, advertised := pairs(text[advertisedSetting], "://")
	_, protocols := pairs(text[protocolSetting], ":")
	list := &listenerList{Listeners: []brokerListener{}, ClientAuth: text[clientAuthSetting]}
	unmapped := "PLAINTEXT" // see the help of listener.security.protocol.map
	if text["security"] == "on" {
		unmapped = "SASL_SSL"
	}
	for _, name := range names {
		l := brokerListener{Name: name, Protocol: strings.ToUpper(cmp.Or(protocols[name], name)), Address: addresses[name]}
		if !slices.Contains(securityProtocols, l.Protocol) {
			l.Protocol = unmapped
		}
		if advertised[name] != l.Address {
			l.Advertised = advertised[name]
		}
		list.Listeners = append(list.Listeners, l)
	}
	return list, nil
}

type listenersRequest struct {
	brokerIn
	Body listenerList
}

// check refuses what would be another setting when it is written down.
func (l brokerListener) check() error {
	if l.Name == "" || strings.Trim(strings.ToUpper(l.Name), "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != "" {
		return problemOf(badValue, "the name of a listener is %q: want letters, digits and _", l.Name)
	}
	if err := oneOf("protocol", l.Protocol, securityProtocols...); err != nil {
		return err
	}
	for _, address := range []string{l.Address, cmp.Or(l.Advertised, l.Address)} {
		if _, port, err := net.SplitHostPort(address); err != nil || port == "" || strings.ContainsAny(address, ", /") {
			return problemOf(badValue, "the address of %s is %q: want HOST:PORT", l.Name, address)
		}
	}
	return nil
}

func (s *Server) changeListeners(c *call, in *listenersRequest) (none, error) {
	if len(in.Body.Listeners) == 0 {
		return none{}, problemOf(badValue, "listeners is empty: clients could not connect any more")
	}
	var addresses, advertised, protocols []string
	for _, l := range in.Body.Listeners {
		if err := l.check(); err != nil {
			return none{}, err
		}
		name := strings.ToUpper(l.Name)
		addresses = append(addresses, name+"://"+l.Address)
		if l.Advertised != "" {
			advertised = append(advertised, name+"://"+l.Advertised)
		}
		if name != l.Protocol {
			protocols = append(protocols, name+":"+l.Protocol)
		}
	}
	change := admin.SettingsChange{Node: &in.Broker, Set: map[string]*string{}}
	for name, all := range map[string][]string{listenerSetting: addresses, advertisedSetting: advertised, protocolSetting: protocols} {
		if len(all) == 0 {
			change.Unset = append(change.Unset, name)
			continue
		}
		text := strings.Join(all, ",")
		change.Set[name] = &text
	}
	if in.Body.ClientAuth != "" {
		change.Set[clientAuthSetting] = &in.Body.ClientAuth
	}
	return none{}, s.admin.ChangeSettings(c, change)
}
