package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-mq/belfry/agent/metric"
	"github.com/belfry-mq/belfry/broker/config"
)

// manualPages gives the pages of the manual without their fenced blocks, by path.
func manualPages(t *testing.T) map[string]string {
	t.Helper()
	paths, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(paths) < 2 {
		t.Fatalf("pages: %q, %v", paths, err)
	}
	pages := map[string]string{}
	for _, path := range append(paths, "../../README.md") {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		pages[path] = regexp.MustCompile("(?ms)^```.*?^```$").ReplaceAllString(string(text), "")
	}
	return pages
}

// TestLinksOfTheManual follows each link to a file of the tree, and to a heading in it.
func TestLinksOfTheManual(t *testing.T) {
	links := regexp.MustCompile(`\]\(([^)#]*)(#[^)]*)?\)`)
	for path, text := range manualPages(t) {
		for _, m := range links.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file := path
			if m[1] != "" {
				file = filepath.Join(filepath.Dir(path), m[1])
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s: the link %s leads nowhere: %v", path, m[0], err)
			} else if m[2] != "" && !slices.Contains(headings(t, file), m[2]) {
				t.Errorf("%s: %s has no heading for %s", path, file, m[2])
			}
		}
	}
}

// headings gives the anchors of a page, as GitHub makes them.
func headings(t *testing.T, file string) (all []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(string(text), -1) {
		plain := regexp.MustCompile(`[^\p{L}\p{N} _-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		all = append(all, "#"+strings.ReplaceAll(plain, " ", "-"))
	}
	return all
}

// ofOthers are settings of Kafka's clients, and names of other programs, that the manual has.
var ofOthers = strings.Fields(`
	auto.offset.reset batch.size client.rack enable.idempotence group.instance.id group.protocol isolation.level linger.ms max.poll.interval.ms
	max.poll.records partition.assignment.strategy quota.window.num realm_access.roles sasl.jaas.config sasl.mechanism security.protocol session.timeout.ms
	ssl.endpoint.identification.algorithm ssl.truststore.location`)

// TestNamesInTheManual looks up the settings and metrics that the manual names.
func TestNamesInTheManual(t *testing.T) {
	spans := regexp.MustCompile("`([a-z][a-z0-9_.]*)(?:[:=][^`]*)?`")
	files := regexp.MustCompile(`\.(md|go|ts|txt|ya?ml|properties|service|json|metadata|pem|jks|password)$|^kafka\..*\.cluster$|^global\.`) // and flavors, and Alertmanager's settings
	for path, text := range manualPages(t) {
		for _, m := range spans.FindAllStringSubmatch(text, -1) {
			name := m[1]
			switch {
			case strings.HasPrefix(name, "belfry_"):
				if _, ok := metric.Lookup(metric.ID(name)); !ok {
					t.Errorf("%s: there is no metric %s", path, name)
				}
			case !strings.Contains(name, "."), files.MatchString(name), strings.HasSuffix(name, "."), strings.HasPrefix(name, "belfry."), slices.Contains(ofOthers, name):
			default:
				if _, ok := config.Lookup(^config.Scope(0), name); !ok {
					t.Errorf("%s: there is no setting %s", path, name)
				}
			}
		}
	}
}
