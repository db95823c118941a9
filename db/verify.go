package db

import (
	"context"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// verify implements the verb by which every member hashes its content as of one entry.
func (c *caller) verify(ctx context.Context, term raft.Term, _ []string) (*session.Table, *fault.Error) {
	rows, failed := c.node.verifier.Run(ctx, term)
	return &session.Table{Columns: []string{"id", "name", "index", "hash", "rows", "seconds", "state"}, Rows: rows}, failed
}

// verified implements the verb by which the leader queries the progress of a member.
func (c *caller) verified(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	index, err := strconv.ParseUint(args[1], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[1])
	}
	row, failed := c.node.verifier.Progress(ctx, args[0], raft.Index(index))
	if failed != nil {
		return nil, failed
	}
	return &session.Table{Columns: []string{"hash", "rows", "applied", "seconds", "why"}, Rows: [][]any{row}}, nil
}

// set implements the verb that changes cluster settings. It changes all given settings or none. An empty value selects
// the default.
func (c *caller) set(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	settings := make(map[string]string)
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fault.Protocol("%q is not NAME=VALUE; .status shows the settings", arg)
		}
		settings[name] = value
	}
	if err := engine.CheckSettings(settings); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	failed := c.node.store.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_ChangeSettings{
		ChangeSettings: &commandpb.ChangeSettings{Settings: settings}}})
	if failed != nil {
		return nil, failed
	}
	t := &session.Table{Columns: []string{"setting", "value"}}
	now := c.node.engine.Settings()
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		t.Rows = append(t.Rows, []any{name, now[name]})
	}
	return t, nil
}
