package db

import (
	"context"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
)

// verify implements the verb by which every member hashes its content as of one entry.
func (s *session) verify(ctx context.Context, term raft.Term, _ []string) (*table, *fault.Error) {
	rows, failed := s.node.verifier.Run(ctx, term)
	return &table{columns: []string{"id", "name", "index", "hash", "rows", "seconds", "state"}, rows: rows}, failed
}

// verified implements the verb by which the leader queries the progress of a member.
func (s *session) verified(ctx context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	index, err := strconv.ParseUint(args[1], 10, 63)
	if err != nil {
		return nil, fault.Protocol("%q is not an index", args[1])
	}
	row, failed := s.node.verifier.Progress(ctx, args[0], raft.Index(index))
	if failed != nil {
		return nil, failed
	}
	return &table{columns: []string{"hash", "rows", "applied", "seconds", "why"}, rows: [][]any{row}}, nil
}

// set implements the verb that changes cluster settings. It changes all given settings or none. An empty value selects
// the default.
func (s *session) set(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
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
	failed := s.node.store.Change(ctx, term, &commandpb.Command{Body: &commandpb.Command_ChangeSettings{
		ChangeSettings: &commandpb.ChangeSettings{Settings: settings}}})
	if failed != nil {
		return nil, failed
	}
	t := &table{columns: []string{"setting", "value"}}
	now := s.node.engine.Settings()
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		t.rows = append(t.rows, []any{name, now[name]})
	}
	return t, nil
}
