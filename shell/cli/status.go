package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/repl"
)

// surveyTimeout bounds the wait for a node that asks all members.
const surveyTimeout = 30 * time.Second

func statusCommand() command {
	return command{
		name: "status", summary: "show whether the cluster is well; exit with code 1 if there is a warning",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var node string
			asJSON := flags.Bool("json", false, "print one JSON object")
			flags.Var(single{(*nonEmpty)(&node)}, "may-stop", "only tell whether the cluster keeps its majority without the node `ID|NAME`")
			withoutVariables(flags, "may-stop")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, _ []string) error {
				ctx, stop := e.untilSignal(ctx, &exit{exitInterrupted, errors.New("interrupted")}, os.Interrupt)
				defer stop()
				if node != "" {
					return e.mayStop(ctx, t.ofCluster(), node, *asJSON)
				}
				return e.status(ctx, t.ofCluster(), *asJSON)
			}
		},
	}
}

func (e *Environment) status(ctx context.Context, t target, asJSON bool) error {
	row, err := e.askAnyNode(ctx, t, 1, "survey")
	if err != nil {
		return err
	}
	text, _ := row[0].(string)
	var s survey
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return fmt.Errorf("decoding the answer of the node: %w", err)
	}
	var out bytes.Buffer
	if asJSON {
		err = json.Indent(&out, []byte(text+"\n"), "", "  ")
	} else {
		err = s.print(&out)
	}
	if err == nil {
		_, err = out.WriteTo(e.Stdout)
	}
	if err == nil && !s.Well {
		return &exit{code: exitFailed}
	}
	return err
}

func (e *Environment) mayStop(ctx context.Context, t target, node string, asJSON bool) error {
	row, err := e.askAnyNode(ctx, t, 2, "may_stop", node)
	if err != nil {
		return err
	}
	name, refusal := repl.Visible(fmt.Sprint(row[0])), row[1]
	switch {
	case asJSON:
		err = json.NewEncoder(e.Stdout).Encode(map[string]any{"node": row[0], "may_stop": refusal == nil, "reason": refusal})
	case refusal == nil:
		_, err = fmt.Fprintf(e.Stdout, "%s may be stopped: the cluster keeps its majority\n", name)
	}
	if err == nil && refusal != nil {
		return fmt.Errorf("do not stop %s: %v", name, refusal)
	}
	return err
}

// askAnyNode returns the row of a verb that programs before 0.3.0 do not know. During an upgrade, it tries the other members.
func (e *Environment) askAnyNode(ctx context.Context, t target, columns int, verb string, args ...string) ([]any, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	t, err := e.resolve(t)
	if err != nil {
		return nil, err
	}
	rows, err := e.ask(ctx, t, verb, args...)
	if isUnknownVerb(err) {
		rows, err = e.askNewerNode(ctx, t, verb, args)
	}
	if errors.Is(err, driver.ErrDenied) {
		return nil, asUsage(err) // the code 1 means a warning
	}
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 || len(rows[0]) < columns {
		return nil, fmt.Errorf("the node has answered %s with %v", verb, rows)
	}
	return rows[0], nil
}

// askNewerNode sends a verb to the available members until one knows it.
func (e *Environment) askNewerNode(ctx context.Context, t target, verb string, args []string) ([][]any, error) {
	members, err := e.ask(ctx, t, "nodes")
	if err != nil {
		return nil, err
	}
	for _, member := range members { // id, name, role, address
		if len(member) > 3 && member[2] != "unreachable" {
			if rows, err := e.ask(ctx, t.at(fmt.Sprint(member[3])), verb, args...); !isUnknownVerb(err) {
				return rows, err
			}
		}
	}
	return nil, errors.New("no node with release 0.3.0 or later answers, and earlier ones do not know this command: " +
		"stop a node only if `rsqld nodes` shows that all are available")
}

func isUnknownVerb(err error) bool {
	return errors.Is(err, driver.ErrProtocol) && strings.Contains(err.Error(), "is not a command of this node")
}

// ask sends a verb in a session of its own, and returns the rows of the answer.
func (e *Environment) ask(ctx context.Context, t target, verb string, args ...string) (rows [][]any, err error) {
	cluster, client, err := e.dial(ctx, t)
	if err != nil {
		return nil, err
	}
	err = repl.Control(ctx, client, verb, args, func(row []any) { rows = append(rows, slices.Clone(row)) })
	return rows, errors.Join(err, client.Close(), cluster.Close())
}
