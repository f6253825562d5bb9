package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/broker/storage"
	"github.com/belfry-mq/belfry/broker/storage/disk"
)

// Names in the agent's folder. Each part of the agent has one.
const (
	stateLock    = ".lock"
	auditFolder  = "audit"
	tasksFolder  = "tasks"
	notifyFolder = "notify"
	guardFile    = "guard"
	alarmFile    = "alarms"
	ruleFile     = "rules"        // alarm rules that were changed while the nodes ran
	uploadFile   = "certificates" // that were uploaded
	clusterFile  = "cluster"

	historyFolder = "history"
)

// takeState makes the agent's folder if needed, and takes it for this process until the Closer is closed.
//
// Errors: another agent has it; it holds data of Apache Kafka, which stays as it is.
func takeState(dir string) (io.Closer, error) {
	if err := storage.CheckOwner(os.DirFS(dir), dir); errors.As(err, new(*storage.KafkaError)) {
		return nil, fmt.Errorf("cannot keep the agent's state: %w", err)
	}
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	d, err := disk.Real{}.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("cannot open the agent's folder %q: %w", dir, err)
	}
	lock, err := d.Lock(stateLock)
	if err = errors.Join(err, d.Close()); errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("cannot use the agent's folder %q: another belfry process uses it: stop that one, or give this one folders of its own (log.dirs, agent.state.dir)", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock the agent's folder %q: %w", dir, err)
	}
	return lock, nil
}

// clusterOfNode gives the ID of the cluster that a node's log directories belong to: "" for a new node, nil if it is not
// known, because meta.properties is lost or damaged.
func clusterOfNode(dirs []string) *string {
	id := storage.ClusterIn(dirs)
	if id != "" {
		return &id
	}
	for _, dir := range dirs {
		if entries, err := os.ReadDir(dir); len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return &id
}

// clusterOfState gives the ID of the cluster whose alarms the agent's folder has; "" if that is not known.
func clusterOfState(dir string) string {
	raw, err := checkpoint.New(filepath.Join(dir, alarmFile), "alarm").Load()
	if err != nil {
		return "" // the alarms say themselves what is wrong with them
	}
	var kept struct {
		Instance string `json:"instance"`
	}
	if json.Unmarshal(raw, &kept) != nil {
		return ""
	}
	return kept.Instance
}

// setStateApart moves the state of another cluster into a folder beside it, so that its alarms are not taken for those of
// the cluster that is watched. Requires: the agent's folder is taken. What names the cluster goes last: a start after a
// crash then goes on with it.
func setStateApart(dir, old, watched string, log *slog.Logger) error {
	name := "of-" + url.PathEscape(old)
	apart := filepath.Join(dir, fmt.Sprintf("%.100s-%d", name, time.Now().UnixNano()))
	if err := os.Mkdir(apart, 0o700); err != nil {
		return fmt.Errorf("cannot set the agent's state of cluster %q apart: %w", old, err)
	}
	for _, name := range []string{guardFile, tasksFolder, notifyFolder, auditFolder, historyFolder, ruleFile, uploadFile, alarmFile, clusterFile} {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(apart, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot set the agent's state of cluster %q apart: %w", old, err)
		}
	}
	log.Warn("the agent's folder held the alarms of another cluster; they are kept apart, and this cluster begins without any", "cluster", watched, "other", old, "kept", apart)
	return nil
}
