package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/broker/brokertest"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// cli runs one command line in this process.
func cli(t *testing.T, n *nodetest.Node, stdin string, args ...string) (code int, out, errOut string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var o, e bytes.Buffer
	code = run(ctx, append(args, "--bootstrap-server", n.Kafka), strings.NewReader(stdin), &o, &e)
	return code, o.String(), e.String()
}

func quickNode(t *testing.T) *nodetest.Node {
	return nodetest.Start(t, nodetest.Options{Settings: map[string]string{"group.initial.rebalance.delay.ms": "0"}})
}

func TestFirstMessageWithoutOtherTools(t *testing.T) {
	n := quickNode(t)
	step := func(want int, stdin string, args ...string) string {
		t.Helper()
		code, out, errOut := cli(t, n, stdin, args...)
		if code != want {
			t.Fatalf("belfry %s: exit %d, want %d\n%s%s", strings.Join(args, " "), code, want, out, errOut)
		}
		return out + errOut
	}
	step(exitOK, "", "topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=3600000")
	step(exitOK, "a:1\nb:2\nc:3\n", "message", "produce", "orders", "--key-separator", ":", "--compression", "zstd")
	step(exitOK, "", "message", "produce", "orders", "--partition", "1", "--key", "k", "--value", "four", "--header", "h=x")
	got := strings.Fields(step(exitOK, "", "message", "consume", "orders"))
	slices.Sort(got)
	if want := []string{"1", "2", "3", "four"}; !slices.Equal(got, want) {
		t.Errorf("consumed %q, want %q", got, want)
	}
	out := step(exitOK, "", "message", "consume", "orders", "--partition", "1", "-o", "json")
	if !strings.Contains(out, `"key":"k","value":"four","headers":{"h":"x"}`) {
		t.Errorf("no header in %s", out)
	}
	step(exitOK, "", "message", "consume", "orders", "--group", "audit")
	out = step(exitOK, "", "group", "describe", "audit")
	if !strings.Contains(out, "Empty, 0 members, lag 0") {
		t.Errorf("after reading all: %s", out)
	}
	out = step(exitOK, "", "group", "reset", "audit", "--to", "earliest", "--dry-run", "-o", "csv")
	if strings.Count(out, ",0\n") != 2 {
		t.Errorf("dry run shows %s", out)
	}
	if out := step(exitOK, "", "group", "list"); !strings.Contains(out, "Empty  0        0") {
		t.Errorf("a dry run moved the group:\n%s", out)
	}
	step(exitUsage, "", "group", "reset", "audit", "--to", "earliest")
	step(exitOK, "", "group", "reset", "audit", "--to", "earliest", "--yes")
	if out := step(exitOK, "", "group", "list"); !strings.Contains(out, "Empty  0        4") {
		t.Errorf("after a reset to the beginning:\n%s", out)
	}
	step(exitOK, "", "group", "delete", "audit", "--yes")
	step(exitOK, "", "topic", "alter", "orders", "--partitions", "5", "--set", "segment.bytes=1048576")
	out = step(exitOK, "", "topic", "describe", "orders", "-o", "json")
	var b topicBody
	if err := json.Unmarshal([]byte(out), &b); err != nil || len(b.Detail) != 5 {
		t.Errorf("described %d partitions: %v\n%s", len(b.Detail), err, out)
	}
	step(exitUsage, "", "topic", "delete", "orders")
	step(exitPartial, "", "topic", "delete", "orders", "nowhere", "--yes")
	if out := step(exitOK, "", "topic", "list", "-o", "json"); strings.TrimSpace(out) != "[]" {
		t.Errorf("after deleting the only topic: %s", out)
	}
}

