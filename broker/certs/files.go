package certs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Files in the directory of what a node with security=on makes.
const (
	AuthorityFile    = "ca.pem"
	AuthorityKeyFile = "ca-key.pem" // on the node that made the authority alone
	CertificateFile  = "node.pem"
	KeyFile          = "node-key.pem"
	RevokedFile      = "revoked" // what RevokedSetting was when this node last knew it
)

// Replace writes a file so that it is there as a whole or as it was before, after a power cut, too.
func Replace(path string, content []byte, mode os.FileMode) error {
	next := path + ".new"
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	if err := os.Rename(next, path); err != nil {
		return err
	}
	return syncFolder(path)
}

// Remove deletes a file if it is there, so that it stays away after a power cut.
func Remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return syncFolder(path)
}

// syncFolder has the disk know the names in the folder of a file.
func syncFolder(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
