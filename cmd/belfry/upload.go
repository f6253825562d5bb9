package main

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/agent/gossip"
	"github.com/belfry-mq/belfry/agent/replicated"
	"github.com/belfry-mq/belfry/broker"
)

// uploads brings the certificates that a user uploads at one node's console to the brokers of all nodes.
type uploads struct {
	broker *broker.Broker
	all    *replicated.Map[upload] // has one entry
	one    sync.Mutex              // held during a change, so that what was checked is what is kept
}

var _ console.Uploads = (*uploads)(nil)

// upload is what nodes keep and exchange. Without certificates it says that those of the settings are used.
type upload struct {
	Identity    []byte    `json:"identity,omitempty"`
	Authorities []byte    `json:"authorities,omitempty"`
	Revision    uint64    `json:"revision"`
	At          time.Time `json:"at"`
}

// Header implements replicated.Entry.
func (u upload) Header() replicated.Header { return replicated.Header{Revision: u.Revision, At: u.At} }

// openUploads reads the file in the agent's folder. The mesh may be nil.
func openUploads(dir string, b *broker.Broker, mesh *gossip.Mesh, log *slog.Logger) (u *uploads, err error) {
	u = &uploads{broker: b}
	o := replicated.Options{
		What: "uploaded certificates", Store: checkpoint.New(filepath.Join(dir, uploadFile), "certificates"), Apply: u.apply, Logger: log,
	}
	if mesh != nil {
		o.Tell = func(b []byte) { mesh.Tell(uploadState, b) }
	}
	if u.all, err = replicated.Open[upload](o); err != nil {
		return nil, err
	}
	if mesh != nil {
		mesh.Add(uploadState, u.all)
	}
	if err := u.apply(context.Background()); err != nil { // a crash may have come between saving and applying
		log.Error("the broker does not use the certificates that were uploaded last: upload them again", "err", err)
	}
	return u, nil
}

// Replace implements console.Uploads.
func (u *uploads) Replace(ctx context.Context, identity, authorities []byte) error {
	u.one.Lock()
	defer u.one.Unlock()
	next, _ := u.all.Find("")
	if identity != nil {
		next.Identity = identity
	}
	if authorities != nil {
		next.Authorities = authorities
	}
	if err := u.broker.CheckUpload(broker.Upload{Identity: next.Identity, Authorities: next.Authorities}); err != nil {
		return console.UploadError{Err: err}
	}
	return u.put(ctx, next)
}

// Remove implements console.Uploads.
func (u *uploads) Remove(ctx context.Context) error {
	u.one.Lock()
	defer u.one.Unlock()
	return u.put(ctx, upload{})
}

func (u *uploads) put(ctx context.Context, next upload) error {
	return u.all.Put(ctx, "", func(revision uint64) upload {
		next.Revision, next.At = revision, time.Now().UTC()
		return next
	})
}

// apply gives the broker the newest upload. Without any the broker keeps what it has: the agent's file may be lost.
func (u *uploads) apply(context.Context) error {
	last, ok := u.all.Find("")
	if !ok {
		return nil
	}
	return u.broker.UseUpload(broker.Upload{Identity: last.Identity, Authorities: last.Authorities})
}
