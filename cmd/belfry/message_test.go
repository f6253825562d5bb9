package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// heads reads n lines as head does: as much as there is, of which it uses the beginning.
func heads(t *testing.T, r *os.File, n int) []string {
	t.Helper()
	defer r.Close()
	var got []string
	for b := make([]byte, 8192); len(got) < n; {
		size, err := r.Read(b)
		if err != nil {
			return got
		}
		got = append(got, strings.Split(strings.TrimSuffix(string(b[:size]), "\n"), "\n")...)
	}
	return got[:n]
}

// TestAGroupCommitsWhatTheNextProgramRead cuts the output off again and again: the next run begins with the next message.
func TestAGroupCommitsWhatTheNextProgramRead(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "1")
	does(t, n, numbers(1, 5000), "message", "produce", "orders")
	next := 1
	for _, lines := range []int{5, 1, 700, 3} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		var errOut bytes.Buffer
		done := make(chan int)
		go func() {
			args := []string{"message", "consume", "orders", "--group", "audit", "--follow", "--bootstrap-server", n.Kafka}
			done <- run(t.Context(), args, strings.NewReader(""), w, &errOut)
		}()
		for _, line := range heads(t, r, lines) {
			if line != fmt.Sprint(next) {
				t.Fatalf("got %q, want %d", line, next)
			}
			next++
		}
		if code := <-done; code != exitOK || errOut.Len() > 0 {
			t.Errorf("exit %d: %s", code, &errOut)
		}
		w.Close()
		if out := does(t, n, "", "group", "describe", "audit"); !strings.Contains(out, fmt.Sprintf("Empty, 0 members, lag %d", 5001-next)) {
			t.Errorf("after message %d: %s", next-1, out)
		}
	}
}

func numbers(from, to int) string {
	var b strings.Builder
	for i := from; i <= to; i++ {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

// short is an output that takes so many bytes, as a disk that gets full.
type short struct {
	bytes.Buffer
	room int
}

func (s *short) Write(p []byte) (int, error) {
	n := min(len(p), s.room)
	s.room -= n
	s.Buffer.Write(p[:n])
	if n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, nil
}

func TestAFullDiskTakesTheFirstMessages(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "1")
	does(t, n, numbers(1, 99), "message", "produce", "orders")
	disk := &short{room: 20} // 1 to 9, and half of 10
	args := []string{"message", "consume", "orders", "--group", "audit", "--bootstrap-server", n.Kafka}
	if code := run(t.Context(), args, strings.NewReader(""), disk, io.Discard); code != exitFailed {
		t.Errorf("exit %d though not all could be written", code)
	}
	if out := does(t, n, "", "message", "consume", "orders", "--group", "audit"); !strings.HasPrefix(out, "10\n") {
		t.Errorf("after %q came %.20q", &disk.Buffer, out)
	}
}

// oddMessages have what is hard to write down as text.
func oddMessages() []*kgo.Record {
	return []*kgo.Record{
		{Key: nil, Value: nil},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("k\x00"), Value: []byte("two\nlines <&> \u0085 é")},
		{Key: []byte("\xff\xfe"), Value: []byte("\x80\r")},
		{Value: []byte("h"), Headers: []kgo.RecordHeader{
			{Key: "a", Value: []byte("1")}, {Key: "b", Value: nil}, {Key: "a", Value: []byte("2")}, {Key: "a", Value: []byte{}}, {Key: "b", Value: []byte("\xc3")}, {Key: "", Value: []byte("x")},
		}},
	}
}

func TestJSONKeepsAMessageExactly(t *testing.T) {
	for _, want := range oddMessages() {
		line, err := json.Marshal(bodyOf(want))
		if err != nil {
			t.Fatal(err)
		}
		got, err := messageOf(string(line))
		if err != nil || !reflect.DeepEqual(got.Key, want.Key) || !reflect.DeepEqual(got.Value, want.Value) || !reflect.DeepEqual(got.Headers, want.Headers) || !got.Timestamp.Equal(want.Timestamp) {
			t.Errorf("%s: got %+v, %v, want %+v", line, got, err, want)
		}
	}
}

