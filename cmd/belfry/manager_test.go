package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/belfry-mq/belfry/broker/brokertest/await"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/cmd/belfry/local"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// managed is a manager's process, and the commands that ask it.
type managed struct {
	t        *testing.T
	bin, dir string
	args     []string // of belfry manager
	process  *exec.Cmd
	out      bytes.Buffer
}

func (m *managed) start(settings ...string) {
	m.t.Helper()
	args := append([]string{"manager", "--dir", m.dir, "--set", "console.listen=" + port.Addr(m.t)}, m.args...)
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	if err := os.Remove(filepath.Join(m.dir, contactFile)); err != nil && !os.IsNotExist(err) {
		m.t.Fatal(err)
	}
	m.process = exec.Command(m.bin, args...)
	m.process.Stdout, m.process.Stderr = &m.out, &m.out
	if err := m.process.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.until("the manager answers", func() bool { code, _ := m.belfry("list"); return code == exitOK })
}

func (m *managed) stop() {
	m.t.Helper()
	if err := m.process.Process.Signal(syscall.SIGTERM); err != nil {
		m.t.Fatal(err)
	}
	if err := m.process.Wait(); err != nil {
		m.t.Errorf("the manager ends: %v\n%s", err, m.out.String())
	}
}

// belfry runs a command of `belfry instance`.
func (m *managed) belfry(args ...string) (code int, out string) {
	var b bytes.Buffer
	code = run(m.t.Context(), append([]string{"instance", "--dir", m.dir}, args...), strings.NewReader(""), &b, &b)
	return code, b.String()
}

func (m *managed) must(args ...string) string {
	m.t.Helper()
	code, out := m.belfry(args...)
	if code != exitOK {
		m.t.Fatalf("belfry instance %s: %d\n%s\nmanager:\n%s", strings.Join(args, " "), code, out, m.out.String())
	}
	return out
}

// only returns the one instance that there is.
func (m *managed) only() instanceBody {
	m.t.Helper()
	var all []instanceBody
	if err := json.Unmarshal([]byte(m.must("list", "-o", "json")), &all); err != nil || len(all) != 1 {
		m.t.Fatalf("instances: %v %+v", err, all)
	}
	return all[0]
}

func (m *managed) nodes(id string) []local.State {
	m.t.Helper()
	l, err := local.Open(filepath.Join(m.dir, id), m.bin, false)
	if err != nil {
		return nil // the manager works on it
	}
	defer l.Close()
	return l.Status(m.t.Context())
}

func (m *managed) until(what string, done func() bool) {
	m.t.Helper()
	defer func() {
		if m.t.Failed() {
			m.t.Log(m.out.String())
		}
	}()
	await.Until(m.t, what, done)
}

// readsInstance asks the manager about its instance orders, and through it that instance's nodes.
func (m *managed) readsInstance() {
	t, at := m.t, " --dir "+m.dir
	says(t, "instance list --tag team=shop --state running"+at, exitOK, "orders RUNNING 3")
	says(t, "instance list --tag team=other -o json"+at, exitOK, `^\[\]$`)
	says(t, "instance describe orders"+at, exitOK, "brokers 3 .* tags team=shop .* SASL_SSL")
	says(t, "instance describe"+at, exitUsage, "wants the name")
	says(t, "task list"+at, exitOK, "create instance .* SUCCESS")
	says(t, "certificate list"+at, exitUsage, "--instance")
	says(t, "certificate authority --instance orders"+at, exitOK, "BEGIN CERTIFICATE")
}

