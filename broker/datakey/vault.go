package datakey

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// vault wraps with a key that never leaves a HashiCorp Vault, or another server with the HTTP API of its transit secrets engine.
// Source: Vault's API documentation, "HTTP API" and "Transit secrets engine": encrypt and decrypt.
type vault struct {
	address   string
	mount     string // with the namespace before it, if there is one
	key       string
	tokenFile string
	client    http.Client
}

const (
	// vaultTimeout bounds one request, so that a node that cannot start says so soon.
	vaultTimeout = 10 * time.Second
	mostAnswer   = 1 << 20
)

// newVault takes the key as NAME, MOUNT/NAME or NAMESPACE/MOUNT/NAME. Without a mount it is transit.
func newVault(address, key, tokenFile string) *vault {
	v := &vault{address: strings.TrimSuffix(address, "/"), mount: "transit", key: key, tokenFile: tokenFile}
	if at := strings.LastIndexByte(key, '/'); at >= 0 {
		v.mount, v.key = strings.Trim(key[:at], "/"), key[at+1:]
	}
	v.client = http.Client{Timeout: vaultTimeout, CheckRedirect: sameScheme}
	return v
}

// sameScheme lets a standby redirect the request, which has the token, to the active server, but not from https to http.
func sameScheme(r *http.Request, via []*http.Request) error {
	if len(via) > 3 || r.URL.Scheme != via[0].URL.Scheme {
		return fmt.Errorf("it redirects to %s", r.URL.Redacted())
	}
	return nil
}

func (v *vault) String() string { return fmt.Sprintf("the key %s/%s of Vault", v.mount, v.key) }

func (v *vault) Wrap(ctx context.Context, secret []byte) (string, error) {
	return v.call(ctx, "encrypt", "plaintext", base64.StdEncoding.EncodeToString(secret), "ciphertext")
}

func (v *vault) Unwrap(ctx context.Context, wrapped string) ([]byte, error) {
	text, err := v.call(ctx, "decrypt", "ciphertext", wrapped, "plaintext")
	if err != nil {
		return nil, err
	}
	secret, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("the plaintext that Vault returns is not base64") // without err, which would show some of it
	}
	return secret, nil
}

// call sends one field and returns one of the answer.
func (v *vault) call(ctx context.Context, operation, field, value, want string) (string, error) {
	r, err := v.request(ctx, operation, map[string]string{field: value})
	if err != nil {
		return "", err
	}
	answer, err := v.client.Do(r)
	if err != nil {
		return "", v.unreachable(err)
	}
	defer answer.Body.Close()
	b, err := io.ReadAll(io.LimitReader(answer.Body, mostAnswer))
	if err != nil {
		return "", v.unreachable(err)
	}
	var got struct {
		Data   map[string]any `json:"data"`
		Errors []string       `json:"errors"`
	}
	err = json.Unmarshal(b, &got)
	if answer.StatusCode != http.StatusOK {
		return "", v.refused(answer.StatusCode, operation, got.Errors)
	}
	text, ok := got.Data[want].(string)
	if err != nil || !ok || text == "" {
		return "", fmt.Errorf("%s answers without %s: set log.encryption.vault.address to a Vault", v.address, want)
	}
	return text, nil
}

func (v *vault) request(ctx context.Context, operation string, fields map[string]string) (*http.Request, error) {
	token, err := secretFile("log.encryption.vault.token.file", v.tokenFile)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	at, err := url.JoinPath(v.address, "v1", v.mount, operation, url.PathEscape(v.key))
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, at, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Close = true // there is nothing more to ask for a long time
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Vault-Token", token)
	r.Header.Set("X-Vault-Request", "true") // a Vault Proxy may want it
	return r, nil
}

func (v *vault) unreachable(err error) error {
	return fmt.Errorf("no answer from the Vault at log.encryption.vault.address (limit: %s): %w: start it, or correct the address", vaultTimeout, err)
}

// refused says what to do about an answer that is no success.
func (v *vault) refused(status int, operation string, why []string) error {
	remedy := "see Vault's own log"
	switch status {
	case http.StatusBadRequest:
		remedy = fmt.Sprintf("check that log.encryption.vault.key, %s/%s, is the key of before and still has the version that is needed", v.mount, v.key)
	case http.StatusForbidden:
		remedy = fmt.Sprintf("put a valid token into %s, and allow it to update %s/%s/%s", v.tokenFile, v.mount, operation, v.key)
	case http.StatusNotFound:
		remedy = fmt.Sprintf("enable the transit secrets engine at %s, or correct log.encryption.vault.key", v.mount)
	case http.StatusServiceUnavailable:
		remedy = "it is sealed or in maintenance: unseal it"
	}
	said := strings.Join(strings.Fields(strings.Join(why, "; ")), " ") // Vault lists several errors on several lines
	return fmt.Errorf("the Vault at %s refuses with status %d (%s): %s", v.address, status, said, remedy)
}
