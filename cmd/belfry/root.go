package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/belfry-mq/belfry/agent/cluster"
)

// Exit codes of the program.
const (
	exitOK      = 0
	exitFailed  = 1
	exitUsage   = 2
	exitPartial = 3 // some of several objects failed
)

// usageError is the caller's words being off; failed is work that did not succeed.
type usageError struct{ error }

// partialError is some of several objects having failed.
type partialError struct{ error }

// client is what commands that talk to a cluster share.
type client struct {
	bootstrap     []string // brokers to ask first; after reach, those of the cluster that the command is for
	commandConfig string
	context       string
	output        string

	flags   *pflag.FlagSet   // those above; nil: bootstrap is all that counts
	errOut  func() io.Writer // for warnings
	reached *cluster.Options // what reach returned
}

// run executes one command line and gives the exit code.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	root, c := newProgram()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	complain(errOut, c.explained(err))
	var usage usageError
	var partial partialError
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.As(err, &partial):
		return exitPartial
	}
	return exitFailed
}

func newRoot() *cobra.Command {
	root, _ := newProgram()
	return root
}

// newProgram returns the command with all others below it, and what they share.
func newProgram() (*cobra.Command, *client) {
	c := &client{}
	root := &cobra.Command{
		Use:           "belfry",
		Short:         "A Kafka-compatible broker with its own monitoring and alarms",
		Long:          "Belfry is a Kafka-compatible broker and, beside it, the agent that measures it,\nraises alarms and acts before the disk is full.",
		Example:       "  belfry server\n  belfry message consume orders --from beginning",
		Version:       named(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() }, // without it, a wrong word would print the help and succeed
	}
	root.SetVersionTemplate("belfry {{.Version}}\n")
	root.SetFlagErrorFunc(unknownFlag)
	flags := root.PersistentFlags()
	c.flags, c.errOut = flags, root.ErrOrStderr
	flags.StringSliceVar(&c.bootstrap, "bootstrap-server", envList(envServers, defaultServer), "brokers to ask first, HOST:PORT")
	flags.StringVar(&c.commandConfig, "command-config", os.Getenv(envFile), "`FILE` with a Kafka client's properties: TLS and log-in")
	flags.StringVar(&c.context, "context", "", "`NAME` of the cluster that the command is for; belfry context lists them")
	flags.StringVarP(&c.output, "output", "o", "table", "table, wide, json, yaml or csv")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return c.checkOutput(cmd) }
	completeFixed(root, "output", outputs)
	completeWith(root, "context", completeContexts)
	root.AddCommand(
		initCommand(), serverCommand(), agentCommand(c), configCommand(c), versionCommand(c), benchCommand(), ruleCommand(c), alarmCommand(c), silenceCommand(c), notificationCommand(c), demoCommand(),
		topicCommand(c), messageCommand(c), groupCommand(c), userCommand(c), aclCommand(c), quotaCommand(c), clusterCommand(c), balanceCommand(c), localCommand(c), contextCommand(c),
		securityCommand(c), tokenCommand(c), auditCommand(c), managerCommand(), instanceCommand(c),
		brokerCommand(c), diskCommand(c), tagCommand(c), taskCommand(c), metricCommand(c), policyCommand(c), consoleCommand(c),
		certificateCommand(c), sampleCommand(c), receiverCommand(c),
	)
	return root, c
}

func envList(name, otherwise string) []string {
	if v := os.Getenv(name); v != "" {
		return strings.Split(v, ",")
	}
	return []string{otherwise}
}

// noun makes a command that only holds verbs.
func noun(name, short string, verbs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		return usageError{fmt.Errorf("%s wants a verb\nSee `%s --help`", name, cmd.CommandPath())}
	}}
	cmd.AddCommand(verbs...)
	return cmd
}

// noArgs refuses arguments; atLeast and exactly say what was missing. All are usage errors.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownWord(cmd, args)
	}
	return nil
}

func exactly(n int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usageError{fmt.Errorf("%s wants %s, got %d arguments\nSee `%s --help`", cmd.CommandPath(), what, len(args), cmd.CommandPath())}
		}
		return nil
	}
}

func atLeastOne(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usageError{fmt.Errorf("%s wants at least one %s\nSee `%s --help`", cmd.CommandPath(), what, cmd.CommandPath())}
		}
		return nil
	}
}

func completeFixed(cmd *cobra.Command, flag string, values []string) {
	completeWith(cmd, flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

func completeWith(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic("BUG: " + err.Error())
	}
}
