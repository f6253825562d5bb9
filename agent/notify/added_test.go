package notify

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/rules"
)

func add(t *testing.T, e *Engine, name string, s receiver.Settings) {
	t.Helper()
	if err := e.AddReceiver(t.Context(), name, s, "ada"); err != nil {
		t.Fatal(err)
	}
}

func alarmOfRule(rule string, severity rules.Severity, receivers ...string) alarm.Alarm {
	a := diskAlarm(time.Now().Add(-time.Minute))
	a.Rule, a.Severity, a.Receivers = rule, severity, receivers
	return a
}

// rulesTold returns each of these rules as often as a message was about it.
func rulesTold(s *httpSink, all ...string) string {
	var told []string
	for _, rule := range all {
		told = append(told, slices.Repeat([]string{rule}, count(s, `"`+rule+`"`))...)
	}
	return strings.Join(told, " ")
}

// TestWhichAlarmsAnAddedReceiverGets: those that last or come later, by their severity and by what their rules name. The other receivers
// get nothing twice.
func TestWhichAlarmsAnAddedReceiverGets(t *testing.T) {
	t.Parallel()
	own, every, severe, team := newHTTPSink(t), newHTTPSink(t), newHTTPSink(t), newHTTPSink(t)
	synctest.Test(t, func(t *testing.T) {
		e, _ := start(t, Options{Dir: t.TempDir(), Period: 100 * time.Millisecond, Webhook: Webhook{URL: Secret(own.URL)}})
		lasting, watchdog := alarmOfRule("lasting", rules.Critical), alarmOfRule("watchdog", rules.Critical)
		watchdog.Watchdog = true
		ended := []alarm.Alarm{over(alarmOfRule("past", rules.Critical), time.Now(), 1)}
		e.Sync([]alarm.Alarm{lasting, watchdog}, ended)
		settled()
		add(t, e, "every", receiver.Settings{Kind: receiver.Webhook, URL: every.URL})
		add(t, e, "severe", receiver.Settings{Kind: receiver.Webhook, URL: severe.URL, MinSeverity: "major"})
		add(t, e, "team", receiver.Settings{Kind: receiver.Webhook, URL: team.URL, OnlyNamed: true})
		e.Sync([]alarm.Alarm{lasting, watchdog, alarmOfRule("small", rules.Minor), alarmOfRule("named", rules.Minor, "team")}, ended)
		eventually(t, "the new alarms", func() bool { return count(team, `"named"`)+count(every, `"small"`) == 2 })
		settled()
		for sink, want := range map[*httpSink]string{own: "past lasting small", every: "lasting small", severe: "lasting", team: "named"} {
			if got := rulesTold(sink, "past", "lasting", "watchdog", "small", "named"); got != want {
				t.Errorf("a receiver got %q, want %q", got, want)
			}
		}
	})
}

