package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/belfry-mq/belfry/broker/textfile"
)

// hint is how other tools call something that Belfry has. A hint counts only where the command at hand has what ours names,
// so that one word can mean different things: -p is --partition in one command and --partitions in another.
type hint struct {
	theirs string // words or flags of kcat, rpk and Kafka's scripts, parted by blanks
	ours   string
	why    string // said instead of "did you mean"
}

// flagHints are flags. Ours is a flag of the same command with or without a value, or an argument as in its usage.
var flagHints = []hint{
	{"--broker --entity-name --id", "--node", ""},
	{"--node --id", "--broker", ""},
	{"--broker-list --brokers", "--brokers", ""},
	{"-X", "--command-config", "--command-config names a file with such properties"},
	{"-b --broker --brokers --broker-list --bootstrap --bootstrap-servers --servers", "--bootstrap-server", ""},
	{"--consumer.config --producer.config --admin.config -F", "--command-config", ""},
	{"--command-property --consumer-property --producer-property", "--command-config",
		"--command-config names a file with such properties"},
	{"--profile --cluster", "--context", ""},
	{"-t --topic --topics", "--topic", ""},
	{"-t --topic", "--topics", ""},
	{"-t --topic --topics", "TOPIC", ""},
	{"-t --topic --topics", "NAME", ""},
	{"-t --topic --topics", "NAME…", ""},
	{"-g -G --group --groups --consumer-group", "--group", ""},
	{"--allow-principal --deny-principal --principal --username", "--user", ""},
	{"--allow-host --deny-host --ip", "--host", ""},
	{"--token", "--token-file", "a token does not stand on the command line, where others can see it: --token-file names a file with it"},
	{"--operations", "--operation", ""},
	{"--password -p --new-password", "--password-file", "a password does not stand on the command line, where others can see it: --password-file names a file with it"},
	{"-g -G --group --groups --consumer-group", "GROUP", ""},
	{"-g -G --group --groups --consumer-group", "GROUP…", ""},

	{"--from-beginning", "--from beginning", ""},
	{"--offset --offsets", "--from", ""},
	{"-e --exit", "--follow", "it is not needed: the command ends at the end of the topic, unless --follow is given"},
	{"-c -n --num --max-messages", "--count", ""},
	{"--isolation-level --read-committed", "--uncommitted", "messages of aborted and open transactions are left out, unless --uncommitted is given"},
	{"-f --format", "--output", ""},
	{"-p --partitions", "--partition", ""},
	{"-k", "--key", ""},
	{"-K --key-delimiter --property --reader-property", "--key-separator", ""},
	{"--property --formatter-property", "--output json", ""},
	{"-H --headers", "--header", ""},
	{"-z --compression-codec --compression-type", "--compression", ""},

	{"-c --config-file", "--config", ""},
	{"-p --partition", "--partitions", ""},
	{"-r --replication-factor --replica", "--replicas", ""},
	{"-c -s --config --configs --topic-config --add-config --override", "--set", ""},
	{"--delete-config", "--unset", ""},
	{"--force --execute --no-confirm -y", "--yes", ""},

	{"--to-earliest", "--to earliest", ""},
	{"--to-latest --to-current", "--to latest", ""},
	{"--to-offset --to-datetime --by-duration --to-topics", "--to", ""},
	{"--shift-by", "--to +N", ""},

	{"--reassignment-json-file --topics-to-move-json-file", "--plan", ""},
	{"--throttle --replica-alter-log-dirs-throttle", "--bandwidth", ""},

	{"-C", "belfry message consume", ""},
	{"-P", "belfry message produce", ""},
	{"-L", "belfry topic list", ""},
}

// wordHints are commands. Ours is a command beside the one that was typed, or one from the top, which begins with belfry.
var wordHints = []hint{
	{"ls show all", "list", ""},
	{"rm remove del drop", "delete", ""},
	{"info show get members offsets", "describe", ""},
	{"add new make", "create", ""},
	{"alter-config add-partitions edit update set config configure", "alter", ""},
	{"seek reset-offsets", "reset", ""},
	{"start execute move", "run", ""},
	{"generate", "plan", ""},
	{"verify", "status", ""},
	{"passwd change-password alter update set", "password", ""},
	{"add create grant", "allow", ""},
	{"delete revoke rm del", "remove", ""},
	{"start create", "up", ""},
	{"stop purge delete", "down", ""},
	{"health", "safe-to-stop", ""},
	{"unregister decommission", "remove", ""},
	{"info metadata quorum status", "voters", ""},
	{"get list show describe", "print", ""},
	{"alter add edit import", "set", ""},
	{"consumer read tail", "consume", ""},
	{"producer write send", "produce", ""},

	{"topics kafka-topics", "belfry topic", ""},
	{"messages record records kcat kafkacat", "belfry message", ""},
	{"groups consumer-group consumer-groups kafka-consumer-groups", "belfry group", ""},
	{"clusters node nodes kafka-cluster", "belfry cluster", ""},
	{"brokers", "belfry broker", ""},
	{"disks kafka-log-dirs", "belfry disk", ""},
	{"tasks job jobs", "belfry task", ""},
	{"policies", "belfry policy", ""},
	{"cert certs certificates", "belfry certificate", ""},
	{"alarms alert alerts", "belfry alarm", ""},
	{"rules", "belfry rule", ""},
	{"contexts profile profiles", "belfry context", ""},
	{"silences amtool", "belfry silence", ""},
	{"notifications", "belfry notification", ""},
	{"configs configuration settings", "belfry config", ""},
	{"rebalance reassign partitions kafka-reassign-partitions", "belfry balance", ""},
	{"consume consumer read tail kafka-console-consumer", "belfry message consume", ""},
	{"produce producer write send kafka-console-producer", "belfry message produce", ""},
	{"start run serve redpanda kafka-server-start kafka-storage", "belfry server", ""},
	{"container", "belfry local", ""},
	{"kafka-configs", "belfry config", ""},
	{"acls kafka-acls permission permissions", "belfry acl", ""},
	{"users scram", "belfry user", ""},
	{"kafka-get-offsets", "belfry topic describe", ""},
	{"metadata kafka-metadata-quorum", "belfry cluster voters", ""},
	{"perf kafka-producer-perf-test kafka-consumer-perf-test", "belfry bench", ""},
}

