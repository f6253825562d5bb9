package main

import (
	"archive/zip"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/broker/brokertest/await"
	"github.com/belfry-mq/belfry/broker/brokertest/port"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/keystore"
	"github.com/belfry-mq/belfry/cmd/belfry/nodetest"
)

// says runs a command line whose output, with single blanks, has to match a pattern. It returns the pattern's last group.
func says(t *testing.T, line string, want int, pattern string) string {
	t.Helper()
	code, said := belfry(t, line)
	found := regexp.MustCompile(pattern).FindStringSubmatch(said)
	if code != want || found == nil {
		t.Errorf("belfry %s: exit %d, want %d and %s\n%s", line, code, want, pattern, said)
		return ""
	}
	return found[len(found)-1]
}

// exampleSays is says for the examples in a command's help, with an ID in the place of their variable.
func exampleSays(t *testing.T, command, id string, want int, pattern string) {
	t.Helper()
	cmd, _, err := newRoot().Find(strings.Fields(command))
	if err != nil || cmd.Example == "" {
		t.Fatalf("%s has no example: %v", command, err)
	}
	for line := range strings.Lines(os.Expand(cmd.Example, func(string) string { return id })) {
		says(t, strings.TrimPrefix(line, "  belfry "), want, pattern)
	}
}

func contentOf(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

const (
	clientFiles = "belfry-data/security/client/"
	localToken  = "belfry-data/agent/console/token"
)

// TestManagementCommands runs them in the folder of one secured node, as its owner does.
func TestManagementCommands(t *testing.T) {
	at := port.Addr(t)
	n := nodetest.Start(t, nodetest.Options{Args: []string{"--log-level", "debug"}, Settings: map[string]string{
		"security": "on", "listeners": "SASL_SSL://" + port.Addr(t), "console.listen": at, "agent.period": "1s",
		"notify.webhook.url": "http://" + port.Addr(t),
	}})
	t.Chdir(inFolder(t))
	says(t, "task list", exitUsage, "no node, agent or manager .* --dir")
	if err := os.Symlink(filepath.Join(n.Dir, "data"), "belfry-data"); err != nil {
		t.Fatal(err)
	}
	says(t, "console whoami", exitOK, "policies FullAccess .* at https://"+at)
	t.Run("with the brokers named", func(t *testing.T) {
		t.Setenv(envFile, clientFiles+"client.properties")
		brokersDisksAndTags(t)
		tasksByCommand(t)
	})
	t.Run("users", usersAndPolicies)
	t.Run("from elsewhere", func(t *testing.T) { fromElsewhere(t, at) })
	t.Run("tokens", tokensAndKeys)
	t.Run("files", downloads)
	t.Run("history", pastValues)
	await.Until(t, "the usage of the commands' client is shown", func() bool {
		_, said := belfry(t, "quota usage --broker 0 --agent "+n.Metrics)
		return strings.Contains(said, "admin belfry-cli")
	})
	says(t, "quota usage --broker 9 --agent "+n.Metrics, exitOK, "CONSUMES$")
	_, events := belfry(t, "audit list --limit 1000 -o json")
	for _, secret := range []string{contentOf(t, localToken), contentOf(t, "ann.token"), "Wonder-land7"} {
		if strings.Contains(n.Log()+events, strings.TrimSpace(secret)) {
			t.Errorf("the log or the audit log has the secret %s", secret)
		}
	}
	n.Kill()
	says(t, "task list", exitFailed, "cannot reach the console at https://"+at+".* running")
}

func brokersDisksAndTags(t *testing.T) {
	says(t, "topic create orders --partitions 3", exitOK, "created")
	says(t, "message produce orders --partition 1 --value "+strings.Repeat("x", 3000)+" --compression none", exitOK, "")
	says(t, "message produce orders --partition 2 --key k --value Needle --header h=1", exitOK, "")
	says(t, "message search orders --text needle --since 1h -o wide", exitOK, `BASE64 2 0 \S+ \S+ \d+ B k Needle h=1 - -$`)
	says(t, "message search orders --until 1h", exitOK, "VALUE$")
	says(t, "message search orders --limit 1001", exitUsage, "--limit is 1001: want 1 to 1000")
	says(t, "message search nowhere", exitFailed, `there is no topic "nowhere"`)
	says(t, "topic export", exitOK, "orders,3,1,72,false,true,CreateTime")
	says(t, "broker list", exitOK, `STOP 0 127.0.0.1 \d+ - yes yes \d+ \d+ 0 no$`)
	says(t, "broker describe 0", exitOK, "in service yes .* SASL_SSL SASL_SSL 127.0.0.1:")
	says(t, "broker describe 7", exitFailed, `no broker "7"; there are: 0`)
	says(t, "disk list", exitOK, `DIRECTORIES 0 \S+ .B \S+ kB \S+ .B \S+% -$`)
	says(t, "disk usage --top 1", exitOK, `DISK 0 orders 1 3.1 kB 0.0%$`)
	says(t, "disk usage --min-size 2KB -o csv", exitOK, `disk 0,orders,1,3\d\d\d,\S+$`)
	says(t, "disk usage --min-percent 50", exitOK, "DISK$")
	says(t, "disk usage --min-size much", exitUsage, `--min-size is "much"`)
	says(t, "disk usage --top 1001", exitUsage, "--top is 1001")
	says(t, "tag set team=shop stage=test", exitOK, "set 2 tags")
	says(t, "tag set a=b/c", exitFailed, "want none of")
	says(t, "tag set a=1 a=2", exitUsage, "twice")
	says(t, "tag remove stage", exitOK, "removed 1 tag")
	says(t, "tag list -o json", exitOK, `^{ "tags": \[ { "key": "team", "value": "shop" } \] }$`)
	says(t, "instance describe", exitOK, "state RUNNING .* secured yes .* tags team=shop")
	says(t, "instance flavors", exitOK, "kafka.2u4g.cluster 3 30 250 100 300 300000")
	says(t, "receiver list", exitOK, `default/webhook\[0\] `)
}

func tasksByCommand(t *testing.T) {
	var made begunBody
	err := (&apiTarget{dir: "belfry-data"}).ask(t.Context(), http.MethodPost, instancePath+"reassign", map[string]any{
		"reassignments": []any{map[string]any{"topic": "orders"}}, "is_schedule": true, "execute_at": time.Now().Add(time.Hour).UnixMilli(),
	}, &made)
	if err != nil {
		t.Fatal(err)
	}
	says(t, "task list --since 7d --state executing", exitOK, made.Job+" .* EXECUTING")
	says(t, "task list --until 1h", exitOK, "ENDED$")
	says(t, "task list --state busy", exitUsage, "want one of EXECUTING")
	says(t, "task wait --timeout 1ms --dir belfry-data "+made.Job, exitFailed, "not ended within 1ms")
	exampleSays(t, "task describe", made.Job, exitOK, "state EXECUTING")
	exampleSays(t, "task delete", made.Job, exitFailed, "still runs")
	exampleSays(t, "task cancel", made.Job, exitOK, "cancelled")
	exampleSays(t, "task wait", made.Job, exitFailed, "(?i)cancelled")
	exampleSays(t, "task cancel", made.Job, exitFailed, "has ended")
	exampleSays(t, "task delete", made.Job, exitOK, "deleted")
	exampleSays(t, "task describe", made.Job, exitFailed, "no task")
}

func usersAndPolicies(t *testing.T) {
	write(t, ".", "ann.password", asUTF16("\ufeffWonder-land7\r\n"))
	write(t, ".", "audit.json", asUTF16("\ufeff{\"Statement\":\r\n[{\"Effect\": \"Allow\", \"Action\": \"dms:audit:*\"}]}"))
	write(t, ".", "typo.json", `{"Statement": [{"Effect": "Allow", "Action": "dms:*:*", "Resources": "one"}]}`)
	write(t, ".", "broken.json", "{\n\"Statement\": [,]}")
	says(t, "policy set auditors typo.json", exitUsage, `unknown field "Resources"`)
	says(t, "policy set auditors broken.json", exitUsage, "broken.json:2")
	says(t, "policy set auditors audit.json", exitOK, "set policy")
	says(t, "policy describe auditors", exitOK, `Allow - - dms:audit:\*$`)
	says(t, "console user create ann --password-file ann.password", exitOK, "created")
	says(t, "console user alter ann --description auditor", exitOK, "changed")
	says(t, "console user list -o wide", exitOK, "ann ReadOnlyAccess 0 0 .* auditor")
	says(t, "console user alter ann bob --policies auditors", exitPartial, `no user "bob"`)
	says(t, "policy delete .. --yes", exitUsage, "cannot be a name")
	says(t, "policy delete auditors", exitUsage, "--yes")
	says(t, "policy delete auditors --yes", exitFailed, "user ann has the policy")
	write(t, ".", "admin.password", says(t, "console user password admin --generate", exitOK, `password: (\w+)$`))
	says(t, "console token list --user admin --password-file admin.password", exitOK, "EXPIRES$")
}

func fromElsewhere(t *testing.T, at string) {
	there := " --console " + at + " --ca-file " + clientFiles + "ca.pem"
	says(t, "console token create laptop --user ann --password-file admin.password --file ann.token"+there, exitFailed, "cannot sign in as ann")
	says(t, "console token create laptop --user ann --password-file ann.password --file ann.token"+there, exitOK, "expires - the secret is in")
	says(t, "console whoami"+there, exitUsage, "needs a token")
	says(t, "console whoami --token-file admin.password"+there, exitFailed, "refuses the token in admin.password")
	says(t, "console whoami --token-file ann.token --console "+at, exitFailed, "--ca-file")
	says(t, "console whoami --token-file ann.token --console http://"+at, exitUsage, "want https://")
	says(t, "context add far --token-file missing"+there, exitUsage, "missing")
	says(t, "context add far --token-file ann.token"+there, exitOK, "added")
	says(t, "context use far", exitOK, "far")
	defer says(t, "context remove far", exitOK, "removed")
	says(t, "console whoami"+there, exitUsage, "needs a token") // that of the context is for its own address
	t.Chdir(t.TempDir())
	says(t, "console whoami", exitOK, "user ann policies auditors")
	says(t, "audit list --name createApiUser --since 1h", exitOK, `CODE \S+ \S+ createApiUserSuccess access ann \S+ 127.0.0.1 201$`)
	says(t, "task list", exitFailed, "user ann may not")
	says(t, "topic list", exitUsage, "names only a console")
}

func tokensAndKeys(t *testing.T) {
	says(t, "console token list", exitUsage, "--user")
	key := says(t, "console access-key create --user ann --password-file ann.password", exitOK, `access key (\w+) secret key \w{40}$`)
	says(t, "console access-key list --token-file ann.token", exitOK, key)
	exampleSays(t, "console access-key delete", key, exitOK, "deleted")
	id := says(t, "console token create ci --hours 1 --user ann --password-file ann.password", exitOK, `id (\w+) expires 2.* token \w+$`)
	exampleSays(t, "console token delete", id, exitOK, "deleted")
	says(t, "console user list", exitOK, "ann auditors 1 0")
	says(t, "console user revoke ann --yes", exitOK, "ended")
	says(t, "console whoami --token-file ann.token", exitFailed, "refuses the token")
	exampleSays(t, "console password", "", exitOK, "changed")
	exampleSays(t, "console password", "", exitFailed, "cannot sign in")
	says(t, "console user delete ann admin --yes", exitPartial, "deleted console user ann .* cannot be deleted")
	says(t, "policy delete auditors --yes", exitOK, "deleted")
}

func downloads(t *testing.T) {
	says(t, "certificate list", exitOK, `0 authority ok \d`)
	exampleSays(t, "certificate authority", "", exitOK, "wrote")
	if contentOf(t, "ca.pem") != contentOf(t, clientFiles+"ca.pem") {
		t.Error("ca.pem is not the cluster's")
	}
	if all, err := keystore.ReadAuthorities([]byte(contentOf(t, "truststore.jks")), keystore.JKS, keystore.ClientPassword); err != nil || len(all) != 1 {
		t.Errorf("the trust store has %d certificates: %v", len(all), err)
	}
	says(t, "sample print python consume --group billing", exitOK, "SASL_SSL.*billing.*certificate authority.*consume.py")
	says(t, "sample print rust produce", exitUsage, "there are: java produce")
	says(t, "audit export --format pdf", exitUsage, `--format is "pdf": want one of csv, xlsx`)
	says(t, "audit export --name createApiUser --file audit.xlsx", exitOK, "wrote")
	book, err := zip.OpenReader("audit.xlsx")
	if err != nil {
		t.Fatal(err)
	}
	defer book.Close()
	sheet, err := book.Open("xl/worksheets/sheet1.xml")
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(sheet); err != nil || strings.Count(string(b), "<row>") != 2 {
		t.Errorf("want a heading and one event: %v\n%s", err, b)
	}
}

func pastValues(t *testing.T) {
	await.Until(t, "a rule that always holds would have fired", func() bool {
		_, said := belfry(t, "rule preview --metric broker_alive --condition ==1 --for 1")
		return regexp.MustCompile(`alarms by the values since .*: [1-9]`).MatchString(said)
	})
	says(t, "rule preview --metric broker_alive --condition ==0", exitOK, ": 0$")
	says(t, "rule preview --metric broker_alive --condition ==0 --hours 200", exitUsage, "--hours is 200: want 1 to 168")
	says(t, "metric list disk_usage", exitOK, "broker_disk_usage %")
	says(t, "metric query last_over_time(broker_disk_usage[1h])", exitOK, `\d broker_disk_usage{kafka_broker="0"}$`)
	says(t, "metric query broker_disk_usage --at 1h", exitOK, "no values")
	says(t, "metric query 6*7 --at 2026-05-01T12:00:00Z -o csv", exitOK, "series 2026-05-01T12:00:00Z,42,$")
	says(t, "metric query 1 --since 2026-05-01T12:00:00Z --until 2026-05-01T13:00:00Z --step 1h -o csv", exitOK, `series \S+T12:00:00Z,1, \S+T13:00:00Z,1,$`)
	says(t, "metric query sum(", exitUsage, "parse error")
}

// consoleIn serves the console of an agent that has this folder and no cluster, until the test ends.
func consoleIn(t *testing.T, dir string) *consolePort {
	t.Helper()
	v, err := config.Defaults().With(map[string]string{"console.listen": port.Addr(t)})
	if err != nil {
		t.Fatal(err)
	}
	c := openConsole(v, dir, console.Options{
		Cluster: cluster.Options{Seeds: []string{port.Addr(t)}}, InstanceID: func() string { return "one" },
		Instance: func() console.Instance { return console.Instance{} },
	}, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if c == nil {
		t.Fatal("the console is not served")
	}
	ended := make(chan struct{})
	go func() { defer close(ended); c.run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	return c
}

func TestCommandsFindTheConsoleOfTheirFolder(t *testing.T) {
	other := quickNode(t)
	t.Chdir(inFolder(t))
	t.Run("leave the files of a node that has ended", func(t *testing.T) { consoleIn(t, "belfry-data/agent") })
	own := filepath.Join(aloneDir, consoleFolder) // has a certificate of its user, without an authority
	if err := os.MkdirAll(own, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(writeCertificate(t, filepath.Join(own, certs.CertificateFile), filepath.Join(own, certs.KeyFile), 0)); err != nil {
		t.Fatal(err)
	}
	says(t, "console whoami", exitOK, consoleIn(t, aloneDir).address())
	says(t, "policy list --bootstrap-server "+other.Kafka, exitUsage, "is not that of cluster")
	consoleIn(t, "belfry-data/agent")
	says(t, "console whoami", exitUsage, "several consoles .* --dir")
}

func TestConsoleStartsWhenItCannotWriteItsToken(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{nodeTokenFile, nodeContactFile} {
		if err := os.MkdirAll(filepath.Join(dir, consoleFolder, name+".new"), 0o700); err != nil { // so that writing fails, also for root
			t.Fatal(err)
		}
	}
	c := consoleIn(t, dir)
	if !(contact{URL: c.address(), Authority: filepath.Join(c.certDir, certs.AuthorityFile)}).answers(t.Context()) {
		t.Error("the console does not answer")
	}
}

func TestOwnTokenStaysUnlessOthersCouldReadIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "console", "token")
	first, err := ownToken(file)
	if again, _ := ownToken(file); err != nil || again != first {
		t.Fatalf("the token has changed: %v", err)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	next, _ := ownToken(file)
	if kept, err := tokenIn(file); err != nil || kept != next || next == first {
		t.Errorf("a token that others could read is not replaced: %v", err)
	}
}

func TestAuditOfAConsoleHasEachEventOnceWhileMoreArrive(t *testing.T) {
	total := 2499
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		total++
		page := eventPage{Total: total}
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		for i := offset; i < min(total, offset+longestPage); i++ {
			page.Events = append(page.Events, audit.Event{ID: strconv.Itoa(total - i)})
		}
		_ = json.NewEncoder(w).Encode(page) // the client reports it
	}))
	defer server.Close()
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	all, err := (&apiTarget{api: &apiClient{http: server.Client(), url: server.URL}}).events(cmd, audit.Filter{Limit: 3000})
	if err != nil || len(all) != 2500 || all[2499].ID != "1" {
		t.Errorf("%d events, want 2500: %v", len(all), err)
	}
}

func TestUsageByDirectionRateAndShare(t *testing.T) {
	found := map[[2]string]*usageBody{{"a"}: {"a", "", 70, 0}, {"b"}: {"b", "", 20, 500}, {"c"}: {"c", "", 10, 100}}
	for want, f := range map[string]usageFilter{
		"b c a": {top: 9}, "a b": {top: 2, direction: "produce"}, "b c": {top: 9, rate: rateFlag{100}},
		"b a": {top: 9, percent: 50}, "b": {top: 9, percent: 50, direction: "consume"},
	} {
		if got := f.apply(found); !slices.EqualFunc(got, strings.Fields(want), func(u usageBody, name string) bool { return u.User == name }) {
			t.Errorf("%+v: %v, want %s", f, got, want)
		}
	}
}
