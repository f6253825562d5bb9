package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/belfry-mq/belfry/broker/textfile"
)

// Values are settings as texts over the table's defaults; immutable.
type Values struct {
	set   map[string]string
	scope Scope // where names are looked up
	notes []string
}

// Notes name what is in order in the file and may surprise: settings that are ignored or have another name, each by line.
func (v *Values) Notes() []string { return v.notes }

// Defaults gives Values in which nothing is set.
func Defaults() *Values { return &Values{scope: Node | Agent} }

// Load reads a YAML file, or a server.properties of Apache Kafka. In YAML nested maps and dotted names mean the same; lists become
// comma-separated texts.
//
// Errors: all that is wrong with the file, a line each: file:line, key, value, limit.
func Load(path string) (*Values, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read configuration: %w", err)
	}
	defer f.Close()
	v, err := Read(f, path)
	if err != nil {
		return nil, err
	}
	v.notes = append(v.notes, v.strangeListeners(path)...)
	return v.located(path)
}

// Read is Load for text from anywhere; name stands in the errors.
func Read(r io.Reader, name string) (*Values, error) {
	data, err := textfile.ReadAll(r, name)
	if err != nil {
		return nil, fmt.Errorf("cannot read configuration: %w", err)
	}
	text, err := textfile.Decode(data, name)
	if err != nil && isProperties(data, name) {
		v, err := readProperties(textfile.Latin1(data), name)
		if err == nil {
			v.notes = append(v.notes, name+": the file is not UTF-8 and was read as ISO-8859-1, as Java does")
		}
		return v, err
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read configuration: %w", err)
	case isProperties(text, name):
		return readProperties(text, name)
	}
	return parse(text, name)
}

func parse(text []byte, name string) (*Values, error) {
	var doc yaml.Node
	text, err := textfile.YAML(text, name)
	if err != nil {
		return nil, fmt.Errorf("cannot read configuration: %w", err)
	}
	err = yaml.NewDecoder(bytes.NewReader(text)).Decode(&doc)
	if errors.Is(err, io.EOF) {
		return Defaults(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read configuration: %w", textfile.Syntax(text, name, err))
	}
	rd := reader{name: name, set: map[string]string{}, line: map[string]int{}}
	if len(doc.Content) > 0 {
		rd.walk("", doc.Content[0])
	}
	return rd.values()
}

// values returns what was read, and all faults.
func (r *reader) values() (*Values, error) {
	v := &Values{set: r.set, scope: Node | Agent, notes: r.notes}
	r.plan(v)
	if len(r.errs) == 0 {
		r.errs = v.together(r.name)
	}
	return v, errors.Join(r.errs...)
}

// maxDepth bounds nesting; the deepest name of the table has seven parts.
const maxDepth = 16

type reader struct {
	name string
	set  map[string]string
	line map[string]int
	errs []error

	notes []string
}

// mostFaults is how many faults of a file are told: more help no reader, and a file that is no configuration has millions.
const mostFaults = 50

func (r *reader) fail(n *yaml.Node, format string, args ...any) {
	switch {
	case len(r.errs) > mostFaults:
		return
	case len(r.errs) == mostFaults:
		r.errs = append(r.errs, fmt.Errorf("%s:%d: there are more faults from here on; these are the first %d", r.name, n.Line, mostFaults))
		return
	}
	r.errs = append(r.errs, fmt.Errorf("%s:%d: %w", r.name, n.Line, fmt.Errorf(format, args...)))
}

func (r *reader) walk(prefix string, n *yaml.Node) {
	if len(r.errs) > mostFaults {
		return
	}
	if strings.Count(prefix, ".") > maxDepth {
		r.fail(n, "maps are nested more than %d deep", maxDepth)
		return
	}
	switch n.Kind {
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			key := n.Content[i]
			name := strings.TrimPrefix(prefix+"."+key.Value, ".")
			r.walk(name, n.Content[i+1])
		}
	case yaml.SequenceNode:
		var parts []string
		for _, c := range n.Content {
			if c.Kind != yaml.ScalarNode {
				r.fail(c, "%s: a list holds plain values only", prefix)
				return
			}
			parts = append(parts, c.Value)
		}
		r.put(prefix, strings.Join(parts, ","), n)
	case yaml.ScalarNode:
		if n.Tag == "!!null" {
			if prefix != "" {
				r.fail(n, "%s has no value: give one or remove the line", prefix)
			}
			return
		}
		r.put(prefix, n.Value, n)
	default:
		r.fail(n, "%s: aliases are not read; write the value out", prefix)
	}
}

