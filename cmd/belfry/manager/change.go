package manager

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/agent/outage"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/cmd/belfry/local"
	"github.com/belfry-mq/belfry/cmd/belfry/roll"
)

// mostExtensions is how often the storage of an instance can grow. Source: product specification, "Flavors and limits".
const mostExtensions = 20

// Extend implements console.Clusters.
func (m *Manager) Extend(id string, e console.Extension, begin console.Begin) error {
	if e.Flavor != "" {
		if err := m.fits(id, e); err != nil {
			return err
		}
	}
	one, err := m.take(id, console.Extending, whole(func(one *instance) error { return m.checkExtension(one, e) }))
	if err != nil {
		return err
	}
	return m.do(one, console.ExtendFailed, begin, func(ctx context.Context, l *local.Cluster, report report) error {
		if e.Flavor != "" && e.Flavor != one.Flavor {
			if err := m.changeFlavor(ctx, one, l, e.Flavor, report); err != nil {
				return err
			}
		}
		if e.StorageGB > one.StorageGB {
			report(50, fmt.Sprintf("storage grows to %d GB", e.StorageGB))
			brokers := max(one.Brokers, e.Brokers)
			if err := m.setCapacity(ctx, one, l, capacity(e.StorageGB, brokers)); err != nil {
				return err
			}
			if err := m.change(one, func(r *record) { r.StorageGB, r.Grown = e.StorageGB, r.Grown+1 }); err != nil {
				return err
			}
		}
		return m.addBrokers(ctx, one, l, e.Brokers, report)
	})
}

// checkExtension refuses what an instance cannot become.
func (m *Manager) checkExtension(one *instance, e console.Extension) error {
	switch {
	case one.Status != console.Running && one.Status != console.ExtendFailed:
		return refusal("instance %s is %s (%s): restart it first", one.Name, one.Status, one.Reason)
	case e.Brokers != 0 && e.Brokers < one.Brokers:
		return refusal("new_broker_num is %d: the instance has %d brokers, and they can only be added", e.Brokers, one.Brokers)
	case e.StorageGB != 0 && e.StorageGB < one.StorageGB:
		return refusal("new_storage_space is %d GB: the instance has %d GB, and it can only grow", e.StorageGB, one.StorageGB)
	case e.StorageGB > one.StorageGB && one.Grown >= mostExtensions:
		return refusal("the storage was extended %d times, the limit", one.Grown)
	case max(e.Brokers, one.Brokers) == one.Brokers && max(e.StorageGB, one.StorageGB) == one.StorageGB && (e.Flavor == "" || e.Flavor == one.Flavor):
		return refusal("instance %s is as it is wanted already", one.Name)
	}
	flavor := one.Flavor
	if e.Flavor != "" {
		flavor = e.Flavor
	}
	if err := checkFlavor(flavor, max(e.Brokers, one.Brokers), max(e.StorageGB, one.StorageGB)); err != nil {
		return err
	}
	if e.StorageGB > one.StorageGB {
		return m.roomLocked(e.StorageGB - one.StorageGB)
	}
	return nil
}

// askLimit is how long a cluster may take to say how many partitions it has.
const askLimit = 10 * time.Second

// fits refuses a flavor whose limit the instance's partitions exceed.
func (m *Manager) fits(id string, e console.Extension) error {
	one, ok := m.Find(id)
	at := slices.IndexFunc(config.Flavors(), func(f config.Flavor) bool { return f.Name == e.Flavor })
	if !ok || at < 0 || e.Flavor == config.Custom {
		return nil // what comes next says what is wrong, if so
	}
	var partitions int
	err := m.withFolder(one.ID, func(l *local.Cluster) error {
		return asked(l, func(ctx context.Context, a *admin.Client) error {
			topics, err := a.Topics(ctx)
			for _, t := range topics {
				if !t.Internal {
					partitions += len(t.Partitions)
				}
			}
			return err
		})
	})
	if err != nil {
		return refusal("cannot see how many partitions the instance has, which the flavor limits: %v", err)
	}
	if limit := config.Flavors()[at].PartitionsPerBroker * max(e.Brokers, one.Brokers); partitions > limit {
		return refusal("the instance has %d partitions: the flavor %s allows %d with %d brokers", partitions, e.Flavor, limit, max(e.Brokers, one.Brokers))
	}
	return nil
}

// asked does something with a connection to the cluster.
func asked(l *local.Cluster, do func(context.Context, *admin.Client) error) error {
	o, err := l.Reach()
	if err != nil {
		return err
	}
	a, err := admin.Open(o)
	if err != nil {
		return err
	}
	defer a.Close()
	ctx, cancel := context.WithTimeout(context.Background(), askLimit)
	defer cancel()
	return do(ctx, a)
}

func (m *Manager) changeFlavor(ctx context.Context, one *instance, l *local.Cluster, flavor string, report report) error {
	if err := m.set(ctx, one, l, "instance.flavor", flavor); err != nil {
		return err
	}
	if err := m.roll(ctx, one, l, console.Restart{Offline: true}, report); err != nil {
		return err
	}
	return m.change(one, func(r *record) { r.Flavor = flavor })
}

