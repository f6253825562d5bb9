package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/belfry-mq/belfry/broker/textfile"
)

// place says where a cluster is and how to connect. What is empty is not said.
type place struct {
	Servers []string `yaml:"bootstrap-server,omitempty"`
	File    string   `yaml:"command-config,omitempty"` // with properties of a Kafka client
	API     apiPlace `yaml:",inline"`
}

// contexts are the clusters that a user has named. They are kept in a file of the user's configuration directory.
type contexts struct {
	Current string           `yaml:"current,omitempty"`
	Named   map[string]place `yaml:"contexts,omitempty"`

	path string
}

// loadContexts reads them; without a file there are none.
func loadContexts() (*contexts, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return nil, fmt.Errorf("cannot find the folder of contexts: %w", err)
	}
	c := &contexts{Named: map[string]place{}, path: filepath.Join(dir, "belfry", "contexts.yaml")}
	text, err := textfile.ReadYAML(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read contexts: %w", err)
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(c); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("cannot read contexts: %w", textfile.Syntax(text, c.path, err))
	}
	if c.Named == nil {
		c.Named = map[string]place{}
	}
	return c, nil
}

// save replaces the file. After a crash there is the old one or the new one.
func (c *contexts) save() (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot save contexts: %w", err)
		}
	}()
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(c.path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(c.path), "contexts-*.new") // only its owner may read it
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), c.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func (c *contexts) names() []string { return slices.Sorted(maps.Keys(c.Named)) }

func (c *contexts) find(name string) (place, error) {
	if p, ok := c.Named[name]; ok {
		return p, nil
	}
	if len(c.Named) == 0 {
		return place{}, usageError{fmt.Errorf("there is no context %q, nor any other: `belfry context add` makes one", name)}
	}
	return place{}, usageError{fmt.Errorf("there is no context %q, only %s", name, strings.Join(c.names(), ", "))}
}
