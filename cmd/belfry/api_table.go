package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// apiTable says how an answer of the management API is a table. As JSON and YAML the answer is shown as it came, with all fields.
type apiTable struct {
	rows     string // path of the list, with dots between its fields; "": the answer is the only row, which people get as a line a field
	columns  []apiColumn
	warnings string // path of the list that says what the answer lacks
}

type apiColumn struct {
	name   string              // as columns takes it
	field  string              // path within a row
	people func(string) string // how people are shown the value; nil: as it is
}

// showAnswer writes an answer in the form that was asked for.
func (c *client) showAnswer(cmd *cobra.Command, raw json.RawMessage, t apiTable) error {
	answer := parsed(raw)
	rows := []any{answer}
	if t.rows != "" {
		rows = listAt(answer, t.rows)
	}
	v := c.viewOf(rows, t.columns)
	if v.body = raw; t.rows == "" && c.people() {
		v = transposed(v)
	}
	warnMissing(cmd, listAt(answer, t.warnings))
	return c.show(cmd.OutOrStdout(), v)
}

func (c *client) viewOf(rows []any, all []apiColumn) (v view) {
	for _, col := range all {
		v.columns = append(v.columns, columns(col.name)...)
	}
	for _, row := range rows {
		cells := make([]string, len(all))
		for i, col := range all {
			if cells[i] = textAt(row, col.field); !c.people() {
				continue
			}
			if col.people != nil {
				cells[i] = col.people(cells[i])
			}
			cells[i] = orNone(cells[i])
		}
		v.rows = append(v.rows, cells)
	}
	return v
}

// transposed returns a view of one row with a line for each column.
func transposed(v view) view {
	t := view{columns: columns("FIELD", "VALUE")}
	for i, col := range v.columns {
		t.rows = append(t.rows, []string{strings.ToLower(col.name), v.rows[0][i]})
	}
	return t
}

func warnMissing(cmd *cobra.Command, missing []any) {
	for _, what := range missing {
		complain(cmd.ErrOrStderr(), fmt.Errorf("warning: the answer is incomplete: %s", textOf(what)))
	}
}

// parsed returns valid JSON as maps and lists. Numbers keep all their digits.
func parsed(raw json.RawMessage) (v any) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		panic("BUG: an answer was not checked: " + err.Error())
	}
	return v
}

// valueAt returns nil where there is no such field.
func valueAt(v any, path string) any {
	for name := range strings.SplitSeq(path, ".") {
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

func listAt(v any, path string) []any {
	list, _ := valueAt(v, path).([]any)
	return list
}

func textAt(v any, path string) string { return textOf(valueAt(v, path)) }

// textOf returns a value as a cell: a list with commas or semicolons, a tag or header as KEY=VALUE, another object as its fields.
func textOf(v any) string {
	var parts []string
	switch v := v.(type) {
	case nil:
		return ""
	case []any:
		for _, one := range v {
			parts = append(parts, textOf(one))
		}
		if slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(p, ",") }) {
			return strings.Join(parts, "; ")
		}
		return strings.Join(parts, ", ")
	case map[string]any:
		if key, ok := v["key"]; ok {
			return textOf(key) + "=" + textOf(v["value"])
		}
		for _, name := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, name+"="+textOf(v[name]))
		}
		return strings.Join(parts, " ")
	}
	return fmt.Sprint(v)
}

// asTime shows RFC 3339, or ms since 1970 with 0 for none, as local time.
func asTime(text string) string {
	at, err := time.Parse(time.RFC3339Nano, text)
	if ms, _ := strconv.ParseInt(text, 10, 64); ms > 0 {
		at = time.UnixMilli(ms)
	} else if err != nil {
		return ""
	}
	return at.Local().Format(time.DateTime)
}

func asSize(text string) string {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return size(n)
	}
	return ""
}

func asPercent(text string) string {
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		return fmt.Sprintf("%.1f%%", n)
	}
	return ""
}

func asYesOrNo(text string) string { return yesOrNo(text == "true") }
