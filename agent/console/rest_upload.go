package console

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"slices"

	"github.com/belfry-mq/belfry/broker/keystore"
)

// Uploads keeps the certificates that users upload for the listeners of clients, on all nodes.
type Uploads interface {
	// Replace takes a certificate chain with its key, and the authorities of clients' certificates, in PEM. What is nil stays as it is.
	//
	// Errors: UploadError.
	Replace(ctx context.Context, identity, authorities []byte) error
	// Remove goes back to the certificates of the nodes' settings.
	Remove(ctx context.Context) error
}

// UploadError says why a node cannot use certificates. Nothing was changed.
type UploadError struct{ Err error }

func (e UploadError) Error() string { return e.Err.Error() }

// storeBytes bounds an uploaded file. Source: the reference's limit.
const storeBytes = 100 << 10

func (s *Server) uploadRoutes() []route {
	const path, action = "/v2/{project_id}/instances/{instance_id}/certificates/uploaded", "dms:instance:modifyCertificates"
	return []route{
		change(http.MethodPut, path, action, "uploadCertificates", "Replace the key store or trust store of the listeners for clients, on all nodes", s.upload),
		change(http.MethodDelete, path, action, "deleteUploadedCertificates", "Go back to the certificates of the nodes' settings", s.removeUpload),
	}
}

type uploadIn struct {
	Body struct {
		KeyStore      secret `json:"keystore,omitempty" doc:"certificate chain and private key: JKS, PKCS12 or PEM, in base64, at most 100 KB; empty: it stays"`
		StorePassword secret `json:"keystore_password,omitempty"`
		KeyPassword   secret `json:"key_password,omitempty" doc:"if it is another one"`
		TrustStore    secret `json:"truststore,omitempty" doc:"authorities of clients' certificates, likewise"`
		TrustPassword secret `json:"truststore_password,omitempty"`
	}
}

func (s *Server) upload(c *call, in *uploadIn) (none, error) {
	if err := s.checkUploads(); err != nil {
		return none{}, err
	}
	b := &in.Body
	if b.KeyStore == "" && b.TrustStore == "" {
		return none{}, problemOf(badValue, "the body has neither keystore nor truststore")
	}
	var identity, authorities []byte
	err := s.hashing.do(c, func() (err error) { // the password of a store is hashed as often as the store says
		if identity, err = storeAsPEM("keystore", b.KeyStore, in.identity); err == nil {
			authorities, err = storeAsPEM("truststore", b.TrustStore, in.authorities)
		}
		return err
	})
	if err != nil {
		return none{}, err
	}
	return none{}, s.o.Uploads.Replace(c, identity, authorities)
}

func (s *Server) removeUpload(c *call, _ *struct{}) (none, error) {
	if err := s.checkUploads(); err != nil {
		return none{}, err
	}
	return none{}, s.o.Uploads.Remove(c)
}

func (s *Server) checkUploads() error {
	if s.o.Uploads == nil {
		return problemOf(conflict, "this agent is beside a cluster of other software, whose certificates it cannot change")
	}
	return s.checkConnected()
}

// storeAsPEM decodes a field and converts it; nil if it is empty.
func storeAsPEM(field string, encoded secret, convert func([]byte) ([]byte, error)) ([]byte, error) {
	if encoded == "" {
		return nil, nil
	}
	store, err := base64.StdEncoding.DecodeString(string(encoded))
	if err != nil {
		return nil, problemOf(badValue, "%s is not in base64: %v", field, err)
	}
	if len(store) > storeBytes {
		return nil, problemOf(badValue, "%s has %d bytes: want at most %d", field, len(store), storeBytes)
	}
	text, err := convert(store)
	if err != nil {
		return nil, problemOf(badValue, "%v", err)
	}
	return text, nil
}

func (in *uploadIn) identity(store []byte) ([]byte, error) {
	cert, err := keystore.ReadIdentity(store, "", string(in.Body.StorePassword), string(in.Body.KeyPassword))
	if err != nil {
		return nil, err
	}
	chain, key, err := keystore.WritePEM(cert)
	return slices.Concat(chain, key), err
}

func (in *uploadIn) authorities(store []byte) (text []byte, err error) {
	all, err := keystore.ReadAuthorities(store, "", string(in.Body.TrustPassword))
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text, err
}