func TestErrorsNameValueLimitAndRemedy(t *testing.T) {
	n := quickNode(t)
	if code, _, errOut := cli(t, n, "", "topic", "create", "orders"); code != exitOK {
		t.Fatal(errOut)
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"topic create bad/name", exitFailed, "bad/name"},
		{"topic create many --replicas 2", exitFailed, "2"},
		{"topic create t --set retention.ms=-5", exitFailed, "retention.ms"},
		{"topic create t --set no.such=1", exitFailed, "no.such"},
		{"topic create t --set retention.ms", exitUsage, "want NAME=VALUE"},
		{"topic create orders", exitFailed, "orders"},
		{"topic alter orders --partitions 1", exitFailed, "3"},
		{"topic describe nowhere", exitFailed, "nowhere"},
		{"topic frobnicate", exitUsage, `unknown command "frobnicate"`},
		{"frobnicate", exitUsage, `unknown command "frobnicate"`},
		{"topic alter orders --unset retention.mss", exitUsage, "retention.mss"},
		{"topic describe nowhere", exitFailed, `there is no topic "nowhere"`},
		{"message produce orders --value x --partition -7", exitUsage, "--partition -7"},
		{"group reset nobody", exitUsage, "--to is missing"},
		{"cluster restart", exitUsage, "--with"},
		{"topic list -o xml", exitUsage, `--output "xml" is unknown: want one of table, wide, json, yaml, csv`},
		{"message consume orders --from yesterday", exitUsage, `--from "yesterday"`},
		{"message consume orders --partition 9", exitFailed, "no partition 9"},
		{"message produce orders --value x --compression rar", exitUsage, `--compression "rar"`},
		{"message produce nowhere --value x", exitFailed, "cannot produce to nowhere"},
		{"group describe nobody", exitFailed, "there is no group nobody"},
		{"group reset nobody --to earliest --yes", exitFailed, "no committed offsets"},
	} {
		code, out, errOut := cli(t, n, "", strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(errOut, c.want) {
			t.Errorf("belfry %s: exit %d, want %d and %q\n%s%s", c.args, code, c.code, c.want, out, errOut)
		}
	}
}

// TestProduceToAFullDisk fills a small volume: the command ends, with the reason and where to look.
func TestProduceToAFullDisk(t *testing.T) {
	n := nodetest.Start(t, nodetest.Options{Settings: map[string]string{"storage_capacity": "40 MB", "capacity.check.interval": "50ms"}})
	if code, _, errOut := cli(t, n, "", "topic", "create", "orders"); code != exitOK {
		t.Fatal(errOut)
	}
	value := strings.Repeat("x", 500_000)
	for i := range 100 {
		code, out, errOut := cli(t, n, "", "message", "produce", "orders", "--value", value)
		if code == exitOK {
			continue
		}
		if i == 0 || code != exitFailed || !strings.Contains(errOut, "KAFKA_STORAGE_ERROR") || !strings.Contains(errOut, "belfry alarm list") {
			t.Errorf("message %d: exit %d\n%s%s", i, code, out, errOut)
		}
		return
	}
	t.Error("50 MB were written into 40")
}

