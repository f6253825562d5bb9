package main

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/belfry-mq/belfry/agent"
	"github.com/belfry-mq/belfry/agent/connect"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/cmd/belfry/manager"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// notRun are parts of the manual's commands that no test here runs, each with its reason.
var notRun = map[string]string{
	"belfry server":              "runs until it is stopped; every node of these tests is one",
	"belfry agent":               "runs until it is stopped; cmd/belfry/watch has it beside Apache Kafka",
	"belfry demo":                "cmd/belfry/demo runs it",
	"belfry bench":               "takes an hour; cmd/belfry/bench has tests of its parts",
	"belfry completion":          "writes into the user's shell",
	"make ":                      "checkTargets looks whether there is such a target",
	"kafka-":                     "cmd/belfry/compat runs Kafka's tools",
	"kcat ":                      "cmd/belfry/compat runs it",
	"amtool ":                    "agent/notify asks the same API with Alertmanager's own client",
	"systemctl ":                 "needs systemd",
	"journalctl ":                "needs systemd",
	"docker ":                    "needs Docker; cmd/belfry/package runs the image's command in a root like the image's",
	"kubectl ":                   "needs Kubernetes; cmd/belfry/package checks the manifests and starts their nodes",
	"sudo ":                      "changes the machine; cmd/belfry/package installs, upgrades and removes the package in a copy of it",
	"ssh ":                       "needs other machines",
	"belfry-new ":                "needs a second version of the program; cmd/belfry/upgrade has one",
	"go test ":                   "is a test itself",
	"npm ":                       "needs Node; builds and tests the pages of the console",
	"cd agent/console/web":       "goes before npm",
	"export BELFRY_":             "the test sets them",
	"export CURL_CA_BUNDLE":      "likewise",
	"belfry silence exp":         "needs the ID of a silence; TestSilenceByCommand has one",
	"belfry security node":       "needs the authority of a secured cluster",
	"belfry security rekey":      "needs an encrypted node; TestEncryptedDisks has one",
	"belfry security revoke":     "needs a cluster with security=on; TestNodeIsShutOut in broker has one",
	"--node 1 listeners":         "needs the addresses of node 1; TestListenersSetAtRunTime of the broker has some",
	"belfry manager":             "runs until it is stopped; TestInstanceLife has one",
	"belfry instance":            "needs a manager; TestInstanceLife has one",
	"belfry token":               "needs a client that has logged in; TestTokensByCommand has one",
	"belfry certificate upload":  "needs a key store; TestChangesAtOneConsoleReachAllNodes has one",
	"belfry topic damage accept": "needs a damaged partition; TestDamageByCommand has one",
}

// given is what the commands of a page find, unless the page makes the topic itself.
var given = []string{
	"belfry topic create orders --partitions 6",
	"seq 1000 | belfry message produce orders",
	"belfry message consume orders --group billing --count 600 > /dev/null",
}

// TestManual runs what README.md and the pages of docs show. Each fenced block says what it is:
//
//	yaml, ini, properties    a file, checked as its name in the first line says (checkFile)
//	sh           commands, one a line, run in a folder that has the page's files, on a node of the page's own; those that
//	             need several brokers stand in clusterStory, which TestExamplesOfAClusterRun runs
//	text, json   what is printed or sent
//	dockerfile   not built: needs Docker
func TestManual(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) < 2 {
		t.Fatalf("pages: %q, %v", pages, err)
	}
	for _, page := range append(pages, "../../README.md") {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			var commands []string
			for _, b := range fences(t, string(text)) {
				switch b.kind {
				case "yaml", "ini", "properties":
					checkFile(t, dir, b.text)
				case "sh":
					checkTargets(t, b.text)
					commands = append(commands, commandsOf(b.text)...)
				case "text", "json", "dockerfile":
				default:
					t.Errorf("a block is of the kind %q; TestManual says which there are:\n%s", b.kind, b.text)
				}
			}
			if !strings.Contains(string(text), "topic create orders") && len(commands) > 0 {
				commands = slices.Concat(given, commands)
			}
			runCommands(t, dir, commands)
		})
	}
}

type fence struct{ kind, text string }

func fences(t *testing.T, page string) (all []fence) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?ms)^```(\\S*)\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		all = append(all, fence{m[1], m[2]})
	}
	if 2*len(all) != strings.Count(page, "```") {
		t.Errorf("%d fenced blocks of %d marks were found", len(all), strings.Count(page, "```"))
	}
	return all
}

var remark = regexp.MustCompile(`(^|\s+)# .*$`)

