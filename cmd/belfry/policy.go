package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/broker/textfile"
)

const policiesPath = instancePath + "policies"

var policyTable = apiTable{rows: "policies", columns: []apiColumn{{"NAME", "name", nil}, {"TYPE", "type", nil}, {"+STATEMENTS", "policy.Statement", nil}}}

func policyCommand(c *client) *cobra.Command {
	return apiNoun(c, "policy", "Say what users of the console and the management API may do", policyList, policyDescribe, policySet, policyDelete)
}

func policyList(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the policies", Example: "  belfry policy list"}
	return newQuery(cmd, to.ask).lists(to.c, policiesPath, policyTable)
}

func policyDescribe(to *apiTarget) *cobra.Command {
	return &cobra.Command{
		Use: "describe NAME", Short: "Show the statements of a policy; with -o json as policy set reads them", Args: exactly(1, "one name"),
		Example: "  belfry policy describe UserAccess -o json", ValidArgsFunction: completeFrom(to.ask, policiesPath, policyTable),
		RunE: func(cmd *cobra.Command, args []string) error {
			one, err := findRow(cmd, to.ask, policiesPath, policyTable, "policy", args[0])
			if err != nil {
				return err
			}
			v := to.c.viewOf(listAt(one, "policy.Statement"), []apiColumn{
				{"EFFECT", "Effect", nil}, {"RESOURCE", "Resource", nil}, {"CONDITION", "Condition", nil}, {"ACTION", "Action", nil},
			})
			v.body = one["policy"]
			return to.c.show(cmd.OutOrStdout(), v)
		},
	}
}

func policySet(to *apiTarget) *cobra.Command {
	return &cobra.Command{
		Use: "set NAME FILE", Short: "Create or replace a policy from a JSON file; - is standard input", Args: exactly(2, "a name and a file"),
		Example: `  echo '{"Statement": [{"Effect": "Allow", "Action": ["dms:topic:*"]}]}' | belfry policy set topics -`,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := readPolicy(cmd, args[1])
			if err != nil {
				return usageError{fmt.Errorf("cannot read the policy: %w", err)}
			}
			return to.c.actOnEach(cmd, args[:1], "set policy %s", func(name string) error {
				return to.ask(cmd.Context(), http.MethodPut, policiesPath+"/"+url.PathEscape(name), p, nil)
			})
		},
	}
}

// readPolicy reads a file, or standard input for -.
func readPolicy(cmd *cobra.Command, file string) (p console.Policy, err error) {
	var text []byte
	if file == "-" {
		file = "standard input"
		text, err = textfile.ReadFrom(until(cmd.Context(), cmd.InOrStdin()), file)
	} else {
		text, err = textfile.Read(file)
	}
	if err != nil {
		return p, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	var syntax *json.SyntaxError
	switch err = d.Decode(&p); {
	case errors.As(err, &syntax):
		file = fmt.Sprintf("%s:%d", file, 1+bytes.Count(text[:syntax.Offset], []byte("\n")))
	case errors.Is(err, io.EOF):
		err = errors.New("it is empty")
	case err == nil && len(bytes.TrimSpace(text[d.InputOffset():])) > 0:
		err = errors.New("there is more text after the policy")
	case err == nil:
		return p, nil
	}
	return p, fmt.Errorf("%s: %s\n`belfry policy describe UserAccess -o json` shows the form", file, strings.TrimPrefix(err.Error(), "json: "))
}

func policyDelete(to *apiTarget) *cobra.Command {
	return to.deletes(&cobra.Command{
		Use: "delete NAME…", Short: "Delete policies that no user has",
		Example: "  belfry policy delete topics --yes", ValidArgsFunction: completeFrom(to.ask, policiesPath, policyTable),
	}, "policy", policiesPath, "")
}
