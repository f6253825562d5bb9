package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/sample"
)

const samplesPath = instancePath + "sample-code"

var sampleTable = apiTable{rows: "samples", columns: []apiColumn{{"LANGUAGE", "language", nil}, {"DOES", "does", nil}, {"FILE", "file", nil}}}

func sampleCommand(c *client) *cobra.Command {
	return apiNoun(c, "sample", "Print client code with this cluster's addresses and security: Java, Go, Python, kcat", sampleList, samplePrint)
}

func sampleList(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the samples", Example: "  belfry sample list"}
	return newQuery(cmd, to.ask).lists(to.c, samplesPath, sampleTable)
}

func samplePrint(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "print LANGUAGE DOES", Short: "Print a sample; how to run it goes to standard error",
		Args:    exactly(2, "a language and what the sample does, such as python produce"),
		Example: "  belfry sample print python consume --topic orders --group billing > consume.py\n  belfry sample print properties connect",
	}
	q := newQuery(cmd, to.ask)
	q.text("topic", "topic", "topic that it uses (default orders)")
	q.text("group", "group", "its consumer group (default example)")
	q.text("user", "user", "user of Kafka that it logs in as (default admin)")
	q.text("listener", "listener", "listener that it connects to (default: the first one, with log-in if there is one)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var answer struct {
			Authority bool
			Samples   []sample.Code
		}
		if err := q.get(samplesPath, &answer); err != nil {
			return err
		}
		var names []string
		wanted := strings.Join(args, " ")
		for _, s := range answer.Samples {
			name := s.Language + " " + s.Does
			if strings.EqualFold(name, wanted) {
				return to.c.showSample(cmd, s, answer.Authority)
			}
			names = append(names, name)
		}
		return usageError{fmt.Errorf("there is no sample %q; there are: %s", wanted, strings.Join(names, ", "))}
	}
	return cmd
}

func (c *client) showSample(cmd *cobra.Command, s sample.Code, needsAuthority bool) error {
	if !c.people() {
		return c.done(cmd.OutOrStdout(), s)
	}
	err := writeText(cmd, strings.TrimSuffix(s.Text, "\n")+"\n")
	if needsAuthority {
		c.say(cmd.ErrOrStderr(), "it reads ca.pem, which `belfry certificate authority --file ca.pem` writes")
	}
	if s.File != "" {
		c.say(cmd.ErrOrStderr(), "save it as %s, and run: %s", s.File, strings.ReplaceAll(s.Run, "\n", " && "))
	}
	return err
}
