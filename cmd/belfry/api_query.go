package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// longestPage is the largest limit that a list of the management API takes.
const longestPage = 1000

// apiQuery is a reading request whose parameters are flags of a command. The server checks their values.
type apiQuery struct {
	cmd    *cobra.Command
	ask    askFunc
	values url.Values
	flags  map[string]string // by parameter
}

func newQuery(cmd *cobra.Command, ask askFunc) *apiQuery {
	return &apiQuery{cmd, ask, url.Values{}, map[string]string{}}
}

func (q *apiQuery) flag(name, parameter, kind, help string, read func(string) (string, error)) {
	q.flags[parameter] = name
	q.cmd.Flags().Var(&field[string]{func(v string) { q.values.Set(parameter, v) }, read, kind, ""}, name, help)
}

func (q *apiQuery) text(name, parameter, help string) {
	q.flag(name, parameter, "string", help, func(s string) (string, error) { return s, nil })
}

func (q *apiQuery) number(name, parameter string, least int64, help string) {
	q.flag(name, parameter, "int", help, func(s string) (string, error) {
		if n, err := strconv.ParseInt(s, 10, 64); err != nil || n < least {
			return "", fmt.Errorf("want a whole number, %d or more", least)
		}
		return s, nil
	})
}

// state adds --state. Why it is checked here: for an unknown one the server returns an empty list.
func (q *apiQuery) state(states ...string) {
	q.flag("state", "status", "string", "only in this state: "+strings.Join(states, ", "), func(s string) (string, error) {
		if s = strings.ToUpper(s); !slices.Contains(states, s) {
			return "", fmt.Errorf("want one of %s", strings.Join(states, ", "))
		}
		return s, nil
	})
	completeFixed(q.cmd, "state", states)
}

// period adds --since and --until.
func (q *apiQuery) period(since, until string) {
	read := func(s string) (string, error) {
		at, err := parseMoment("time", s)
		if at.IsZero() {
			return "", err
		}
		return strconv.FormatInt(at.UnixMilli(), 10), err
	}
	q.flag("since", since, "string", sinceHelp, read)
	q.flag("until", until, "string", untilHelp, read)
}

// get makes the request. The refusal of a value names its flag.
func (q *apiQuery) get(path string, answer any) error {
	err := q.ask(q.cmd.Context(), http.MethodGet, path+"?"+q.values.Encode(), nil, answer)
	if !hasCode(err, codeBadValue) {
		return err
	}
	if parameter, rest, _ := strings.Cut(err.Error(), " "); q.flags[parameter] != "" && strings.HasPrefix(rest, "is ") {
		err = fmt.Errorf("--%s %s", q.flags[parameter], rest)
	}
	return usageError{err}
}

// show makes the request and writes its answer, which it returns as parsed does.
func (q *apiQuery) show(c *client, path string, t apiTable) (any, error) {
	var raw json.RawMessage
	if err := q.get(path, &raw); err != nil {
		return nil, err
	}
	answer := parsed(raw)
	return answer, c.showAnswer(q.cmd, raw, t)
}

// lists has the command show a list, and say so if it has more rows than are shown.
func (q *apiQuery) lists(c *client, path string, t apiTable) *cobra.Command {
	if q.flags["limit"] == "" {
		q.values.Set("limit", strconv.Itoa(longestPage))
	}
	q.cmd.Args = noArgs
	q.cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		answer, err := q.show(c, path, t)
		total, _ := strconv.Atoi(cmp.Or(textAt(answer, "total"), textAt(answer, "task_count"))) // a list without either is complete
		if shown := len(listAt(answer, t.rows)); shown < total {
			fmt.Fprintf(c.notes(cmd), "%d of %d are shown\n", shown, total)
		}
		return err
	}
	return q.cmd
}

// savedBody names a file that a command has written.
type savedBody struct {
	File  string `json:"file"`
	Bytes int    `json:"bytes"`
}

