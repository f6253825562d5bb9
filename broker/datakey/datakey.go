// Package datakey keeps the keys by which log directories are encrypted.
//
// Each directory has data keys of its own: one from its first start on, and a further one from each rotation. They are in a file there,
// wrapped: encrypted with another key, which is in a file elsewhere or never leaves a Vault. To change that key, or to use its newest
// version, is to wrap the data keys again; messages stay as they are.
//
// Invariant: no data key that a file may be encrypted with is ever removed.
package datakey

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/storage"
	"github.com/belfry-mq/belfry/broker/storage/disk"
)

// Wrapper encrypts data keys with a key that is not in the log directory.
type Wrapper interface {
	// String names the key; it is not secret.
	String() string
	Wrap(ctx context.Context, secret []byte) (string, error)
	// Unwrap returns what Wrap was called with.
	Unwrap(ctx context.Context, wrapped string) ([]byte, error)
}

// FromSettings returns the Wrapper that a node's settings name, nil if its log directories are not to be encrypted.
//
// Errors: settings that do not belong together; the file with the key or the token cannot be used.
func FromSettings(v *config.Values) (Wrapper, error) {
	file, address := v.String("log.encryption.key.file"), v.String("log.encryption.vault.address")
	key, token := v.String("log.encryption.vault.key"), v.String("log.encryption.vault.token.file")
	switch {
	case file != "" && address+key+token != "":
		return nil, errors.New("log.encryption.key.file and log.encryption.vault.* are both set: keep the one by which the data keys are encrypted")
	case file != "":
		return readKeyFile(file)
	case address+key+token == "":
		return nil, nil
	case address == "" || key == "" || token == "":
		return nil, errors.New("to encrypt with a key of Vault, set all of log.encryption.vault.address, log.encryption.vault.key and log.encryption.vault.token.file")
	}
	if _, err := secretFile("log.encryption.vault.token.file", token); err != nil {
		return nil, err
	}
	return newVault(address, key, token), nil
}