func (r *reader) put(name, text string, n *yaml.Node) {
	if name == "" { // the whole file is one text or a list: most likely Kafka's server.properties
		r.fail(n, "there are no settings: want lines such as node.id: 1, with a colon and a blank, not with =")
		return
	}
	s, ok := Lookup(Node|Agent, name)
	if !ok {
		r.fail(n, "%w", Unknown(name))
		return
	}
	if first, dup := r.line[name]; dup {
		r.fail(n, "%s is set a second time; the first is at line %d", name, first)
		return
	}
	clean, err := s.read(text)
	if err != nil {
		r.fail(n, "%w", err)
		return
	}
	r.set[name], r.line[name] = clean, n.Line
}

// plan holds the settings to the ranges of the instance's flavor.
func (r *reader) plan(v *Values) {
	for _, name := range slices.Sorted(maps.Keys(r.set)) {
		if err := v.row(name).In(v.Flavor()).Check(r.set[name]); err != nil {
			at := r.name
			if line := r.line[name]; line > 0 {
				at = fmt.Sprintf("%s:%d", r.name, line)
			}
			r.errs = append(r.errs, fmt.Errorf("%s: %w with instance.flavor %s", at, err, v.Flavor()))
		}
	}
}

// CheckSessionLimits returns an error if the limits leave members of groups no session time-out.
func (v *Values) CheckSessionLimits() error {
	if lo, hi := v.Int("group.min.session.timeout.ms"), v.Int("group.max.session.timeout.ms"); lo > hi {
		return fmt.Errorf("group.min.session.timeout.ms (%d) is above group.max.session.timeout.ms (%d)", lo, hi)
	}
	return nil
}

// together checks what one row cannot know.
func (v *Values) together(name string) []error {
	var errs []error
	if err := v.CheckSessionLimits(); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", name, err))
	}
	errs = append(errs, v.consumerLimits(name)...)
	if s, h := v.Int("broker.session.timeout.ms"), v.Int("broker.heartbeat.interval.ms"); s < 2*h {
		errs = append(errs, fmt.Errorf("%s: broker.session.timeout.ms (%d) is not at least twice broker.heartbeat.interval.ms (%d): one lost heartbeat would take a broker out of service", name, s, h))
	}
	errs = append(errs, v.receivers(name)...)
	errs = append(errs, v.meeting(name)...)
	errs = append(errs, v.collisions(name)...)
	errs = append(errs, v.identityProvider(name)...)
	errs = append(errs, v.signIn(name)...)
	if len(v.List("log.dirs")) == 0 {
		errs = append(errs, fmt.Errorf("%s: log.dirs names no directory", name))
	}
	return errs
}

// receivers checks where alarms are told. Why no URL is shown: it may hold a token.
func (v *Values) receivers(name string) (errs []error) {
	for _, setting := range []string{"notify.webhook.url", "notify.watchdog.url"} {
		text := v.String(setting)
		u, err := url.Parse(text)
		if text != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
			errs = append(errs, fmt.Errorf("%s: %s is not a URL of http or https: want one such as https://alarms.example/hook", name, setting))
		}
	}
	if len(v.List("notify.email.to")) == 0 {
		return errs
	}
	if v.String("notify.email.smarthost") == "" {
		errs = append(errs, fmt.Errorf("%s: notify.email.to is set without notify.email.smarthost: name the mail server as HOST:PORT", name))
	}
	return errs
}

// meeting checks where the agents of a cluster's nodes talk to each other.
func (v *Values) meeting(name string) []error {
	at := v.String("agent.cluster.listen")
	if at == "" {
		return nil
	}
	host, _, err := net.SplitHostPort(at)
	if err != nil || host == "" {
		return []error{fmt.Errorf("%s: agent.cluster.listen is %q: want HOST:PORT, with this node's own address", name, at)}
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) && v.String("agent.cluster.secret") == "" && !v.Secured() {
		return []error{fmt.Errorf("%s: agent.cluster.listen is %q without agent.cluster.secret: set it to the same on all nodes, or security=on, as whoever reaches the port could silence alarms", name, at)}
	}
	return nil
}

