package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"
)

const tasksPath = instancePath + "tasks"

// States of a task.
const (
	taskRunning   = "EXECUTING"
	taskSucceeded = "SUCCESS"
)

var taskTable = apiTable{rows: "tasks", columns: []apiColumn{
	{"ID", "id", nil}, {"NAME", "name", nil}, {"ABOUT", "params", nil}, {"STATE", "status", nil}, {"PROGRESS", "progress", asPercent},
	{"STARTED", "created_at", asTime}, {"ENDED", "updated_at", asTime}, {"+USER", "user_name", nil}, {"+STEP", "detail", nil}, {"+ERROR", "error", nil},
}}

func taskCommand(c *client) *cobra.Command {
	return apiNoun(c, "task", "List, wait for, cancel and delete the background tasks of a node or manager",
		taskList, taskDescribe, taskWait, taskCancel, taskDelete)
}

func taskList(to *apiTarget) *cobra.Command {
	q := newQuery(&cobra.Command{
		Use: "list", Short: "List background tasks, the latest first", Example: "  belfry task list\n  belfry task list --since 24h --state failed",
	}, to.ask)
	q.period("begin_time", "end_time")
	q.state(taskRunning, taskSucceeded, "FAILED", "CANCELLED", "INTERRUPTED")
	q.text("name", "search", "only with this text in the name")
	q.number("limit", "limit", 1, "at most so many (default 50)")
	return q.lists(to.c, tasksPath, taskTable)
}

func taskDescribe(to *apiTarget) *cobra.Command {
	return &cobra.Command{
		Use: "describe ID", Short: "Show a task, with the time that it still needs", Args: exactly(1, "one task ID"),
		Example: "  belfry task describe $TASK", ValidArgsFunction: completeFrom(to.ask, tasksPath, taskTable),
		RunE: func(cmd *cobra.Command, args []string) error {
			one, err := to.task(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var more map[string]any
			if err := to.ask(cmd.Context(), http.MethodGet, taskPath(args[0])+"/progress", nil, &more); err != nil {
				return err
			}
			maps.Copy(one, more)
			return to.c.showObject(cmd, one, slices.Concat(taskTable.columns, []apiColumn{{"SECONDS LEFT", "remain_time", nil}}))
		},
	}
}

func taskWait(to *apiTarget) *cobra.Command {
	var limit time.Duration
	cmd := &cobra.Command{
		Use: "wait ID", Short: "Wait until a task has ended; the exit code is 0 if it has succeeded", Args: exactly(1, "one task ID"),
		Example: "  belfry task wait $TASK --timeout 1h", ValidArgsFunction: completeFrom(to.ask, tasksPath, taskTable),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 0 {
				return usageError{fmt.Errorf("--timeout %v: want 0 or more", limit)}
			}
			if limit > 0 {
				ctx, cancel := context.WithTimeoutCause(cmd.Context(), limit, fmt.Errorf("it has not ended within %v", limit))
				defer cancel()
				cmd.SetContext(ctx)
			}
			return to.c.actOnEach(cmd, args, "task %s has succeeded", func(id string) error { return to.follow(cmd, id) })
		},
	}
	cmd.Flags().DurationVar(&limit, "timeout", 0, "fail after this time, while the task goes on (default: no limit)")
	return cmd
}

func taskCancel(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "cancel ID…", Short: "Cancel tasks that run or wait for their time", Example: "  belfry task cancel $TASK"}
	return to.removesTasks(cmd, true, "task %s is being cancelled", "it has ended; `belfry task delete` deletes its record")
}

func taskDelete(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "delete ID…", Short: "Delete the records of tasks that have ended", Example: "  belfry task delete $TASK"}
	return to.removesTasks(cmd, false, "deleted task %s", "it still runs; `belfry task cancel` ends it")
}

// removesTasks has a command cancel or delete tasks. Why it reads their state first: the API has one request for both.
func (t *apiTarget) removesTasks(cmd *cobra.Command, running bool, done, otherwise string) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = atLeastOne("task ID"), completeFrom(t.ask, tasksPath, taskTable)
	cmd.RunE = func(cmd *cobra.Command, ids []string) error {
		return t.c.actOnEach(cmd, ids, done, func(id string) error {
			one, err := t.task(cmd.Context(), id)
			if err != nil {
				return err
			}
			if (one["status"] == taskRunning) != running {
				return errors.New(otherwise)
			}
			return t.ask(cmd.Context(), http.MethodDelete, taskPath(id), nil, nil)
		})
	}
	return cmd
}

func taskPath(id string) string { return tasksPath + "/" + url.PathEscape(id) }

func (t *apiTarget) task(ctx context.Context, id string) (map[string]any, error) {
	var answer struct{ Tasks []map[string]any }
	if err := t.ask(ctx, http.MethodGet, taskPath(id), nil, &answer); err != nil {
		return nil, err
	}
	if len(answer.Tasks) != 1 || answer.Tasks[0]["id"] != id {
		return nil, fmt.Errorf("there is no task %q", id)
	}
	return answer.Tasks[0], nil
}

// lookEvery is how often a command asks for the progress of a task.
const lookEvery = 200 * time.Millisecond

// follow blocks until a task has ended, and tells its steps. It returns an error unless the task has succeeded.
func (t *apiTarget) follow(cmd *cobra.Command, id string) error {
	ctx, said := cmd.Context(), ""
	bar := newProgress(cmd.ErrOrStderr(), nil)
	defer bar.clear()
	for {
		one, err := t.task(ctx, id)
		if err != nil {
			return err
		}
		if step := textAt(one, "detail"); step != said {
			said = step
			bar.clear()
			t.c.say(cmd.OutOrStdout(), "%s", said)
		}
		if state := textAt(one, "status"); state == taskSucceeded {
			return nil
		} else if state != taskRunning {
			return errors.New(cmp.Or(textAt(one, "error"), "the task has ended: "+state))
		}
		bar.tell(func() string { return asPercent(textAt(one, "progress")) })
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the task goes on: `belfry task wait %s`", context.Cause(ctx), id)
		case <-time.After(lookEvery):
		}
	}
}