// TestCheckReadsTheFilesThatAreNamed: what a node would refuse, or do without, is told before it is started.
func TestCheckReadsTheFilesThatAreNamed(t *testing.T) {
	for _, setting := range []string{"alarm.rules", "notify.sms.config", "notify.config"} {
		file := filepath.Join(t.TempDir(), "node.yaml")
		if err := os.WriteFile(file, []byte(setting+": missing.yaml\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		var o, e bytes.Buffer
		if code := run(t.Context(), []string{"config", "check", file}, strings.NewReader(""), &o, &e); code != exitFailed || !strings.Contains(e.String(), "missing.yaml") {
			t.Errorf("%s: exit %d: %s%s", setting, code, &o, &e)
		}
	}
}

func TestVersionAsEveryProgramTellsIt(t *testing.T) {
	var out, errOut bytes.Buffer
	if code := run(t.Context(), []string{"--version"}, nil, &out, &errOut); code != 0 || out.String() != "belfry "+version+"\n" {
		t.Errorf("exit %d, %q, %q", code, out.String(), errOut.String())
	}
}

func TestNobodyThere(t *testing.T) {
	var o, e bytes.Buffer
	code := run(t.Context(), []string{"topic", "list", "--bootstrap-server", "127.0.0.1:1"}, strings.NewReader(""), &o, &e)
	if code != exitFailed || !strings.Contains(e.String(), "cannot reach a broker at 127.0.0.1:1") || !strings.Contains(e.String(), "belfry server") {
		t.Errorf("exit %d: %s", code, e.String())
	}
}

// runsOn names commands whose examples do not end by themselves, need other nodes, or name something by an ID that the
// node gives; tests of their own cover them.
var runsOn = []string{
	"belfry cluster voters add", "belfry cluster voters remove", "belfry cluster remove", "belfry server", "belfry agent", "belfry demo", "belfry bench", "belfry completion", "--follow",
	"belfry silence expire", "belfry topic damage accept", "belfry notification resend 5", "belfry notification drop 5", "belfry security revoke", "belfry security rekey",
	"belfry token", "belfry manager", "belfry instance",
	"$TASK", "$TOKEN_ID", "$KEY", "belfry certificate authority", // TestManagementCommands runs these
	"belfry certificate upload", "belfry certificate reset", "on-call", // TestChangesAtOneConsoleReachAllNodes
	"belfry init", // TestInitWritesAValidFileAndOverwritesNone runs it in an empty folder
}

func TestEveryCommandHasAnExampleThatRuns(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	n := nodetest.Start(t, nodetest.Options{Settings: map[string]string{
		"group.initial.rebalance.delay.ms": "0", "controller.listener": "127.0.0.1:0", "notify.webhook.url": receiver.URL,
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS", // access rules without a log-in
		"console.listen": port.Addr(t),
	}})
	dir := t.TempDir()
	for name, text := range map[string]string{"node.yaml": "node.id: 0\n", "rules.yaml": exampleRules, "server.properties": "broker.id=0\n", "client.properties": "security.protocol=SSL\n", "bob.password": "Wonder-land7\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(t, dir, "ann.password", "Wonder-land8\n")
	if err := os.Symlink(filepath.Join(n.Dir, "data"), filepath.Join(dir, "belfry-data")); err != nil { // for commands that read the node's files
		t.Fatal(err)
	}
	path := filepath.Dir(nodetest.Binary(t)) + ":" + os.Getenv("PATH")
	for _, line := range examples(newRoot()) {
		if ofCluster(line) {
			continue // TestExamplesOfAClusterRun has them
		}
		cmd := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", line)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+path, "BELFRY_BOOTSTRAP_SERVER="+n.Kafka, "BELFRY_AGENT="+n.Metrics, "XDG_CONFIG_HOME="+dir)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}

// examples gives all example lines that end by themselves, in an order in which each finds
// what it is about: topics are made first and deleted last, groups before their topics.
func examples(root *cobra.Command) []string {
	stages := []string{
		"topic create", "message produce", "message consume", "quota set", "tag set", "policy set", "user create", "",
		"console password", "user delete", "group delete", "topic delete",
	}
	lines := make([][]string, len(stages))
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if c.Runnable() && c.Example == "" && !c.HasSubCommands() && c.Name() != "help" && c.Parent().Name() != "completion" {
			lines[0] = append(lines[0], "echo '"+c.CommandPath()+" has no example' && false")
		}
		for line := range strings.Lines(c.Example) {
			line = strings.TrimSpace(line)
			stage := slices.IndexFunc(stages, func(s string) bool { return s != "" && strings.Contains(line, s) })
			if stage < 0 {
				stage = slices.Index(stages, "")
			}
			endless := slices.ContainsFunc(runsOn, func(s string) bool { return strings.Contains(line, s) })
			if !endless && !slices.Contains(lines[stage], line) {
				lines[stage] = append(lines[stage], line)
			}
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(root)
	lines[2] = append(lines[2], "belfry message consume orders --group audit")
	return slices.Concat(lines...)
}

// TestSilenceByCommand makes a silence, ends it, and is told that it cannot be ended twice.
func TestSilenceByCommand(t *testing.T) {
	n := quickNode(t)
	ask := func(want int, args ...string) string {
		t.Helper()
		code, out, errOut := cli(t, n, "", append(args, "--agent", n.Metrics)...)
		if code != want {
			t.Fatalf("belfry %s: exit %d, want %d\n%s%s", strings.Join(args, " "), code, want, out, errOut)
		}
		return out + errOut
	}
	brokertest.Eventually(t, "the agent is ready for silences", func() bool {
		code, _, _ := cli(t, n, "", "silence", "list", "--agent", n.Metrics)
		return code == exitOK
	})
	ask(exitOK, "silence", "add", "broker_disk_usage", "--for", "2h")
	lines := strings.Split(strings.TrimSpace(ask(exitOK, "silence", "list", "-o", "csv")), "\n")
	if len(lines) != 2 {
		t.Fatalf("silences: %q", lines)
	}
	id, _, _ := strings.Cut(lines[1], ",")
	ask(exitOK, "silence", "expire", id)
	if out := ask(exitOK, "silence", "list", "-o", "csv"); strings.Contains(out, id) {
		t.Errorf("after its end: %s", out)
	}
	if out := ask(exitFailed, "silence", "expire", "1c3b6c1e-3a5f-4b8e-9d57-0d7a3f1f1c55"); !strings.Contains(out, "does not exist") {
		t.Errorf("a silence that was never made: %s", out)
	}
}

// TestRulesByCommand adds a rule to a running node and changes a built-in one; both are there after a restart.
func TestRulesByCommand(t *testing.T) {
	n := quickNode(t)
	ask := func(want int, args ...string) string {
		t.Helper()
		code, out, errOut := cli(t, n, "", append(args, "--agent", n.Metrics)...)
		if code != want {
			t.Fatalf("belfry %s: exit %d, want %d\n%s%s", strings.Join(args, " "), code, want, out, errOut)
		}
		return out + errOut
	}
	ask(exitOK, "rule", "create", "quiet", "--metric", "topic_messages_in_rate", "--match", `kafka_topics="orders"`, "--condition", "== 0", "--for", "10")
	ask(exitOK, "rule", "alter", "broker_disk_usage", "--condition", "> 70 %")
	if out := ask(exitFailed, "rule", "alter", "broker_disk_usage", "--condition", "> 170 %"); !strings.Contains(out, "values from 0 to 100") {
		t.Errorf("a threshold that is never reached: %s", out)
	}
	ask(exitUsage, "rule", "alter", "broker_disk_usage")
	n.Kill()
	n.Restart()
	out := ask(exitOK, "rule", "list", "--in-force", "-o", "wide")
	for _, want := range []string{`topic_messages_in_rate{kafka_topics="orders"} == 0, 10 periods in a row`, "broker_disk_usage > 70 %", "changed by "} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in force:\n%s", want, out)
		}
	}
	ask(exitOK, "rule", "delete", "quiet")
	ask(exitOK, "rule", "delete", "broker_disk_usage")
	if out := ask(exitOK, "rule", "list", "--in-force"); strings.Contains(out, "quiet") || !strings.Contains(out, "broker_disk_usage > 80 %") {
		t.Errorf("after both were deleted: %s", out)
	}
	if out := ask(exitFailed, "rule", "delete", "broker_disk_usage"); !strings.Contains(out, "switch it off") {
		t.Errorf("a built-in rule that is as it was: %s", out)
	}
}

// TestDamageByCommand flips a bit in the only copy of a partition: the rest is served, and the loss is named until it is accepted.
func TestDamageByCommand(t *testing.T) {
	n := quickNode(t)
	ask := func(args ...string) string {
		t.Helper()
		code, out, errOut := cli(t, n, "", args...)
		if code != exitOK {
			t.Fatalf("belfry %s: exit %d\n%s%s", strings.Join(args, " "), code, out, errOut)
		}
		return out
	}
	ask("topic", "create", "orders", "--partitions", "1")
	for i := range 3 {
		ask("message", "produce", "orders", "--value", strings.Repeat(strconv.Itoa(i), 1000))
	}
	n.Kill()
	for _, file := range logsOf(t, filepath.Join(n.Dir, "data"), "orders") {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 4
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n.Restart()
	if got := ask("message", "consume", "orders"); strings.Count(got, "\n") != 2 || strings.Contains(got, "1") {
		t.Errorf("beside the damaged message there is %.50q, %d bytes", got, len(got))
	}
	if got := ask("topic", "damage", "list"); !strings.Contains(got, "orders  0          0       yes     1  ") {
		t.Errorf("damage: %s", got)
	}
	ask("topic", "damage", "accept", "orders", "--partition", "0")
	if got := ask("topic", "damage", "list"); strings.Contains(got, "orders") {
		t.Errorf("after the loss was accepted: %s", got)
	}
}

// logsOf gives the segment files of a topic.
func logsOf(t *testing.T, dir, topic string) (files []string) {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(dir, "*", "partition.metadata"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range all {
		if b, err := os.ReadFile(file); err == nil && strings.Contains(string(b), "\ntopic: "+topic+"\n") {
			segments, _ := filepath.Glob(filepath.Join(filepath.Dir(file), "*.log")) // the pattern is good
			files = append(files, segments...)
		}
	}
	if len(files) == 0 {
		t.Fatalf("%s has no files in %s", topic, dir)
	}
	return files
}

const exampleRules = `rules: []
`