// commandsOf gives the lines of a block that are to be run on one node.
func commandsOf(block string) (lines []string) {
	for line := range strings.Lines(strings.ReplaceAll(block, "\\\n", " ")) {
		line = remark.ReplaceAllString(strings.TrimSpace(line), "")
		plain := strings.ReplaceAll(line, "bin/belfry", "belfry")
		skip := line == "" || severalBrokers(plain) && slices.Contains(clusterStory, plain)
		for part := range notRun {
			skip = skip || strings.Contains(plain, part)
		}
		if !skip {
			lines = append(lines, line)
		}
	}
	return lines
}

// checkTargets looks up the targets of `make` in the Makefile.
func checkTargets(t *testing.T, block string) {
	t.Helper()
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^make ([a-z ]*[a-z])`).FindAllStringSubmatch(block, -1) {
		for _, target := range strings.Fields(m[1]) {
			if !strings.Contains(string(makefile), "\n"+target+":") {
				t.Errorf("the Makefile has no target %s", target)
			}
		}
	}
}

// severalBrokers reports whether a command can only work in a cluster.
func severalBrokers(line string) bool {
	return ofCluster(line) || strings.Contains(line, "--replicas ")
}

// runCommands runs them one after the other; the first that fails ends the test. What a node prints at its usual ports is
// asked of this one's.
func runCommands(t *testing.T, dir string, commands []string) {
	t.Helper()
	if len(commands) == 0 {
		return
	}
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	consoleAt := port.Addr(t)
	n := nodetest.Start(t, nodetest.Options{Settings: map[string]string{
		"group.initial.rebalance.delay.ms": "0", "controller.listener": "127.0.0.1:0", "notify.webhook.url": receiver.URL,
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS", // access rules without a log-in
		"console.listen": consoleAt, "console.password.file": write(t, dir, "console.password", "Wonder-land7"),
	}})
	bin := filepath.Join(dir, "bin")
	if err := os.Mkdir(bin, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(nodetest.Binary(t), filepath.Join(bin, "belfry")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(n.Dir, "data"), filepath.Join(dir, "belfry-data")); err != nil { // for commands that read the node's files
		t.Fatal(err)
	}
	usual := strings.NewReplacer("127.0.0.1:9092", n.Kafka, "127.0.0.1:9308", n.Metrics, "127.0.0.1:9999", consoleAt)
	for _, line := range commands {
		if severalBrokers(line) {
			t.Errorf("%q needs several brokers, and is not in clusterStory", line)
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", usual.Replace(line))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "BELFRY_BOOTSTRAP_SERVER="+n.Kafka, "BELFRY_AGENT="+n.Metrics, "XDG_CONFIG_HOME="+dir,
			"CURL_CA_BUNDLE="+filepath.Join(n.Dir, "data", "agent", "console", "ca.pem"))
		out, err := cmd.CombinedOutput()
		cancel()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// checkFile has the program that reads a file check it. Its first line is a comment that begins with its name. Commands of
// the page find it under this name.
func checkFile(t *testing.T, dir, text string) {
	t.Helper()
	head, _, _ := strings.Cut(text, "\n")
	words := strings.Fields(head)
	if len(words) < 2 || words[0] != "#" {
		t.Errorf("the first line does not name the file:\n%s", text)
		return
	}
	name := words[1]
	for _, secret := range regexp.MustCompile(`/etc/belfry/([\w.-]+)`).FindAllStringSubmatch(text, -1) {
		write(t, dir, secret[1], "s3cret")
	}
	if strings.Contains(text, "log.encryption.key.file: disk.key") {
		write(t, dir, "disk.key", strings.Repeat("k", 43)+"=")
	}
	if strings.Contains(text, ".pem") {
		writeCertificates(t, dir)
	}
	for _, data := range regexp.MustCompile(`/var/lib/([\w.-]+)`).FindAllStringSubmatch(text, -1) {
		if err := os.MkdirAll(filepath.Join(dir, data[1]), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	text = strings.NewReplacer("/etc/belfry/", dir+"/", "/var/lib/", dir+"/").Replace(text)
	file := write(t, dir, name, text)
	switch filepath.Base(name) {
	case "node.yaml", "agent.yaml":
		checkConfig(t, file, text)
	case "sms.yaml":
		checkConfig(t, write(t, t.TempDir(), "node.yaml", "notify.sms.config: "+file), text)
	case "alertmanager.yml":
		checkConfig(t, write(t, t.TempDir(), "node.yaml", "notify.config: "+file), text)
	case "rules.yaml":
		checkConfig(t, write(t, t.TempDir(), "node.yaml", "alarm.rules: "+file), text)
	case "web.yaml":
		checkConfig(t, write(t, t.TempDir(), "node.yaml", "agent.web.config: "+file), text)
	case "http.yaml": // for commands, see agentFlag
		if _, err := (agentTargets{config: file}).client(); err != nil {
			t.Errorf("%s\n%v", text, err)
		}
	case "server.properties": // `belfry config convert` of the page reads it
	case "client.properties":
		if _, _, err := connect.Load(file); err != nil {
			t.Errorf("%s\n%v", text, err)
		}
	case "prometheus.yml":
		foreignCheck(t, text, "promtool", "check", "config", file)
	case "datasource.yaml":
		checkDataSource(t, text)
	case "disks.conf": // an addition to the unit of the packages
		unit, err := os.ReadFile("package/belfry.service")
		if err != nil {
			t.Fatal(err)
		}
		whole := strings.ReplaceAll(string(unit), "/usr/bin/belfry", nodetest.Binary(t)) + text
		foreignCheck(t, whole, "systemd-analyze", "verify", "--man=no", write(t, dir, "belfry.service", whole))
	case "manager.yaml":
		v, err := loadConfig(file)
		if err == nil {
			_, err = clusterSettings(v)
		}
		if err != nil {
			t.Errorf("%s\n%v", text, err)
		}
	case "machines.yaml":
		for _, name := range []string{"kafka-2", "kafka-3"} {
			pem, err := os.ReadFile(filepath.Join(dir, "kafka-1.pem"))
			if err != nil {
				t.Fatal(err)
			}
			write(t, dir, name+".token", "s3cret")
			write(t, dir, name+".pem", string(pem))
		}
		if _, err := manager.ReadMachines(file); err != nil {
			t.Errorf("%s\n%v", text, err)
		}
	case "belfry-manager.service":
		text = strings.ReplaceAll(text, "/usr/bin/belfry", nodetest.Binary(t))
		foreignCheck(t, text, "systemd-analyze", "verify", "--man=no", write(t, dir, name, text))
	default:
		t.Errorf("no check is known for %s", name)
	}
}

// writeCertificates writes those that the manual's files name: kafka-1.pem has its key, too.
func writeCertificates(t *testing.T, dir string) {
	t.Helper()
	cert, key := filepath.Join(dir, "kafka-1.pem"), filepath.Join(dir, "kafka-1.key")
	read := func(name string) string {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	authority := read(writeCertificate(t, cert, key, 0))
	write(t, dir, "ca.pem", authority)
	write(t, dir, "clients.pem", authority)
	write(t, dir, "kafka-1.pem", read(cert)+read(key))
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// checkDataSource compares a data source of Grafana with what a node does by default.
func checkDataSource(t *testing.T, text string) {
	t.Helper()
	var file struct {
		APIVersion  int `yaml:"apiVersion"`
		Datasources []struct {
			Name, Type, Access, URL string
			JSONData                struct {
				HTTPMethod   string `yaml:"httpMethod"`
				TimeInterval string `yaml:"timeInterval"`
			} `yaml:"jsonData"`
		}
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&file); err != nil || len(file.Datasources) != 1 {
		t.Fatalf("%v\n%s", err, text)
	}
	v, d := config.Defaults(), file.Datasources[0]
	if d.URL != "http://"+v.String("agent.listen")+agent.HistoryPath || d.JSONData.TimeInterval != v.String("agent.period") || d.Type != "prometheus" {
		t.Errorf("a node by default is not this data source: %+v", d)
	}
}

// checkConfig runs `belfry config check`, which has to find nothing, not even something to note but that this machine has none
// of the addresses.
func checkConfig(t *testing.T, file, text string) {
	t.Helper()
	var out, errOut bytes.Buffer
	code := run(t.Context(), []string{"config", "check", file}, strings.NewReader(""), &out, &errOut)
	for line := range strings.Lines(out.String()) {
		if strings.HasPrefix(line, "note:") && !strings.Contains(line, "this machine cannot listen at") {
			t.Errorf("%s\n%s", text, line)
		}
	}
	if code != 0 {
		t.Errorf("%s\n%s", text, errOut.String())
	}
}

// foreignCheck has another program check a file, where it is installed.
func foreignCheck(t *testing.T, text, program string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Logf("not checked, as %s is not installed:\n%s", program, text)
		return
	}
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s\n%s", program, err, text, out)
	}
}