// consumerLimits checks that the times of groups of the consumer protocol fit together.
func (v *Values) consumerLimits(name string) (errs []error) {
	for _, what := range []string{"session.timeout.ms", "heartbeat.interval.ms"} {
		lo, at, hi := v.Int("group.consumer.min."+what), v.Int("group.consumer."+what), v.Int("group.consumer.max."+what)
		if at < lo || at > hi {
			errs = append(errs, fmt.Errorf("%s: group.consumer.%s (%d) is not between group.consumer.min.%s (%d) and group.consumer.max.%s (%d)", name, what, at, what, lo, what, hi))
		}
	}
	if s, h := v.Int("group.consumer.session.timeout.ms"), v.Int("group.consumer.heartbeat.interval.ms"); s <= h {
		errs = append(errs, fmt.Errorf("%s: group.consumer.session.timeout.ms (%d) is not above group.consumer.heartbeat.interval.ms (%d)", name, s, h))
	}
	return errs
}

const flavorSetting = "instance.flavor"

// Flavor gives the name of the instance's size class.
func (v *Values) Flavor() string {
	if text, ok := v.set[flavorSetting]; ok {
		return text
	}
	return Custom
}

// Set gives the text that was given for a name; false where the default holds.
func (v *Values) Set(name string) (string, bool) {
	if v == nil {
		return "", false
	}
	text, ok := v.set[name]
	return text, ok
}

// String gives the effective text. Numbers and lists have methods of their own below.
func (v *Values) String(name string) string {
	if text, ok := v.set[name]; ok {
		return text
	}
	return v.standard(v.row(name))
}

// standard gives a setting's default, which may depend on the release of Kafka that the instance stands for.
func (v *Values) standard(s Setting) string {
	if v != nil && s.Early != "" && v.Release() != Newest {
		return s.Early
	}
	return s.Default
}

// Newest is the version of an instance that follows the newest release of Kafka.
const Newest = "newest"

// Release gives the release of Kafka that the instance stands for.
func (v *Values) Release() string {
	if text, ok := v.set["version"]; ok {
		return text
	}
	return Newest
}

func (v *Values) row(name string) Setting {
	s, ok := Lookup(v.scope, name)
	if !ok {
		panic("BUG: no setting " + name)
	}
	return s
}

// Has tells whether there is a text at all: set, or a default that is not empty.
func (v *Values) Has(name string) bool { return v.String(name) != "" }

// Int gives a whole number or a size in bytes; 0 where there is no text.
func (v *Values) Int(name string) int64 {
	text := v.String(name)
	if text == "" {
		return 0
	}
	if v.row(name).Kind == Size {
		n, err := parseSize(text)
		checked(name, err)
		return n
	}
	n, err := strconv.ParseInt(text, 10, 64)
	checked(name, err)
	return n
}

// Float gives a number.
func (v *Values) Float(name string) float64 {
	f, err := strconv.ParseFloat(v.String(name), 64)
	checked(name, err)
	return f
}

// Bool gives a switch.
func (v *Values) Bool(name string) bool { return v.String(name) == "true" }

// List gives the parts of a comma-separated text, without empty ones.
func (v *Values) List(name string) []string { return split(v.String(name)) }

// Duration gives a number by its row's unit, or a duration text. Numbers that do not fit
// (Kafka uses the largest long for "for ever") become the longest duration; negative ones stay negative.
func (v *Values) Duration(name string) time.Duration {
	s := v.row(name)
	if s.Kind == Duration {
		d, err := time.ParseDuration(v.String(name))
		checked(name, err)
		return d
	}
	unit := s.tick()
	if unit == 0 {
		panic("BUG: " + name + " is not a time")
	}
	n := v.Int(name)
	if n > int64(maxDuration/unit) {
		return maxDuration
	}
	return time.Duration(n) * unit
}

const maxDuration = time.Duration(unlimited)

func checked(name string, err error) {
	if err != nil {
		panic(fmt.Sprintf("BUG: %s passed its check: %v", name, err))
	}
}