// download adds --file and --format, and returns what writes an answer that is no JSON. The first format is text, and the default.
func (q *apiQuery) download(c *client, path string, mode os.FileMode, formats ...string) func(*cobra.Command, []string) error {
	file := q.cmd.Flags().String("file", "", "`FILE` to write (default: standard output)")
	q.text("format", "format", strings.Join(formats, " or ")+" (default: by the extension of --file, else "+formats[0]+")")
	completeFixed(q.cmd, "format", formats)
	return func(cmd *cobra.Command, _ []string) error {
		if of := strings.ToLower(strings.TrimPrefix(filepath.Ext(*file), ".")); !q.values.Has("format") && slices.Contains(formats, of) {
			q.values.Set("format", of)
		}
		if *file == "" && slices.Contains(formats[1:], q.values.Get("format")) && shownOn(cmd.OutOrStdout()) {
			return usageError{fmt.Errorf("%s is no text for a terminal: name a file with --file", q.values.Get("format"))}
		}
		if *file == "" && !c.people() && c.output != formats[0] {
			return usageError{fmt.Errorf("--output %s needs --file; --format chooses the form of the content", c.output)}
		}
		var content []byte
		if err := q.get(path, &content); err != nil {
			return err
		}
		if *file == "" {
			return writeText(cmd, string(content))
		}
		if err := os.WriteFile(*file, content, mode); err != nil {
			return fmt.Errorf("cannot write --file: %w", err)
		}
		c.say(cmd.OutOrStdout(), "wrote %s: %s", *file, size(int64(len(content))))
		return c.done(cmd.OutOrStdout(), savedBody{*file, len(content)})
	}
}

// writeText writes content as it is; to a terminal without the control characters that clients may have put into it.
func writeText(cmd *cobra.Command, content string) error {
	if shownOn(cmd.OutOrStdout()) {
		all := strings.Split(strings.ReplaceAll(content, "\t", "    "), "\n")
		for i := range all {
			all[i] = printable(all[i])
		}
		content = strings.Join(all, "\n")
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), content)
	return err
}

// actedBody says whether a command has done its work for one of several things.
type actedBody struct {
	Name  string `json:"name"`
	Done  bool   `json:"done"`
	Error string `json:"error,omitempty"`
}

// actOnEach does the same for several things. done is the sentence for one of them.
func (c *client) actOnEach(cmd *cobra.Command, names []string, done string, f func(name string) error) error {
	if slices.Contains(names, "") {
		return usageError{errors.New("a name is empty")}
	}
	all := []actedBody{}
	err := each(cmd, names, func(name string) error {
		err := f(name)
		if all = append(all, actedBody{name, err == nil, errorText(err)}); err == nil {
			c.say(cmd.OutOrStdout(), done, name)
		}
		return err
	})
	return cmp.Or(c.done(cmd.OutOrStdout(), all), err)
}

// deletes has a command delete the things below a path that its arguments name, each after a confirmation.
func (t *apiTarget) deletes(cmd *cobra.Command, what, path, consequence string) *cobra.Command {
	yes := cmd.Flags().Bool("yes", false, "do not ask")
	cmd.Args = atLeastOne(what)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		all := strings.Join(names, " ")
		if err := confirm(cmd, *yes, fmt.Sprintf("The %s %s will be deleted%s.", what, all, consequence), all); err != nil {
			return err
		}
		return t.c.actOnEach(cmd, names, "deleted "+what+" %s", func(name string) error {
			return t.ask(cmd.Context(), http.MethodDelete, path+"/"+url.PathEscape(name), nil, nil)
		})
	}
	return cmd
}

// completeFrom offers the first column of a list for completion.
func completeFrom(ask askFunc, path string, t apiTable) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		var answer any
		if err := ask(cmd.Context(), http.MethodGet, path+"?limit="+strconv.Itoa(longestPage), nil, &answer); err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		for _, row := range listAt(answer, t.rows) {
			names = append(names, textAt(row, t.columns[0].field))
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// findRow returns the row of a list that has a name in its first column.
func findRow(cmd *cobra.Command, ask askFunc, path string, t apiTable, what, name string) (map[string]any, error) {
	var raw json.RawMessage
	if err := ask(cmd.Context(), http.MethodGet, path, nil, &raw); err != nil {
		return nil, err
	}
	var names []string
	for _, row := range listAt(parsed(raw), t.rows) {
		has := textAt(row, t.columns[0].field)
		if object, ok := row.(map[string]any); ok && has == name {
			return object, nil
		}
		names = append(names, has)
	}
	return nil, fmt.Errorf("there is no %s %q; there are: %s", what, name, cmp.Or(strings.Join(names, ", "), "none"))
}

// showObject writes one thing with all its columns.
func (c *client) showObject(cmd *cobra.Command, object any, all []apiColumn) error {
	raw, err := json.Marshal(object)
	if err != nil {
		return err
	}
	return c.showAnswer(cmd, raw, apiTable{columns: all})
}
