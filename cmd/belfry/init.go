package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

// initFile is the file that `belfry init` writes.
const initFile = "node.yaml"

func initCommand() *cobra.Command {
	var from source
	var secured bool
	cmd := &cobra.Command{
		Use: "init", Short: "Write the configuration of a new node, " + initFile + ", in this folder", Args: noArgs,
		Example: "  belfry init --secure --set log.retention.hours=24",
		RunE: func(cmd *cobra.Command, _ []string) error {
			from.set = append([]string{"security=off"}, from.set...) // so the file shows the choice
			if secured {
				from.set = append(from.set, "security=on")
			}
			v, err := from.load(nil)
			if err != nil {
				return err
			}
			f, err := os.OpenFile(initFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s exists already: edit it, or run this in another folder", initFile)
			} else if err != nil {
				return fmt.Errorf("cannot write the configuration: %w", err)
			}
			_, err = fmt.Fprintf(f, "# `belfry config print` lists all settings.\n%s", v.YAML())
			if err = errors.Join(err, f.Close()); err != nil { // a part of the file could lack the security
				return fmt.Errorf("cannot write the configuration: %w", errors.Join(err, os.Remove(initFile)))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "wrote %s; start the node with\n  belfry server --config %[1]s\n", initFile)
			return nil
		},
	}
	cmd.Flags().BoolVar(&secured, "secure", false, "security=on: the first start makes certificates, the first user, and files for clients")
	cmd.Flags().StringArrayVar(&from.set, "set", nil, "`NAME=VALUE` of a setting; may be repeated")
	return cmd
}
