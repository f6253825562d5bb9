package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/agent/console/web"
	"github.com/belfry-mq/belfry/agent/task"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/cmd/belfry/manager"
)

// managerDir is where a manager has its clusters unless told otherwise.
const managerDir = "belfry-clusters"

func managerCommand() *cobra.Command {
	var dir, host, machines, level string
	var from source
	cmd := &cobra.Command{
		Use: "manager", Short: "Run a console that creates clusters on this machine, changes, restarts and deletes them", Args: noArgs,
		Long: "Run a console that creates clusters on this machine, changes, restarts and deletes them.\n\n" +
			"It is at console.listen, https://127.0.0.1:9999 by default, and has the pages and the management API of each cluster, too.\n" +
			"Nodes that have ended are started again. When the manager stops, they go on.\n\n" +
			"Settings console.* are the manager's. Others, such as notify.webhook.url, are given to the nodes of new clusters.",
		Example: "  belfry manager\n  belfry manager --dir /var/lib/belfry-clusters --host 10.0.0.5 --config manager.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := newLogger(cmd.ErrOrStderr(), level)
			if err != nil {
				return err
			}
			s := newService(log)
			defer s.close()
			v, err := from.load(nil)
			if err != nil {
				return err
			}
			logNotes(log, v.Notes())
			o := manager.Options{Dir: dir, Host: host, Logger: log.With("component", "manager")}
			if machines != "" {
				if o.Machines, err = manager.ReadMachines(machines); err != nil {
					return err
				}
			}
			k, err := openManager(v, o, log)
			if err != nil {
				return err
			}
			defer k.close()
			fmt.Fprintf(cmd.OutOrStdout(), "belfry %s · manager of the clusters in %s\n", named(), k.dir)
			k.port.tell(cmd.OutOrStdout())
			fmt.Fprintln(cmd.OutOrStdout(), "stop it with Ctrl-C; the clusters go on")
			k.port.invite(cmd.OutOrStdout())
			return k.run(cmd.Context(), s)
		},
	}
	from.flags(cmd)
	cmd.Flags().StringVar(&dir, "dir", managerDir, "directory that has a folder for each cluster")
	cmd.Flags().StringVar(&host, "host", "127.0.0.1", "name or address of this machine where clients reach the brokers of new clusters")
	cmd.Flags().StringVar(&machines, "machines", "", "`FILE` that lists other machines, over which the brokers of new clusters are spread")
	logFlag(cmd, &level)
	return cmd
}

// managerProcess is the process of a manager: the clusters, and the console that shows them.
type managerProcess struct {
	dir      string
	lock     interface{ Close() error }
	clusters *manager.Manager
	audit    *audit.Log
	tasks    *task.Store
	port     *consolePort
}

func openManager(v *config.Values, o manager.Options, log *slog.Logger) (k *managerProcess, err error) {
	if o.Settings, err = clusterSettings(v); err != nil {
		return nil, err
	}
	if o.Program, err = os.Executable(); err != nil {
		return nil, err
	}
	k = &managerProcess{}
	if k.dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, err
	}
	if k.lock, err = takeState(k.dir); err != nil {
		return nil, err
	}
	if k.clusters, err = manager.Open(o); err != nil {
		return nil, err
	}
	if k.audit, err = audit.Open(audit.Config{Dir: filepath.Join(k.dir, auditFolder)}, log); err != nil {
		return nil, err
	}
	if k.tasks, err = task.Open(filepath.Join(k.dir, tasksFolder), log); err != nil {
		return nil, err
	}
	door, err := listenForConsole(v, v.String("console.listen"))
	if err != nil {
		return nil, fmt.Errorf("cannot serve the console: %w: set console.listen to another address", err)
	}
	k.port, err = newConsole(v, k.dir, console.Options{
		Clusters: k.clusters, Flavors: manager.Flavors(), Versions: releases(), Token: k.clusters.Token(), Audit: k.audit, Tasks: k.tasks, Pages: web.Handler(),
	}, door, log)
	if err != nil {
		return nil, errors.Join(err, door.Close())
	}
	return k, k.port.writeContact(filepath.Join(k.dir, contactFile), manager.TokenFile(k.dir))
}

// releases returns the Kafka versions that a cluster can have.
func releases() []string {
	row, _ := config.Lookup(config.Node, "version")
	return row.Values
}

// clusterSettings returns the settings for nodes of new clusters.
func clusterSettings(v *config.Values) (map[string]string, error) {
	all := map[string]string{}
	for _, row := range config.Table() {
		text, ok := v.Set(row.Name)
		if !ok || strings.HasPrefix(row.Name, "console.") || row.Scope&(config.Node|config.Agent) == 0 {
			continue
		}
		if manager.OfEachNode(row.Name) {
			return nil, fmt.Errorf("cannot run a manager with the setting %s: each node of a cluster gets its own", row.Name)
		}
		if row.Scope&config.Node == 0 {
			return nil, fmt.Errorf("cannot run a manager with the setting %s: it is for belfry agent", row.Name)
		}
		all[row.Name] = text
	}
	return all, nil
}

// run serves until ctx ends. Background tasks end with it.
func (k *managerProcess) run(ctx context.Context, s *service) error {
	ready, ended := make(chan struct{}), make(chan struct{})
	close(ready)
	var parts sync.WaitGroup
	parts.Go(func() { s.report(ctx, ready, ended, func() string { return "stopping" }) })
	parts.Go(func() { k.clusters.Run(ctx) })
	kept, stop := context.WithCancel(context.WithoutCancel(ctx))
	over := make(chan error, 1)
	go func() { over <- k.tasks.Run(kept) }()
	k.port.run(ctx)
	stop()
	close(ended)
	parts.Wait()
	return <-over
}

func (k *managerProcess) close() {
	_ = errors.Join(k.audit.Close(), k.lock.Close()) // the process ends
}
