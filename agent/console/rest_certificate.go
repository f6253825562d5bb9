package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/broker/keystore"
)

func (s *Server) certificateRoutes() []route {
	const all = "/v2/{project_id}/instances/{instance_id}/certificates"
	return []route{
		read(all, "dms:instance:get", "List the certificates of all nodes, and when they expire", s.certificates),
		read(all+"/authority", "dms:instance:get", "Download the certificate of the cluster's authority, by which clients know its nodes", s.authority),
	}
}

type certificateBody struct {
	Node string `json:"node"`
	Certificate
	Days  int    `json:"days_left" doc:"whole days until it expires; negative: it has"`
	State string `json:"state" doc:"ok, soon (less than 30 days), urgent (less than 7) or expired"`
}

type certificateList struct {
	Total        int               `json:"total"`
	Certificates []certificateBody `json:"certificates"`
	Missing      []string          `json:"missing" doc:"which nodes could not be asked"`
	Authority    bool              `json:"authority" doc:"the cluster has an authority of its own"`
	Uploaded     bool              `json:"uploaded" doc:"a node uses uploaded certificates"`
}

// The alarm rules certificate_expires and certificate_expires_soon have the same limits.
const (
	soon   = 30
	urgent = 7
)

func certificateOf(node string, one Certificate, now time.Time) certificateBody {
	left := one.Expires.Sub(now)
	b := certificateBody{Node: node, Certificate: one, Days: int(left / (24 * time.Hour)), State: "ok"}
	switch {
	case left <= 0:
		b.State, b.Days = "expired", b.Days-1
	case b.Days < urgent:
		b.State = "urgent"
	case b.Days < soon:
		b.State = "soon"
	}
	b.Names, b.Listeners = append([]string{}, b.Names...), append([]string{}, b.Listeners...)
	return b
}

func (s *Server) certificates(c *call, in *page) (*certificateList, error) {
	authorities, err := s.o.Nodes.Authorities()
	if err != nil {
		return nil, err
	}
	nodes, missing := s.o.Nodes.Ask(c)
	all := []certificateBody{}
	for _, n := range nodes {
		for _, one := range n.Certificates {
			all = append(all, certificateOf(n.ID, one, time.Now()))
		}
	}
	if in.Sort == "" {
		in.Sort = "expires"
	}
	name := func(b certificateBody) string {
		return strings.Join(append([]string{b.Node, b.File, b.Subject}, b.Names...), " ")
	}
	shown, total, err := paged(in, all, name, order[certificateBody]{
		"node": func(a, b certificateBody) int {
			return cmp.Or(len(a.Node)-len(b.Node), strings.Compare(a.Node, b.Node))
		},
		"use":     func(a, b certificateBody) int { return strings.Compare(a.Use, b.Use) },
		"expires": func(a, b certificateBody) int { return a.Expires.Compare(b.Expires) },
	})
	uploaded := slices.ContainsFunc(all, func(b certificateBody) bool { return b.Uploaded })
	return &certificateList{total, shown, append([]string{}, missing...), len(authorities) > 0, uploaded}, err
}

// authorityFile is an answer that is no JSON.
type authorityFile struct{}

type authorityIn struct {
	Format string `query:"format" doc:"pem, the default, or jks: a trust store for Java with the password dms@kafka"`
}

func (s *Server) authority(c *call, in *authorityIn) (authorityFile, error) {
	format := cmp.Or(in.Format, "pem")
	if err := oneOf("format", format, "pem", "jks"); err != nil {
		return authorityFile{}, err
	}
	text, err := s.o.Nodes.Authorities()
	if err != nil {
		return authorityFile{}, err
	}
	if len(text) == 0 {
		return authorityFile{}, problemOf(notFound, "this cluster has no authority of its own: security is off")
	}
	if format == "pem" {
		c.raw = &download{"ca.pem", "application/x-pem-file", text}
		return authorityFile{}, nil
	}
	all, err := keystore.ReadAuthorities(text, keystore.PEM, "")
	if err != nil {
		return authorityFile{}, err
	}
	store, err := keystore.WriteTrustStore(all, keystore.ClientPassword)
	c.raw = &download{"truststore.jks", "application/octet-stream", store}
	return authorityFile{}, err
}