// TestInstanceLife creates a cluster by command, uses it, changes it, kills a node, ends the manager, and deletes it with the next one.
func TestInstanceLife(t *testing.T) {
	m := &managed{t: t, bin: nodetest.Binary(t), dir: filepath.Join(t.TempDir(), "clusters")}
	m.start("notify.webhook.url=http://127.0.0.1:1/alarms")
	m.must("create", "orders", "--brokers", "3", "--secure", "--tag", "team=shop", "--user", "anna", "--generate")
	id := m.only().ID
	t.Cleanup(func() {
		if _, err := os.Stat(filepath.Join(m.dir, id)); err == nil {
			_ = exec.Command(m.bin, "local", "down", "--dir", filepath.Join(m.dir, id), "--delete").Run() // the test has failed
		}
	})
	if i := m.only(); i.Status != "RUNNING" || i.Brokers != 3 || !i.Secured || strings.Count(i.bootstrap(), ":") != 3 {
		t.Errorf("created: %+v", i)
	}
	m.readsInstance()
	client := filepath.Join(m.dir, id, "node-1", "security", "client", "client.properties")
	var b bytes.Buffer
	if code := run(t.Context(), []string{"user", "list", "--command-config", client}, strings.NewReader(""), &b, &b); code != exitOK || !strings.Contains(b.String(), "anna") {
		t.Errorf("users: %d %s", code, b.String())
	}
	if text, err := os.ReadFile(filepath.Join(m.dir, id, "node-1", "node.yaml")); err != nil || !strings.Contains(string(text), "http://127.0.0.1:1/alarms") {
		t.Errorf("the manager's settings are not the node's: %v\n%s", err, text)
	}

	m.must("change", "orders", "--brokers", "4", "--flavor", "kafka.2u4g.cluster", "--name", "payments")
	if i := m.only(); i.Name != "payments" || i.Brokers != 4 || i.Flavor != "kafka.2u4g.cluster" || i.Status != "RUNNING" {
		t.Errorf("changed: %+v", i)
	}
	if code, out := m.belfry("change", "payments", "--brokers", "3"); code == exitOK || !strings.Contains(out, "only be added") {
		t.Errorf("fewer brokers: %d %s", code, out)
	}

	before := m.nodes(id)
	if err := syscall.Kill(before[1].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	m.until("a killed node runs again", func() bool {
		now := m.nodes(id)
		return len(now) == 4 && now[1].Ready && now[1].PID != before[1].PID
	})

	m.stop()
	if now := m.nodes(id); len(now) != 4 || !now[0].Ready {
		t.Errorf("without a manager: %+v", now)
	}
	m.start()
	if i := m.only(); i.Status != "RUNNING" || i.Brokers != 4 {
		t.Errorf("with the next manager: %+v", i)
	}
	if code, out := m.belfry("restart", "nowhere", "payments", "--brokers", "2"); code != exitPartial || !strings.Contains(out, "payments was restarted") {
		t.Errorf("restart of two instances, of which one exists: %d %s", code, out)
	}
	m.must("delete", "payments", "--yes")
	if _, err := os.Stat(filepath.Join(m.dir, id)); !os.IsNotExist(err) {
		t.Errorf("the folder of the deleted cluster: %v", err)
	}
	if out := m.must("list", "-o", "json"); strings.TrimSpace(out) != "[]" {
		t.Errorf("after the end: %s", out)
	}
	m.stop()
}

// TestInstanceOnTwoMachines has two managers, at two addresses of loopback: a secured cluster has brokers with both, and votes on its metadata there.
func TestInstanceOnTwoMachines(t *testing.T) {
	there := &managed{t: t, bin: nodetest.Binary(t), dir: filepath.Join(t.TempDir(), "there"), args: []string{"--host", "127.0.0.2"}}
	there.start()
	defer there.stop()
	b, err := os.ReadFile(filepath.Join(there.dir, contactFile))
	at := contact{}
	if err = errors.Join(err, json.Unmarshal(b, &at)); err != nil {
		t.Fatal(err)
	}
	list := filepath.Join(t.TempDir(), "machines.yaml")
	text := fmt.Sprintf("- name: there\n  url: %s\n  ca_file: %s\n  token_file: %s\n", at.URL, at.Authority, filepath.Join(there.dir, "token"))
	if err := os.WriteFile(list, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	here := &managed{t: t, bin: there.bin, dir: filepath.Join(t.TempDir(), "here"), args: []string{"--machines", list}}
	here.start()
	defer here.stop()
	here.must("create", "orders", "--brokers", "3", "--secure")
	i, part := here.only(), there.only()
	if i.Brokers != 3 || part.Brokers != 1 || part.ID != i.ID || !strings.Contains(i.bootstrap(), "127.0.0.2:") {
		t.Errorf("here %+v, there %+v", i, part)
	}
	client := filepath.Join(here.dir, i.ID, "node-1", "security", "client", "client.properties")
	var out bytes.Buffer
	if code := run(t.Context(), []string{"cluster", "voters", "--command-config", client, "-o", "csv"}, strings.NewReader(""), &out, &out); code != exitOK || strings.Count(out.String(), "voter") < 2 {
		t.Errorf("voters: %d %s", code, out.String())
	}
	here.must("restart", "orders")
	if code, said := there.belfry("delete", "orders", "--yes"); code == exitOK || !strings.Contains(said, "manager of another machine") {
		t.Errorf("the other manager deletes it: %d %s", code, said)
	}
	here.must("delete", "orders", "--yes")
	if left := there.must("list", "-o", "json"); strings.TrimSpace(left) != "[]" {
		t.Errorf("left there: %s", left)
	}
}

// TestInstanceNotCreated: what is impossible is refused at once; a cluster whose nodes do not start says why, and can be deleted.
func TestInstanceNotCreated(t *testing.T) {
	m := &managed{t: t, bin: nodetest.Binary(t), dir: filepath.Join(t.TempDir(), "clusters")}
	m.start("notify.config=" + filepath.Join(t.TempDir(), "missing.yaml"))
	defer m.stop()
	for args, want := range map[string]string{
		"create shop --encrypt": "log.encryption.key.file", "create shop --flavor tiny": "kafka.2u4g.cluster", "create shop --flavor kafka.2u4g.cluster --brokers 1": "3 to 30",
		"create shop --storage 999999999GB": "the volume of", "create x": "4 to 64", "restart shop": "no instance",
	} {
		if code, out := m.belfry(strings.Fields(args)...); code == exitOK || !strings.Contains(out, want) {
			t.Errorf("%s: %d %s", args, code, out)
		}
	}
	if code, out := m.belfry("create", "shop", "--brokers", "1"); code != exitFailed || !strings.Contains(out, "missing.yaml") {
		t.Errorf("nodes that do not start: %d %s", code, out)
	}
	if i := m.only(); i.Status != "CREATEFAILED" || !strings.Contains(i.Reason, "missing.yaml") {
		t.Errorf("not created: %+v", i)
	}
	m.must("delete", "shop", "--yes")
}