// unknownWord is the error for an argument where none is known: a command of another name, or a file that has a flag.
func unknownWord(cmd *cobra.Command, args []string) error {
	if !cmd.HasSubCommands() {
		if cmd.Flags().Lookup("config") != nil && looksLikeFile.MatchString(args[0]) {
			return usageError{fmt.Errorf("%s takes no arguments, got %q; did you mean `%s --config %s`?", cmd.CommandPath(), args[0], cmd.CommandPath(), args[0])}
		}
		return usageError{fmt.Errorf("%s takes no arguments, got %q\nSee `%s --help`", cmd.CommandPath(), args[0], cmd.CommandPath())}
	}
	said := fmt.Sprintf("unknown command %q for %q", args[0], cmd.CommandPath())
	if meant := command(cmd, args); meant != nil {
		return usageError{fmt.Errorf("%s; did you mean `%s`?", said, meant.CommandPath())}
	}
	return usageError{fmt.Errorf("%s\nSee `%s --help`", said, cmd.CommandPath())}
}

var looksLikeFile = regexp.MustCompile(`[/\\]|\.(ya?ml|properties|json|conf)$`)

// command finds what words below a command mean, as far as they mean something; nil: not even the first one does.
func command(at *cobra.Command, words []string) *cobra.Command {
	var found *cobra.Command
	for _, w := range words {
		next := child(at, w)
		if next == nil {
			next = hinted(at, w)
		}
		if next == nil {
			break
		}
		if at, found = next, next; !next.HasSubCommands() {
			break
		}
	}
	return found
}

func child(at *cobra.Command, name string) *cobra.Command {
	for _, c := range at.Commands() {
		if c.Name() == name {
			return c
		}
	}
	return nil
}

// hinted finds the command that a word of another tool, or a misspelt one, means.
func hinted(at *cobra.Command, word string) *cobra.Command {
	word = strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(word), ".sh"), ".bat")
	if c := child(at, word); c != nil {
		return c
	}
	for _, h := range wordHints {
		if !slices.Contains(strings.Fields(h.theirs), word) {
			continue
		}
		path, absolute := strings.CutPrefix(h.ours, "belfry ")
		if !absolute {
			if c := child(at, path); c != nil {
				return c
			}
			continue
		}
		if c, _, err := at.Root().Find(strings.Fields(path)); err == nil && c != at {
			return c
		}
	}
	var names []string
	for _, c := range at.Commands() {
		names = append(names, c.Name())
	}
	return child(at, textfile.Nearest(word, names))
}

// unknownFlag is the error for a command line that cannot be read.
func unknownFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return usageError{fmt.Errorf("%w\nSee `%s --help`", err, cmd.CommandPath())}
	}
	name, long := unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()
	if cmd.HasSubCommands() {
		// Why the words first: the flags belong to the command that was meant. Kafka's scripts have flags for ours.
		words := cmd.Flags().Args()
		if long == "" {
			words = append(slices.Clone(words), name)
		}
		if meant := command(cmd, words); meant != nil {
			return usageError{fmt.Errorf("%w; did you mean `%s`?", err, meant.CommandPath())}
		}
	}
	flag := "--" + name
	if long != "" {
		if flag = "-" + name; len(long) > 1 && cmd.Flag(long) != nil {
			return usageError{fmt.Errorf("%w; did you mean --%s?", err, long)}
		}
	}
	if text := flagHint(cmd, flag); text != "" {
		return usageError{fmt.Errorf("%w; %s", err, text)}
	}
	return usageError{fmt.Errorf("%w\nSee `%s --help`", err, cmd.CommandPath())}
}

// flagHint says what a command has instead of a flag, "" if nothing is known.
func flagHint(cmd *cobra.Command, flag string) string {
	for _, h := range flagHints {
		ours, _, _ := strings.Cut(h.ours, " ")
		name, isFlag := strings.CutPrefix(ours, "--")
		switch {
		case !slices.Contains(strings.Fields(h.theirs), flag):
		case isFlag && cmd.Flag(name) == nil:
		case h.why != "":
			return h.why
		case isFlag:
			return fmt.Sprintf("did you mean %s?", h.ours)
		case ours == "belfry":
			return fmt.Sprintf("did you mean `%s`?", h.ours)
		case slices.Contains(strings.Fields(cmd.Use), ours):
			return fmt.Sprintf("did you mean `%s %s`?", cmd.Parent().CommandPath(), cmd.Use)
		}
	}
	var names []string
	all := func(f *pflag.Flag) { names = append(names, f.Name) }
	cmd.Flags().VisitAll(all)
	if near := textfile.Nearest(strings.TrimLeft(flag, "-"), names); near != "" && strings.HasPrefix(flag, "--") {
		return fmt.Sprintf("did you mean --%s?", near)
	}
	return ""
}

// kcatOffset is a value of -o where that is the offset to begin at, as in kcat and rpk.
var kcatOffset = regexp.MustCompile(`^(beginning|end|start|stored|[-+]?[0-9]+|[se]?@.*)$`)
