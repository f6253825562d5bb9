package console

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/broker/certs"
	"github.com/belfry-mq/belfry/broker/keystore"
)

// fewReceivers keeps at most one receiver, unchecked.
type fewReceivers struct{ all []receiver.Added }

func (f *fewReceivers) Added() []receiver.Added { return f.all }

func (f *fewReceivers) AddReceiver(ctx context.Context, name string, s receiver.Settings, by string) error {
	if len(f.all) > 0 {
		return receiver.ErrConflict
	}
	return f.ChangeReceiver(ctx, name, s, by)
}

func (f *fewReceivers) ChangeReceiver(_ context.Context, name string, s receiver.Settings, by string) error {
	f.all = []receiver.Added{{Name: name, Settings: s, By: by}}
	return nil
}

func (f *fewReceivers) DeleteReceiver(context.Context, string, string) error {
	f.all = nil
	return nil
}

// auditText returns all events as one text.
func (a *api) auditText() string {
	events, err := a.o.Audit.Query(audit.Filter{})
	if err != nil {
		a.t.Fatal(err)
	}
	return fmt.Sprintf("%+v", events)
}

func TestSecretsOfAddedReceiversAreWrittenAndNeverRead(t *testing.T) {
	a := startAPI(t, nil)
	const body = `{"name": "team", "kind": "Email", "to": [" a@example.org", ""], "url": "s3cret", "token": "s3cret", "password": "s3cret", "gateway": "s3cret"}`
	_, created := a.ask(http.MethodPost, "receivers", body)
	if got := a.o.Receivers.Added()[0]; got.Kind != "email" || !slices.Equal(got.To, []string{"a@example.org"}) || got.By != "admin" ||
		got.URL+got.Token+got.Password+got.Gateway != strings.Repeat("s3cret", 4) {
		t.Errorf("the node has got %+v", got)
	}
	a.do(http.MethodPost, "receivers", body, http.StatusConflict, nil)
	_, changed := a.ask(http.MethodPut, "receivers/team", body)
	a.o.Nodes = fewNodes{all: []Node{{Receivers: []receiver.Status{{Queue: "team/email[0]", Receiver: "team/email"}}}}}
	_, listed := a.ask(http.MethodGet, "receivers", "")
	for _, text := range []string{string(created), string(changed), string(listed), a.auditText()} {
		if !strings.Contains(text, "a@example.org") || strings.Contains(text, "s3cret") {
			t.Errorf("want the address and no secret: %s", text)
		}
	}
	a.o.Nodes = fewNodes{apart: true}
	a.do(http.MethodDelete, "receivers/team", "", http.StatusConflict, nil)
	a.o.Nodes = fewNodes{}
	a.do(http.MethodDelete, "receivers/team", "", http.StatusNoContent, nil)
	a.do(http.MethodGet, "receivers/team", "", http.StatusNotFound, nil)
}

type fewUploads struct {
	identity, authorities []byte
	refusal               error
}

func (f *fewUploads) Replace(_ context.Context, identity, authorities []byte) error {
	f.identity, f.authorities = identity, authorities
	return f.refusal
}

func (f *fewUploads) Remove(ctx context.Context) error { return f.Replace(ctx, nil, nil) }

func TestUploadedStoresAreCheckedAndConverted(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodDelete, "certificates/uploaded", "", http.StatusConflict, nil) // beside other software
	kept := &fewUploads{}
	a.o.Uploads = kept
	store := func(made time.Time) (key, trust []byte) {
		authority, err := certs.New("test", made)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := authority.IssueClient("kafka", made)
		if err == nil {
			key, err = keystore.WriteIdentity(cert, "s3cret")
		}
		if err == nil {
			trust, err = keystore.WriteTrustStore([]*x509.Certificate{authority.Certificate(), cert.Leaf}, "s3cret")
		}
		if err != nil {
			t.Fatal(err)
		}
		return key, trust
	}
	key, trust := store(time.Now())
	expired, _ := store(time.Now().AddDate(-30, 0, 0))
	upload := func(fields map[string]any) (int, string) {
		body, _ := json.Marshal(fields) // texts and bytes
		status, answer := a.ask(http.MethodPut, "certificates/uploaded", string(body))
		return status, string(answer)
	}
	for says, fields := range map[string]map[string]any{
		"neither":        {},
		"base64":         {"keystore": "-"},
		"at most 102400": {"truststore": make([]byte, storeBytes+1)},
		"no JKS":         {"keystore": []byte("a letter")},
		"wrong password": {"keystore": key, "keystore_password": "other"},
		"expired":        {"keystore": expired, "keystore_password": "s3cret"},
		"private key":    {"keystore": trust, "keystore_password": "s3cret"},
	} {
		if status, answer := upload(fields); status != http.StatusBadRequest || !strings.Contains(answer, says) || kept.identity != nil {
			t.Errorf("want %q: %d %s", says, status, answer)
		}
	}
	if status, answer := upload(map[string]any{"keystore": key, "keystore_password": "s3cret", "truststore": trust}); status != http.StatusNoContent {
		t.Fatal(status, answer)
	}
	_, err := keystore.ReadIdentity(kept.identity, keystore.PEM, "", "")
	if all, _ := keystore.ReadAuthorities(kept.authorities, keystore.PEM, ""); err != nil || len(all) != 2 {
		t.Errorf("the node has got %d authorities, and %v", len(all), err)
	}
	kept.refusal = UploadError{errors.New("no listener")}
	if status, _ := upload(map[string]any{"truststore": trust}); status != http.StatusConflict || kept.identity != nil {
		t.Errorf("a refusal of the node has the status %d", status)
	}
	events := a.auditText()
	if !strings.Contains(events, "uploadCertificatesSuccess") || strings.Contains(events, "s3cret") ||
		strings.Contains(events, base64.StdEncoding.EncodeToString(key)[:40]) {
		t.Errorf("the audit log has %s", events)
	}
}
