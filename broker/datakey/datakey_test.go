package datakey

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/storage"
	"github.com/belfry-mq/belfry/broker/storage/disk"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// secretAt writes a file that only its owner may read.
func secretAt(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, []byte(text+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// key gives the base64 text of a key that is made of one letter.
func key(letter string) string {
	return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32)))
}

func wrapper(t *testing.T, settings map[string]string) Wrapper {
	t.Helper()
	w, err := FromSettings(must(config.Defaults().With(settings)))
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// mock answers as Vault's transit secrets engine does, for the key ring/bells. Its ciphertext is the plaintext with a version before it.
type mock struct {
	*httptest.Server
	version atomic.Int64
	status  atomic.Int64 // of all answers; 0: as it should be
}

func startMock(t *testing.T) *mock {
	m := new(mock)
	m.version.Store(1)
	m.Server = httptest.NewServer(http.HandlerFunc(m.answer))
	t.Cleanup(m.Close)
	return m
}

func (m *mock) answer(w http.ResponseWriter, r *http.Request) {
	var in, data map[string]string
	status := int(m.status.Load())
	if r.Header.Get("X-Vault-Token") != "s.token" || r.Method != http.MethodPost {
		status = http.StatusForbidden
	} else if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		status = http.StatusBadRequest
	}
	switch r.URL.Path {
	case "/v1/ring/encrypt/bells":
		data = map[string]string{"ciphertext": fmt.Sprintf("vault:v%d:%s", m.version.Load(), in["plaintext"])}
	case "/v1/ring/decrypt/bells":
		_, text, ok := strings.Cut(strings.TrimPrefix(in["ciphertext"], "vault:"), ":")
		if !ok {
			status = http.StatusBadRequest
		}
		data = map[string]string{"plaintext": text}
	default:
		status = http.StatusNotFound
	}
	if status != 0 {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(`{"errors":["2 errors occurred:\n\t* no\n\t* never\n\n"]}`))
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"data": data})
}

func (m *mock) settings(t *testing.T) map[string]string {
	return map[string]string{
		"log.encryption.vault.address": m.URL, "log.encryption.vault.key": "ring/bells", "log.encryption.vault.token.file": secretAt(t, "s.token"),
	}
}

// format has storage make a log directory.
func format(t *testing.T, fs disk.FS, dir string, encrypted bool) {
	t.Helper()
	if err := must(storage.Open(storage.Options{FS: fs, Dirs: []string{dir}, Encrypted: encrypted, Now: time.Now})).Close(); err != nil {
		t.Fatal(err)
	}
}

// TestRotation makes a data key and changes what it is encrypted with: from a file to another one, to Vault, to the next version there, and
// back. Each time there is one more data key, and those of before stay.
func TestRotation(t *testing.T) {
	ctx, fs := t.Context(), disk.NewMemory(0)
	vault := startMock(t)
	first := wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("a"))})
	want := must(Open(ctx, fs, "/d", first))
	if again := must(Open(ctx, fs, "/d", first)); len(want) != 1 || !slices.Equal(again, want) {
		t.Fatalf("the first start gets %d keys, the second one others", len(want))
	}
	if other := must(Open(ctx, fs, "/e", first)); slices.Equal(other, want) {
		t.Fatal("two directories have the same key")
	}
	format(t, fs, "/d", true)
	from := first
	for _, to := range []Wrapper{
		wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("b"))}),
		wrapper(t, vault.settings(t)), wrapper(t, vault.settings(t)), first,
	} {
		for range 2 { // the second time as after an interruption
			if err := Rotate(ctx, fs, "/d", from, to); err != nil {
				t.Fatal(err)
			}
			got := must(Open(ctx, fs, "/d", to))
			if len(got) != len(want)+1 || !slices.Equal(got[:len(want)], want) || slices.Contains(want, got[len(want)]) {
				t.Fatalf("with %s there are %d keys after %d", to, len(got), len(want))
			}
			want = got
		}
		text := string(must(disk.ReadFile(must(fs.Open("/d")), storage.DataKeyFile)))
		if version := fmt.Sprintf("vault:v%d:", vault.version.Load()); !strings.Contains(text, to.String()) || strings.Contains(text, "vault:") && !strings.Contains(text, version) {
			t.Errorf("with %s, version %s, the file is %s", to, version, text)
		}
		if _, err := Open(ctx, fs, "/d", from); err == nil && from.String() != to.String() {
			t.Errorf("the keys are still decrypted with %s", from)
		}
		vault.version.Add(1)
		from = to
	}
}