// setCapacity gives each broker another share of the storage: at once, and to brokers that come later.
func (m *Manager) setCapacity(ctx context.Context, one *instance, l *local.Cluster, bytes string) error {
	if err := m.set(ctx, one, l, "storage_capacity", bytes); err != nil {
		return err
	}
	return asked(l, func(_ context.Context, a *admin.Client) error {
		return a.ChangeSettings(ctx, admin.SettingsChange{Set: map[string]*string{"storage_capacity": &bytes}})
	})
}

// addBrokers adds them one by one, each with as much storage as the others have.
func (m *Manager) addBrokers(ctx context.Context, one *instance, l *local.Cluster, want int, report report) error {
	first := one.Brokers
	for one.Brokers < want {
		report(100*float64(one.Brokers-first)/float64(want-first), fmt.Sprintf("broker %d of %d joins", one.Brokers+1, want))
		if err := m.addBroker(ctx, one, l); err != nil {
			return err
		}
	}
	return nil
}

// Restart implements console.Clusters. A cluster that does not run is started.
func (m *Manager) Restart(id string, r console.Restart, begin console.Begin) error {
	status := console.Restarting
	one, err := m.take(id, status, whole(func(*instance) error { return nil }))
	if err != nil {
		return err
	}
	return m.do(one, console.Faulty, begin, func(ctx context.Context, l *local.Cluster, report report) error {
		running := slices.ContainsFunc(l.Status(ctx), func(s local.State) bool { return s.PID != 0 })
		if !running {
			return m.start(ctx, one, l, nil, report)
		}
		return m.roll(ctx, one, l, r, report)
	})
}

const (
	progressFile = "restart.json"
	stepLimit    = 10 * time.Minute // of each wait of a rolling restart
)

// roll restarts brokers one after the other.
func (m *Manager) roll(ctx context.Context, one *instance, l *local.Cluster, r console.Restart, report report) error {
	o, err := l.Reach()
	if err != nil {
		return err
	}
	connection, err := roll.Connect(o)
	if err != nil {
		return err
	}
	defer connection.Close()
	file := filepath.Join(l.Dir(), progressFile)
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) { // of an earlier one that did not end
		return err
	}
	steps := &steps{report: report, all: len(r.Brokers)}
	if steps.all == 0 {
		steps.all = one.Brokers
	}
	options := roll.Options{Cluster: connection, File: file, Out: steps, Limit: stepLimit, Only: r.Brokers, Restart: func(ctx context.Context, member cluster.Member) error {
		steps.begun++
		node := int(member.ID)
		switch x, err := m.machineOf(one, node); {
		case err != nil:
			return err
		case x != nil:
			return x.order(ctx, "/restart", map[string]any{"instance_id": one.ID, "node_id": node})
		}
		return l.Restart(ctx, node)
	}}
	if r.Offline {
		options.Accept = []outage.Kind{outage.Offline}
	}
	if local.Voters(one.Brokers) == 1 { // no wait makes the only voter safe to stop
		options.Accept = append(options.Accept, outage.Quorum)
	}
	_, err = roll.Run(ctx, options)
	return errors.Join(err, m.learn(ctx, one, l))
}

// steps reports the lines of a rolling restart.
type steps struct {
	report     report
	begun, all int
}

// Write implements io.Writer for whole lines. Each begins with the time since the start, which the task has, too.
func (s *steps) Write(b []byte) (int, error) {
	if _, text, ok := strings.Cut(strings.TrimSpace(string(bytes.TrimSpace(b))), " s  "); ok {
		s.report(100*float64(max(0, s.begun-1))/float64(s.all), text)
	}
	return len(b), nil
}

// Delete implements console.Clusters.
func (m *Manager) Delete(id string, begin console.Begin) error {
	one, err := m.take(id, console.Deleting, whole(func(*instance) error { return nil }))
	if err != nil {
		return err
	}
	return m.do(one, console.Faulty, begin, func(ctx context.Context, l *local.Cluster, report report) error {
		report(10, "stopping the brokers and deleting their data")
		machines, err := m.elsewhere(one)
		if err != nil {
			return err
		}
		for _, x := range machines {
			if err := x.order(ctx, "/delete", map[string]any{"instance_id": one.ID}); err != nil {
				return err
			}
		}
		if err := m.change(one, func(r *record) { r.Elsewhere = nil }); err != nil {
			return err
		}
		if err := l.Down(ctx, true); err != nil {
			return err
		}
		return m.forget(one, l.Dir())
	})
}

// forget removes what the manager has of a cluster without nodes.
func (m *Manager) forget(one *instance, dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range []string{progressFile, recordFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	one.gone = true
	if err := os.RemoveAll(filepath.Dir(local.FirstPasswordFile(dir))); err != nil {
		return err
	}
	return os.Remove(dir)
}
