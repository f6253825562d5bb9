package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// inFolder has the user's contexts in an empty folder, and no cluster named by the environment.
func inFolder(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, value := range map[string]string{"XDG_CONFIG_HOME": dir, "HOME": dir, envServers: "", envFile: "", envConsole: ""} {
		t.Setenv(name, value)
	}
	return dir
}

// belfry runs a command line in this process, and returns what it says with single blanks.
func belfry(t *testing.T, line string) (code int, said string) {
	t.Helper()
	var out bytes.Buffer
	code = run(t.Context(), strings.Fields(line), strings.NewReader(""), &out, &out)
	return code, strings.Join(strings.Fields(out.String()), " ")
}

// alice has the properties of a client that logs in.
const alice = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="s3cret";
`

// TestContextsSayWhichClusterCommandsAreFor: flags go before the environment, and that before the chosen context. No line shows a
// password, and no command of it connects.
func TestContextsSayWhichClusterCommandsAreFor(t *testing.T) {
	dir := inFolder(t)
	file := write(t, dir, "alice.properties", "bootstrap.servers=in-file:1\n"+alice)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"context show", exitOK, "127.0.0.1:9092 no -"},
		{"context list -o json", exitOK, "[]"},
		{"context use prod", exitUsage, "`belfry context add` makes one"},
		{"context add prod", exitUsage, "no broker is named"},
		{"context add pr/od --bootstrap-server a:1", exitUsage, "want letters, digits"},
		{"context add prod --bootstrap-server a:1 --command-config " + dir + "/none", exitUsage, "no such file"},
		{"context add prod --bootstrap-server a:1,b:1 --command-config " + file, exitOK, "belfry context use prod"},
		{"context add prod --bootstrap-server a:1", exitUsage, "belfry context remove prod"},
		{"context add other --command-config " + file, exitOK, "context other added"},
		{"context show", exitOK, "127.0.0.1:9092"},
		{"context use prod", exitOK, "commands are for prod"},
		{"context show", exitOK, "a:1,b:1 no SCRAM-SHA-512 prod the chosen context"},
		{"context show --context other", exitOK, "in-file:1 no SCRAM-SHA-512 other --context"},
		{"context show --bootstrap-server c:1", exitOK, "c:1 no - - flags"},
		{"context show --context prod --bootstrap-server c:1", exitOK, "c:1 no SCRAM-SHA-512 prod"},
		{"context show --command-config " + file, exitOK, "in-file:1 no SCRAM-SHA-512 - flags"},
		{"context show --context none", exitUsage, "there is no context \"none\", only other, prod"},
		{"context list", exitOK, "prod yes a:1,b:1 " + file},
		{"context remove prod", exitOK, "it was the chosen one"},
		{"context use other", exitOK, ""},
		{"context use --none", exitOK, "127.0.0.1:9092"},
		{"context show", exitOK, "127.0.0.1:9092"},
	} {
		code, said := belfry(t, c.line)
		if code != c.code || !strings.Contains(said, c.want) || strings.Contains(said, "s3cret") {
			t.Errorf("belfry %s: exit %d, want %d and %q\n%s", c.line, code, c.code, c.want, said)
		}
	}
	t.Setenv(envServers, "d:1")
	if _, said := belfry(t, "context use other"); !strings.Contains(said, "other") {
		t.Error(said)
	}
	if _, said := belfry(t, "context show"); !strings.Contains(said, "d:1") || !strings.Contains(said, "the environment") || strings.Contains(said, "SCRAM") {
		t.Errorf("the environment does not go before the chosen context:\n%s", said)
	}
	saved := filepath.Join(dir, "belfry", "contexts.yaml")
	info, err := os.Stat(saved)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%s: %v, %v", saved, info, err)
	}
	if left, err := os.ReadDir(filepath.Dir(saved)); err != nil || len(left) != 1 {
		t.Errorf("files beside the contexts: %v, %v", left, err)
	}
}

// refuse has a fake cluster refuse every log-in.
func refuse(c *kfake.Cluster) {
	c.ControlKey(int16(kmsg.SASLAuthenticate), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		answer := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		answer.ErrorCode = kerr.SaslAuthenticationFailed.Code
		return answer, nil, true
	})
}

// TestCommandsLogIn: flag, environment and context reach a cluster with a log-in, and mistakes are told with their remedy.
func TestCommandsLogIn(t *testing.T) {
	dir := inFolder(t)
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "alice", "s3cret"), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	at := c.ListenAddrs()[0]
	good := write(t, dir, "alice.properties", "bootstrap.servers="+at+"\n"+alice)
	open := write(t, dir, "open.properties", "bootstrap.servers="+at+"\n"+alice)
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	expect := func(line string, want int, texts ...string) {
		t.Helper()
		code, said := belfry(t, line)
		if code != want {
			t.Errorf("belfry %s: exit %d, want %d\n%s", line, code, want, said)
		}
		for _, text := range texts {
			if strings.Count(said, text) != 1 {
				t.Errorf("belfry %s: want once %q\n%s", line, text, said)
			}
		}
	}
	expect("topic list --command-config "+good, exitOK, "orders")
	expect("topic list --command-config "+open, exitOK, "orders", "warning: ")
	expect("topic list --bootstrap-server "+at, exitFailed, "wants a log-in: then set security.protocol=SASL_PLAINTEXT")
	expect("context add fake --command-config "+good, exitOK, "context fake added")
	expect("topic list --context fake", exitOK, "orders")
	t.Setenv(envFile, good)
	expect("message produce orders --value hello", exitOK)
	expect("message consume orders --count 1", exitOK, "hello")
	refuse(c)
	expect("topic list", exitFailed, "the user or the password is wrong")
	expect("cluster safe-to-stop", exitFailed, "the user or the password is wrong")
}

// heard calls found when what is written has a text in it.
type heard struct {
	text  string
	found func()

	mu  sync.Mutex
	all bytes.Buffer
}

func (h *heard) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all.Write(p)
	if strings.Contains(h.all.String(), h.text) {
		h.found()
	}
	return len(p), nil
}

// TestAgentSaysWhyItDoesNotReachTheCluster: an agent with a wrong password tells so in its log at once. Two ways to say how to
// connect are refused.
func TestAgentSaysWhyItDoesNotReachTheCluster(t *testing.T) {
	dir := inFolder(t)
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "alice", "other"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	refuse(c)
	file := write(t, dir, "alice.properties", "bootstrap.servers="+c.ListenAddrs()[0]+"\n"+alice)
	line := []string{"agent", "--command-config", file, "--set", "agent.listen=127.0.0.1:0", "--set", "agent.state.dir=" + dir + "/state"}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	log := &heard{text: "the user or the password is wrong", found: cancel}
	if code := run(ctx, line, strings.NewReader(""), log, log); code != exitOK || !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("exit %d, %v\n%s", code, ctx.Err(), log.all.String())
	}
	code, said := belfry(t, strings.Join(line, " ")+" --set agent.tls.enable=true --set agent.sasl.mechanism=PLAIN")
	if code != exitFailed || !strings.Contains(said, "take out agent.sasl.mechanism, agent.tls.enable") {
		t.Errorf("exit %d: %s", code, said)
	}
}