// TestRefusals names what is wrong, and changes nothing.
func TestRefusals(t *testing.T) {
	ctx, fs := t.Context(), disk.NewMemory(0)
	file := wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("a"))})
	format(t, fs, "/plain", false)
	for _, dir := range []string{"/encrypted", "/lost", "/damaged", "/newer"} {
		must(Open(ctx, fs, dir, file))
		format(t, fs, dir, true)
	}
	if err := must(fs.Open("/lost")).Remove(storage.DataKeyFile); err != nil {
		t.Fatal(err)
	}
	for dir, text := range map[string]string{"/damaged": "{", "/newer": `{"version":2}`} {
		if err := disk.WriteAtomic(must(fs.Open(dir)), storage.DataKeyFile, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	closed := wrapper(t, map[string]string{
		"log.encryption.vault.address": "http://127.0.0.1:1", "log.encryption.vault.key": "bells", "log.encryption.vault.token.file": secretAt(t, "s.token"),
	})
	for _, c := range []struct {
		dir  string
		w    Wrapper
		want []string
	}{
		{"/plain", file, []string{`"/plain"`, "not encrypted", "log.encryption", "docs/security.md"}},
		{"/encrypted", nil, []string{`"/encrypted"`, "log.encryption.key.file"}},
		{"/encrypted", wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("b"))}), []string{`"/encrypted"`, file.String(), "another key", "set log.encryption"}},
		{"/lost", file, []string{`"/lost"`, storage.DataKeyFile, "backup"}},
		{"/damaged", file, []string{`"/damaged"`, storage.DataKeyFile, "backup"}},
		{"/newer", file, []string{`"/newer"`, "version 2, expected 1"}},
		{"/new", closed, []string{`"/new"`, "log.encryption.vault.address", "refused"}},
		{"/encrypted", closed, []string{`"/encrypted"`, "log.encryption.vault.address", "refused"}},
	} {
		_, err := Open(ctx, fs, c.dir, c.w)
		if err == nil || errors.Is(err, ErrTrouble) {
			t.Errorf("%s is opened with %v: %v", c.dir, c.w, err)
			continue
		}
		for _, part := range c.want {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s with %v: %q does not say %q", c.dir, c.w, err, part)
			}
		}
	}
	if entries := must(must(fs.Open("/new")).List(".")); len(entries) > 1 || len(entries) == 1 && entries[0].Name != storage.LockFile {
		t.Errorf("a refused directory has %v", entries)
	}
	for dir, want := range map[string]string{"/plain": "not encrypted", "/lost": "backup", "/new": "not encrypted"} {
		if err := Rotate(ctx, fs, dir, file, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the keys of %s are changed: %v", dir, err)
		}
	}
}

// TestVaultRefuses has Vault answer with errors. What to do is in the message, the token is not.
func TestVaultRefuses(t *testing.T) {
	vault := startMock(t)
	for status, want := range map[int]string{
		http.StatusForbidden: "allow it to update ring/encrypt/bells", http.StatusServiceUnavailable: "unseal it", http.StatusNotFound: "enable the transit secrets engine at ring",
		http.StatusBadRequest: "log.encryption.vault.key", http.StatusBadGateway: "status 502 (2 errors occurred: * no * never)", http.StatusOK: "without ciphertext",
	} {
		vault.status.Store(int64(status))
		_, err := Open(t.Context(), disk.NewMemory(0), "/new", wrapper(t, vault.settings(t)))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), vault.URL) || strings.Contains(err.Error(), "s.token") ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("status %d of Vault gives %v", status, err)
		}
	}
}

func TestSettings(t *testing.T) {
	open := secretAt(t, key("a"))
	if err := os.Chmod(open, 0o640); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		settings map[string]string
		want     string
	}{
		"both":            {map[string]string{"log.encryption.key.file": open, "log.encryption.vault.address": "https://vault"}, "both"},
		"half a Vault":    {map[string]string{"log.encryption.vault.address": "https://vault"}, "token.file"},
		"others may read": {map[string]string{"log.encryption.key.file": open}, "chmod 600"},
		"no file":         {map[string]string{"log.encryption.key.file": open + "x"}, "no such file"},
		"no token":        {map[string]string{"log.encryption.vault.address": "https://vault", "log.encryption.vault.key": "bells", "log.encryption.vault.token.file": open}, "chmod 600"},
		"no key":          {map[string]string{"log.encryption.key.file": secretAt(t, "secret words")}, "openssl rand"},
		"a short key":     {map[string]string{"log.encryption.key.file": secretAt(t, "c2VjcmV0")}, "has 6 bytes, expected 32"},
	} {
		w, err := FromSettings(must(config.Defaults().With(c.settings)))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret words") {
			t.Errorf("%s: %v, %v", name, w, err)
		}
	}
	if w, err := FromSettings(config.Defaults()); w != nil || err != nil {
		t.Errorf("without settings there is %v, %v", w, err)
	}
	if _, err := config.Defaults().With(map[string]string{"log.encryption.vault.address": "http://vault.example:8200"}); err == nil {
		t.Error("keys go over the network in plain text")
	}
}

// TestTwoStartsAtOnce: one of them makes the key, both have it.
func TestTwoStartsAtOnce(t *testing.T) {
	fs, w := disk.NewMemory(0), wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("a"))})
	type result struct {
		keys disk.DataKeys
		err  error
	}
	results := make(chan result)
	for range 8 {
		go func() {
			keys, err := Open(context.Background(), fs, "/d", w)
			results <- result{keys, err}
		}()
	}
	var first disk.DataKeys
	for range 8 {
		r := <-results
		switch {
		case errors.Is(r.err, disk.ErrLocked):
		case r.err != nil:
			t.Error(r.err)
		case first == nil:
			first = r.keys
		case !slices.Equal(first, r.keys):
			t.Error("two starts have different keys")
		}
	}
	if first == nil || !slices.Equal(must(Open(t.Context(), fs, "/d", w)), first) {
		t.Error("the key is not kept")
	}
}

func TestFailedDiskIsNoRefusal(t *testing.T) {
	fs := disk.NewFaulty(disk.NewMemory(0), func(op disk.Op) *disk.Fault {
		if op.Name == storage.DataKeyFile+".tmp" {
			return &disk.Fault{Err: syscall.EIO}
		}
		return nil
	})
	if _, err := Open(t.Context(), fs, "/d", wrapper(t, map[string]string{"log.encryption.key.file": secretAt(t, key("a"))})); !errors.Is(err, ErrTrouble) {
		t.Errorf("a failing disk gives %v", err)
	}
}