func FuzzMessageOf(f *testing.F) {
	for _, m := range oddMessages() {
		line, err := json.Marshal(bodyOf(m))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(line))
	}
	f.Fuzz(func(t *testing.T, line string) {
		first, err := messageOf(line)
		if err != nil {
			return
		}
		again, err := json.Marshal(bodyOf(&first))
		if err != nil {
			return // a year of more than four digits
		}
		second, err := messageOf(string(again))
		if err != nil || !bytes.Equal(first.Key, second.Key) || !bytes.Equal(first.Value, second.Value) || len(first.Headers) != len(second.Headers) {
			t.Errorf("%q became %+v, then %+v, %v", line, first, second, err)
		}
	})
}

func TestWhatIsNoMessageInJSON(t *testing.T) {
	for line, want := range map[string]string{
		`{"key":"a"}`:                         `no "value"`,
		`{"vlaue":"a"}`:                       `unknown field "vlaue"`,
		`{"value":{"a":1}}`:                   "no JSON string",
		`{"value":"a"} {}`:                    "one JSON object a line",
		`{"value":"a","value_base64":"YQ=="}`: "want one of them",
		`{"value":"a","timestamp":"today"}`:   `timestamp "today"`,
		`{"value":"a","header_list":[{}]}`:    `header 1: it has no "key"`,
		`{"value":"a","key":7}`:               "its key is a JSON number",
		"{\"value\":\"\xfc\"}":                "not UTF-8",
		"paid":                                "belfry message consume -o json",
	} {
		if _, err := messageOf(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

// TestATopicIsCopiedAsJSON also shows that old fields stay and numbers are numbers.
func TestATopicIsCopiedAsJSON(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "1")
	does(t, n, "", "topic", "create", "copy", "--partitions", "1")
	does(t, n, "", "message", "produce", "orders", "--value", "paid\n", "--key", "17", "--header", "h=1", "--header", "h=2")
	out := does(t, n, "", "message", "consume", "orders", "-o", "json")
	for _, want := range []string{`"partition":0,"offset":0,"message_offset":"0"`, `"headers":{"h":"2"}`, `"header_list":[{"key":"h","value":"1"},{"key":"h","value":"2"}]`} {
		if !strings.Contains(out, want) {
			t.Errorf("no %s in %s", want, out)
		}
	}
	if said := does(t, n, out+"\n", "message", "produce", "copy", "--json", "-o", "json"); !strings.Contains(said, `"messages": 1`) {
		t.Errorf("produced %s", said)
	}
	if copied := does(t, n, "", "message", "consume", "copy", "-o", "json"); strings.Replace(copied, "copy", "orders", 1) != out {
		t.Errorf("got  %s\nwant %s", copied, out)
	}
}

func TestEscapesOfTheSeparator(t *testing.T) {
	for text, want := range map[string]string{`\t`: "\t", `\x1f`: "\x1f", `\u20ac|`: "€|", `\\`: `\`, `\`: `\`, `\d`: `\d`, "\t": "\t", "ü": "ü", `\xff`: "\xff"} {
		if got := unescaped(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// asUTF16 encodes text with the lower byte first.
func asUTF16(text string) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(text)) {
		b.Write([]byte{byte(u), byte(u >> 8)})
	}
	return b.String()
}

// TestFilesAsPeopleSaveThem reads each as standard input: its messages, or the cause and the remedy.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	want := []string{"k=für Müller", "l=12,50 €"}
	text := strings.Join(want, "\n") + "\n"
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	ansi := strings.NewReplacer("ü", "\xfc", "€", "\x80").Replace(crlf)
	for _, c := range []struct {
		name, data, encoding, refusal string
		want                          []string
	}{
		{"plain", text, "", "", want},
		{"CRLF and byte-order mark", "\ufeff" + crlf, "", "", want},
		{"UTF-16", asUTF16("\ufeff" + crlf), "", "", want},
		{"UTF-16 without mark", asUTF16(crlf), "", "--encoding utf-16le", nil},
		{"UTF-16 without mark, named", asUTF16(crlf), "utf-16le", "", want},
		{"Windows-1252", ansi, "", "line 1 of standard input is not UTF-8", nil},
		{"Windows-1252, named", ansi, "windows-1252", "", want},
		{"Windows-1252, as it is", ansi, "binary", "", strings.Split(strings.TrimSuffix(ansi, "\n"), "\n")},
		{"binary", "\x00\x01\xff\n\xfe", "", "", []string{"\x00\x01\xff", "\xfe"}},
		{"unknown", text, "ebcdic", `--encoding "ebcdic" is unknown`, nil},
	} {
		path := filepath.Join(t.TempDir(), "in")
		if err := os.WriteFile(path, []byte(c.data), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		cmd := messageProduce(&client{})
		cmd.SetContext(t.Context())
		cmd.SetIn(f)
		cmd.SetErr(io.Discard)
		var got []string
		l, err := produceFlags{encoding: c.encoding}.lines(cmd)
		if err == nil {
			err = l.each(t.Context(), 1000, func(r kgo.Record) error { got = append(got, string(r.Value)); return nil })
		}
		if c.refusal == "" && err != nil || c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v, want %q %s", c.name, got, err, c.want, c.refusal)
		}
	}
}

// TestForeignTextOfAPipeIsSentAndTold: it cannot be read ahead, and half of it may be there already.
func TestForeignTextOfAPipeIsSentAndTold(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "1")
	code, _, errOut := cli(t, n, "a\nM\xfcller\nM\xfcller\n", "message", "produce", "orders")
	if code != exitOK || strings.Count(errOut, "line 2 is not UTF-8") != 1 || strings.Contains(errOut, "line 3") {
		t.Errorf("exit %d: %s", code, errOut)
	}
	if out := does(t, n, "", "message", "consume", "orders"); out != "a\nM\xfcller\nM\xfcller\n" {
		t.Errorf("got %q", out)
	}
}

// TestTheLargestMessage is taken to the byte, between others.
func TestTheLargestMessage(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "1")
	largest := strings.Repeat("x", longestMessage)
	does(t, n, "a\n"+largest+"\nb\n", "message", "produce", "orders")
	in := bufio.NewReader(strings.NewReader(does(t, n, "", "message", "consume", "orders")))
	for _, want := range []string{"a\n", largest + "\n", "b\n"} {
		if got, err := in.ReadString('\n'); err != nil || got != want {
			t.Errorf("got %d bytes, %v, want %d", len(got), err, len(want))
		}
	}
	if code, _, errOut := cli(t, n, largest+"x", "message", "produce", "orders"); code != exitFailed || !strings.Contains(errOut, "line 1: it is longer than 10485760 bytes") {
		t.Errorf("exit %d: %s", code, errOut)
	}
}

func TestPositionsInTheWordsOfBothCommands(t *testing.T) {
	for text, want := range map[string]string{"earliest": earliest, "beginning": earliest, "latest": latest, "end": latest} {
		if p, err := parsePosition("--from", text, false); err != nil || p.text != want {
			t.Errorf("%s: got %+v, %v", text, p, err)
		}
	}
	if _, err := parsePosition("--from", "-5", false); err == nil {
		t.Error("-5 is taken for an offset")
	}
	if p, err := parsePosition("--to", "-5", true); err != nil || !p.shifted || p.offset != -5 {
		t.Errorf("got %+v, %v", p, err)
	}
}

// TestFollowSurvivesARestart kills the broker while a group and a plain reader follow a topic.
func TestFollowSurvivesARestart(t *testing.T) {
	n := quickNode(t)
	does(t, n, "", "topic", "create", "orders", "--partitions", "2")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	type follower struct {
		out, errOut lines
		code        chan int
	}
	followers := []*follower{{code: make(chan int, 1)}, {code: make(chan int, 1)}}
	for i, more := range [][]string{nil, {"--group", "audit"}} {
		f, args := followers[i], append([]string{"message", "consume", "orders", "--follow", "--bootstrap-server", n.Kafka}, more...)
		go func() { f.code <- run(ctx, args, strings.NewReader(""), &f.out, &f.errOut) }()
	}
	all := func(last int) {
		t.Helper()
		for i, f := range followers {
			f.out.wait(t, func(text string) bool { return strings.Count(text, "\n") >= last })
			if t.Failed() {
				t.Fatalf("follower %d: %s", i, f.errOut.String())
			}
			missing(t, f.out.String(), last)
		}
	}
	does(t, n, keyed(1, 100), "message", "produce", "orders", "--key-separator", ":")
	all(100)
	n.Kill()
	for _, f := range followers {
		f.errOut.wait(t, func(text string) bool { return strings.Contains(text, "waiting for ") })
	}
	n.Launch()
	n.WaitReady()
	does(t, n, keyed(101, 200), "message", "produce", "orders", "--key-separator", ":")
	all(200)
	does(t, n, "", "topic", "alter", "orders", "--partitions", "3")
	does(t, n, numbers(201, 210), "message", "produce", "orders", "--partition", "2")
	all(210)
	interrupt()
	for i, f := range followers {
		if code := <-f.code; code != exitOK || !strings.Contains(f.errOut.String(), "answers again") {
			t.Errorf("follower %d: exit %d: %s", i, code, f.errOut.String())
		}
	}
	if out := does(t, n, "", "group", "describe", "audit"); !strings.Contains(out, "Empty, 0 members, lag 0") {
		t.Error(out)
	}
}

// lines is an output that can be waited for.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
	more chan struct{}
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.more != nil {
		close(l.more)
		l.more = nil
	}
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *lines) wait(t *testing.T, enough func(string) bool) {
	t.Helper()
	limit := time.After(time.Minute)
	for {
		l.mu.Lock()
		text := l.text.String()
		if l.more == nil {
			l.more = make(chan struct{})
		}
		more := l.more
		l.mu.Unlock()
		if enough(text) {
			return
		}
		select {
		case <-more:
		case <-limit:
			t.Errorf("it has stopped after %d lines", strings.Count(text, "\n"))
			return
		}
	}
}

// TestTextCannotSteerATerminal shows keys as text everywhere, and values where a terminal shows them.
func TestTextCannotSteerATerminal(t *testing.T) {
	m := &kgo.Record{Key: []byte("k\x1b[2J\n"), Value: []byte("a\tb\x1b]0;x\a\u009b ü👩\u200d👧\n")}
	for _, c := range []struct {
		form     string
		terminal bool
		want     string
	}{
		{"table", false, string(m.Value) + "\n"},
		{"table", true, "a\tb\\x1b]0;x\\a\\u009b ü👩\u200d👧\n\n"},
		{"wide", false, "\tk\\x1b[2J\\n\t" + string(m.Value) + "\n"},
	} {
		var b bytes.Buffer
		write, err := (&client{output: c.form}).messageWriter(&b, c.terminal)
		if err == nil {
			err = write(m)
		}
		if err != nil || !strings.HasSuffix(b.String(), c.want) {
			t.Errorf("%s: got %q, %v, want %q", c.form, &b, err, c.want)
		}
	}
}

// TestWhatIsWaitedFor tells what brokers and groups say while they start from what stays as it is.
func TestWhatIsWaitedFor(t *testing.T) {
	dial := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for err, want := range map[error]bool{
		kerr.CoordinatorNotAvailable: true, kerr.CoordinatorLoadInProgress: true, kerr.UnknownMemberID: true, kerr.LeaderNotAvailable: true, dial: true, io.EOF: true,
		kerr.GroupAuthorizationFailed: false, kerr.TopicAuthorizationFailed: false, kerr.InconsistentGroupProtocol: false, kerr.GroupMaxSizeReached: false,
	} {
		if got := passing(fmt.Errorf("cannot join: %w", err)); got != want {
			t.Errorf("%v: got %v", err, got)
		}
	}
}

func TestProduceKeepsAnOldTimestamp(t *testing.T) {
	n := quickNode(t)
	cli(t, n, "", "topic", "create", "copy")
	old := time.Now().Add(-time.Hour).Truncate(time.Second)
	if code, _, errOut := cli(t, n, `{"value":"a","timestamp":"`+old.Format(time.RFC3339)+`"}`, "message", "produce", "copy", "--json"); code != exitOK {
		t.Fatal(errOut)
	}
	_, out, _ := cli(t, n, "", "message", "consume", "copy", "-o", "json")
	if got, err := messageOf(out); err != nil || !got.Timestamp.Equal(old) {
		t.Errorf("consumed %s (%v), want the time %v", out, err, old)
	}
}
