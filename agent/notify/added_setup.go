package notify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"

	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/broker/textfile"
	"github.com/belfry-mq/belfry/rules"
)

// addedBytes bounds the settings of an added receiver, as JSON.
const addedBytes = 16 << 10

// outletsOfAdded checks an added receiver and makes its outlets, as for the same receiver in the settings. No error has a secret.
func (e *Engine) outletsOfAdded(a receiver.Added, tmpl *template.Template) ([]*outlet, error) {
	if err := checkFields(a.Settings); err != nil {
		return nil, err
	}
	o, err := optionsOf(a.Settings)
	if err != nil {
		return nil, err
	}
	conf, err := fromSettings(o)
	if err != nil {
		return nil, err
	}
	ownDefaults(conf, e.opts)
	r, s := conf.Receivers[0], &setup{tmpl: tmpl}
	r.Name = a.Name
	outlets, err := s.outletsOf(r, o.SMS, e.opts, e.log)
	for _, one := range outlets {
		one.least = rules.Severity(a.MinSeverity)
	}
	return outlets, errors.Join(append(s.faults, err)...)
}

// checkFields refuses an unknown kind or severity, and fields that the kind does not have.
func checkFields(s receiver.Settings) error {
	own, known := map[string][]string{
		receiver.Webhook: {"url", "token"},
		receiver.Email:   {"to", "from", "smarthost", "tls", "username", "password"},
		receiver.SMS:     {"to", "gateway"},
	}[s.Kind]
	if !known {
		return fmt.Errorf("kind is %q: want %s, %s or %s", s.Kind, receiver.Webhook, receiver.Email, receiver.SMS)
	}
	if s.MinSeverity != "" && !slices.Contains(rules.Severities(), rules.Severity(s.MinSeverity)) {
		return fmt.Errorf("min_severity is %q: want one of %v", s.MinSeverity, rules.Severities())
	}
	var given map[string]any
	text, err := json.Marshal(s)
	if err = cmp.Or(err, json.Unmarshal(text, &given)); err != nil {
		panic(fmt.Sprintf("BUG: the settings of a receiver cannot be encoded: %v", err))
	}
	if len(text) > addedBytes {
		return fmt.Errorf("its settings have %d bytes, the limit is %d", len(text), addedBytes)
	}
	for name := range given {
		if !slices.Contains(own, name) && !slices.Contains([]string{"kind", "min_severity", "only_named"}, name) {
			return fmt.Errorf("%s is no field of the kind %s, which has %s", name, s.Kind, strings.Join(own, ", "))
		}
	}
	return nil
}

// optionsOf returns the settings of a node that has this receiver alone.
func optionsOf(s receiver.Settings) (o Options, err error) {
	switch s.Kind {
	case receiver.Webhook:
		// Why checked here: the errors of net/url and Alertmanager repeat the URL.
		if u, err := url.Parse(s.URL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Contains(s.URL, "{{") {
			return o, errors.New("url is missing or malformed: want http://HOST/PATH or https://HOST/PATH")
		}
		if strings.ContainsFunc(s.Token, unicode.IsControl) {
			return o, errors.New("token has a line break or another control character")
		}
		o.Webhook = Webhook{URL: Secret(s.URL), Token: Secret(s.Token)}
	case receiver.Email:
		if len(s.To) == 0 {
			return o, errors.New("to is empty: want at least one mail address")
		}
		if (s.Username == "") != (s.Password == "") {
			return o, errors.New("username and password go together; the password is kept only while smarthost, tls and username stay")
		}
		o.Email = Email{To: s.To, From: s.From, Smarthost: s.Smarthost, User: s.Username, Password: Secret(s.Password), TLS: s.TLS}
	case receiver.SMS:
		sms, err := readGateway(s.Gateway)
		if err != nil {
			return o, err
		}
		sms.Recipients = s.To
		if err := sms.check(); err != nil {
			return o, err
		}
		o.SMS = []SMS{sms}
	}
	return o, nil
}

// quotedValue is where the YAML reader repeats a value.
var quotedValue = regexp.MustCompile(" `[^`]*`")

// readGateway reads one block of an SMS file, without what the receiver says itself.
func readGateway(text string) (s SMS, err error) {
	if strings.TrimSpace(text) == "" {
		return s, errors.New("gateway is empty: want its settings in YAML, such as preset, vars and auth")
	}
	clean, err := textfile.YAML([]byte(text), "gateway")
	if err != nil {
		return s, err
	}
	d := yaml.NewDecoder(bytes.NewReader(clean))
	d.KnownFields(true)
	if err := d.Decode(&s); err != nil {
		return s, fmt.Errorf("gateway: %s", plainYAML(errors.New(quotedValue.ReplaceAllString(err.Error(), ""))))
	}
	switch {
	case s.Receiver != "" || s.Recipients != nil || s.MinSeverity != "":
		return s, errors.New("gateway has receiver, recipients or min_severity: these are the receiver's name, to and min_severity")
	case s.Auth.PasswordFile != "" || s.Auth.TokenFile != "": // a user of the API must not have a node's files sent anywhere
		return s, errors.New("gateway has password_file or token_file: give the password or token itself")
	}
	return s, nil
}