// Open returns the data keys of a log directory that is called path; a new directory gets one. It returns none if the directory is not to
// be encrypted, because w is nil.
//
// Errors: ErrTrouble for those of the disk. All others are refusals that say what to do, and nothing was changed.
func Open(ctx context.Context, fs disk.FS, path string, w Wrapper) (keys disk.DataKeys, err error) {
	if _, err := storage.ClusterOf(fs, []string{path}); err != nil {
		return nil, err // its meta.properties is damaged
	}
	d, err := fs.Open(path)
	if err != nil {
		return nil, trouble(path, err)
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	holds, encrypted, err := storage.HoldsData(d)
	switch {
	case err != nil:
		return nil, trouble(path, err)
	case w == nil && encrypted:
		return nil, fmt.Errorf("cannot use log directory %q: its messages are encrypted, and no key is set: set log.encryption.key.file or log.encryption.vault.* as before", path)
	case w == nil:
		return nil, nil
	case holds && !encrypted:
		return nil, fmt.Errorf("cannot encrypt log directory %q: it has messages that are not encrypted; nothing was changed: remove log.encryption.* from the settings, "+
			"or replace the node by a new one that encrypts, which gets the messages from the others (docs/security.md, \"Encrypted disks\")", path)
	}
	f, err := read(d, path)
	if disk.IsAbsent(err) && !encrypted {
		return create(ctx, d, path, w)
	}
	if disk.IsAbsent(err) {
		return nil, fmt.Errorf("cannot use log directory %q: its messages are encrypted, and %s with the data keys is missing: restore the file from a backup", path, storage.DataKeyFile)
	}
	if err != nil {
		return nil, err
	}
	return f.unwrap(ctx, w)
}

// Rotate gives a log directory a new data key and encrypts all its data keys with the key of `to`. The node may run meanwhile; from its
// next start on it encrypts new files with the new data key. If it was interrupted in some of the directories, it may be called again.
//
// Errors: the directory is not encrypted; neither key fits; the disk's.
func Rotate(ctx context.Context, fs disk.FS, path string, from, to Wrapper) (err error) {
	d, err := fs.Open(path)
	if err != nil {
		return trouble(path, err)
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if _, encrypted, err := storage.HoldsData(d); err != nil {
		return trouble(path, err)
	} else if !encrypted {
		return fmt.Errorf("cannot change the key of log directory %q: it is not encrypted", path)
	}
	// Why: of two rotations at a time, one would remove the data key of the other, which the node may use already.
	lock, err := d.Lock(storage.DataKeyFile + storage.LockFile)
	if errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("cannot change the key of log directory %q: another command does: wait for it", path)
	}
	if err != nil {
		return trouble(path, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	f, err := read(d, path)
	if disk.IsAbsent(err) {
		return fmt.Errorf("cannot change the key of log directory %q: %s is missing: restore the file from a backup", path, storage.DataKeyFile)
	}
	if err != nil {
		return err
	}
	keys, err := f.unwrap(ctx, from)
	if err != nil {
		var again error
		if keys, again = f.unwrap(ctx, to); again != nil {
			return err
		}
	}
	return write(ctx, d, path, append(keys, newKey()), to)
}

// create makes the data key of a new directory. Why under the lock: of two processes that are started on the same directory one would
// replace the key that the other one encrypts with.
func create(ctx context.Context, d disk.Dir, path string, w Wrapper) (keys disk.DataKeys, err error) {
	lock, err := d.Lock(storage.LockFile)
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("cannot open log directory %q: %w: stop the other broker, or give this one a directory of its own", path, err)
	}
	if err != nil {
		return nil, trouble(path, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if f, err := read(d, path); err == nil {
		return f.unwrap(ctx, w)
	} else if !disk.IsAbsent(err) {
		return nil, err
	}
	keys = disk.DataKeys{newKey()}
	if err := write(ctx, d, path, keys, w); err != nil {
		return nil, err
	}
	return keys, nil
}

func newKey() (k disk.DataKey) {
	_, _ = rand.Read(k.ID[:]) // it never fails
	_, _ = rand.Read(k.Secret[:])
	return k
}

// ErrTrouble tells that a disk could not be read or written.
var ErrTrouble = errors.New("the disk has failed")

func trouble(path string, err error) error {
	return fmt.Errorf("cannot open the data keys of log directory %q: %w: %w", path, ErrTrouble, err)
}

// file is the content of a directory's file.
type file struct {
	Version int    `json:"version"`
	Wrapper string `json:"wrapped_by"`
	// Wrapped is what Wrapper made of the keys: ID and secret of each, the oldest first.
	Wrapped string `json:"wrapped"`

	path string // of the directory
}

// read returns the content of the file of a directory.
// Errors: disk.IsAbsent; ErrTrouble; a damaged file.
func read(d disk.Dir, path string) (*file, error) {
	b, err := disk.ReadFile(d, storage.DataKeyFile)
	if disk.IsAbsent(err) {
		return nil, err
	}
	if err != nil {
		return nil, trouble(path, err)
	}
	f := &file{path: path}
	if err := json.Unmarshal(b, f); err != nil {
		return nil, f.damaged(err)
	}
	if f.Version != 1 {
		return nil, fmt.Errorf("cannot use log directory %q: its %s is of version %d, expected 1: start the version of Belfry that wrote it", path, storage.DataKeyFile, f.Version)
	}
	return f, nil
}

func (f *file) damaged(err error) error {
	return fmt.Errorf("cannot use log directory %q: its %s is damaged (%w): restore the file from a backup", f.path, storage.DataKeyFile, err)
}

// unwrap returns the data keys.
func (f *file) unwrap(ctx context.Context, w Wrapper) (keys disk.DataKeys, err error) {
	b, err := w.Unwrap(ctx, f.Wrapped)
	if err != nil {
		other := ""
		if f.Wrapper != w.String() {
			other = ", which are encrypted with " + f.Wrapper + ","
		}
		return nil, fmt.Errorf("cannot decrypt the data keys of log directory %q%s with %s: %w", f.path, other, w, err)
	}
	var k disk.DataKey
	size := len(k.ID) + len(k.Secret)
	if len(b) == 0 || len(b)%size != 0 {
		return nil, f.damaged(fmt.Errorf("keys of %d bytes, expected a multiple of %d", len(b), size))
	}
	for one := range slices.Chunk(b, size) {
		copy(k.Secret[:], one[copy(k.ID[:], one):])
		keys = append(keys, k)
	}
	return keys, nil
}

// write replaces the file of a directory. Why it decrypts the keys before: without them the messages would be lost.
func write(ctx context.Context, d disk.Dir, path string, keys disk.DataKeys, w Wrapper) error {
	var plain []byte
	for _, k := range keys {
		plain = append(append(plain, k.ID[:]...), k.Secret[:]...)
	}
	wrapped, err := w.Wrap(ctx, plain)
	if err == nil {
		var again []byte
		if again, err = w.Unwrap(ctx, wrapped); err == nil && !bytes.Equal(again, plain) {
			err = errors.New("it does not return what it was given")
		}
	}
	if err != nil {
		return fmt.Errorf("cannot encrypt the data keys of log directory %q with %s: %w", path, w, err)
	}
	b, err := json.MarshalIndent(file{Version: 1, Wrapper: w.String(), Wrapped: wrapped}, "", "  ")
	if err != nil {
		return err
	}
	if err := disk.WriteAtomic(d, storage.DataKeyFile, append(b, '\n')); err != nil {
		return trouble(path, err)
	}
	return nil
}