// TestAddedReceiversAreOnEveryNode: also after a restart, and a deleted one is on none, with no secret left.
func TestAddedReceiversAreOnEveryNode(t *testing.T) {
	t.Parallel()
	hook, added := newHTTPSink(t), newHTTPSink(t)
	synctest.Test(t, func(t *testing.T) {
		first, second, join := pair(t, hook)
		one, _ := start(t, first)
		two, stop := start(t, second)
		join(one, two)
		add(t, one, "on-call", receiver.Settings{Kind: receiver.Webhook, URL: added.URL + "/s3cret"})
		eventually(t, "the other node has it", func() bool { return two.HasReceiver("on-call") })
		stop()
		two, _ = start(t, second)
		join(one, two)
		two.Sync([]alarm.Alarm{alarmOfRule("disk", rules.Info)}, nil)
		eventually(t, "the alarm", func() bool { return count(added, `"disk"`) == 1 })
		if err := two.DeleteReceiver(t.Context(), "on-call", "bob"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the deletion", func() bool { return !one.HasReceiver("on-call") && !two.HasReceiver("on-call") })
		if file, err := os.ReadFile(filepath.Join(first.Dir, "receivers")); err != nil || strings.Contains(string(file), "s3cret") {
			t.Errorf("the file has %s, %v", file, err)
		}
	})
}

func TestAddedReceiversOfEachKindTakeATest(t *testing.T) {
	t.Parallel()
	hook, box, phone := newHTTPSink(t), newMailSink(t), newHTTPSink(t)
	e, _ := start(t, Options{Dir: t.TempDir()})
	add(t, e, "hook", receiver.Settings{Kind: receiver.Webhook, URL: hook.URL, Token: "t0ken"})
	add(t, e, "mail", receiver.Settings{
		Kind: receiver.Email, To: []string{"ops@example.org"}, From: "belfry@example.org", Smarthost: box.addr, Username: mailUser, Password: mailPassword,
	})
	gateway := fmt.Sprintf("url: %s\r\nform:\r\n\tto: '{{ .To }}'\r\n", phone.URL)
	add(t, e, "phone", receiver.Settings{Kind: receiver.SMS, To: []string{"+1", "+2"}, Gateway: gateway})
	e.plan().outlets["mail"][0].sender.(*mailer).conf.TLSConfig.CAFile = box.caFile // no system trusts the sink
	var results []string
	for _, trial := range e.Test(t.Context(), "") {
		results = append(results, trial.Queue+trial.Error)
	}
	want := []string{"hook/webhook[0]", "mail/email[0]", "phone/sms[0]", "phone/sms[1]"}
	if !slices.Equal(results, want) || len(phone.taken()) != 2 || len(box.taken()) != 1 || hook.taken()[0].header.Get("Authorization") != "Bearer t0ken" {
		t.Errorf("got %q, want %q", results, want)
	}
}

func TestWrongReceiversAreRefusedWithoutTheirSecrets(t *testing.T) {
	t.Parallel()
	e, _ := start(t, Options{Dir: t.TempDir()})
	hook := receiver.Settings{Kind: receiver.Webhook, URL: "http://127.0.0.1:9/s3cret"}
	add(t, e, "taken", hook)
	for _, name := range []string{"taken", defaultReceiver, nobody} {
		if err := e.AddReceiver(t.Context(), name, hook, "ada"); !errors.Is(err, receiver.ErrConflict) {
			t.Errorf("the name %s: %v", name, err)
		}
	}
	if err := e.AddReceiver(t.Context(), "a/b", hook, "ada"); !errors.Is(err, receiver.ErrWrong) {
		t.Errorf("a name with a slash: %v", err)
	}
	sms := func(gateway string) receiver.Settings {
		return receiver.Settings{Kind: receiver.SMS, To: []string{"+1"}, Gateway: gateway}
	}
	mail := func(to, server, user string) receiver.Settings {
		return receiver.Settings{Kind: receiver.Email, To: []string{to}, From: "b@example.org", Smarthost: server, Username: user, Password: "s3cret"}
	}
	for says, s := range map[string]receiver.Settings{
		`kind is "pager"`:       {Kind: "pager"},
		"min_severity":          {Kind: receiver.Webhook, URL: hook.URL, MinSeverity: "high"},
		"smarthost is no field": {Kind: receiver.Webhook, URL: hook.URL, Smarthost: "a:1"},
		"url is missing":        {Kind: receiver.Webhook, URL: "example.org/s3cret"},
		"want http":             {Kind: receiver.Webhook, URL: "http://[s3cret"},
		"line break":            {Kind: receiver.Webhook, URL: hook.URL, Token: "s3cret\nX: y"},
		"the limit is 16384":    {Kind: receiver.Webhook, URL: hook.URL + strings.Repeat("x", addedBytes)},
		"go together":           mail("a@example.org", "127.0.0.1:9", ""),
		"port":                  mail("a@example.org", "127.0.0.1", "ada"),
		"not an address":        mail("not an address", "127.0.0.1:9", "ada"),
		"gateway is empty":      sms(" "),
		"a mapping":             sms("auth: s3cret"),
		"password_file":         sms("url: http://127.0.0.1:9\nauth: {user: a, password_file: /missing}"),
		"needs vars":            sms("preset: vonage\nvars: {secret: s3cret}"),
		"sms[0]":                sms("url: 'http://[s3cret'"),
	} {
		err := e.AddReceiver(t.Context(), "wrong", s, "ada")
		if !errors.Is(err, receiver.ErrWrong) || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("want %q and no secret: %v", says, err)
		}
	}
	if err := e.ChangeReceiver(t.Context(), defaultReceiver, hook, "ada"); !errors.Is(err, receiver.ErrUnknown) || len(e.Added()) != 1 {
		t.Errorf("a receiver of the settings: %v; there are %d added ones", err, len(e.Added()))
	}
}

func TestSecretsAreKeptOnlyForTheSameServer(t *testing.T) {
	hook := receiver.Settings{Kind: receiver.Webhook, URL: "http://one", Token: "t"}
	mail := receiver.Settings{Kind: receiver.Email, Smarthost: "one:25", Username: "u", Password: "p"}
	for _, c := range []struct {
		before, next receiver.Settings
		want         string // URL, token and password
	}{
		{hook, receiver.Settings{Kind: receiver.Webhook}, "http://one t "},
		{hook, receiver.Settings{Kind: receiver.Webhook, Token: "new"}, "http://one new "},
		{hook, receiver.Settings{Kind: receiver.Webhook, URL: "http://two"}, "http://two  "},
		{hook, receiver.Settings{Kind: receiver.Email}, "  "},
		{mail, receiver.Settings{Kind: receiver.Email, Smarthost: "one:25", Username: "u", TLS: "starttls"}, "  p"},
		{mail, receiver.Settings{Kind: receiver.Email, Smarthost: "two:25", Username: "u"}, "  "},
		{mail, receiver.Settings{Kind: receiver.Email, Smarthost: "one:25", Username: "u", TLS: "none"}, "  "},
	} {
		if s := keepSecrets(c.next, c.before); s.URL+" "+s.Token+" "+s.Password != c.want {
			t.Errorf("%+v gives %+v, want %q", c.next, s, c.want)
		}
	}
}

// FuzzGateway: no text makes the reader panic, or has it name a file of the node.
func FuzzGateway(f *testing.F) {
	f.Add("preset: twilio\nvars: {account: a, from: b}\nauth: {user: a, password: b}")
	f.Add("url: http://127.0.0.1:9\nauth: {token_file: token}")
	f.Fuzz(func(t *testing.T, text string) {
		o, err := optionsOf(receiver.Settings{Kind: receiver.SMS, To: []string{"+1"}, Gateway: text})
		if err == nil && o.SMS[0].Auth.PasswordFile+o.SMS[0].Auth.TokenFile != "" {
			t.Errorf("%q names a file", text)
		}
	})
}
