package writer

import (
	"errors"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// All nodes of 0.3.0 execute this batch if its text was first used by a committed transaction, and their logs have no
// second attempt.
func TestBatchAfterCommittedTransaction(t *testing.T) {
	t.Parallel()
	update := &sqlpb.Statement{
		Sql:  "update file set archived = 1 where path like ? and owner = ? and deleted = 0",
		Args: wire.AppendRow(nil, []any{"d/%", int64(1)}),
	}
	script := &commandpb.Script{Statements: slices.Repeat([]*sqlpb.Statement{update}, 500)}
	batch := &commandpb.Command{Body: &commandpb.Command_Script{Script: script}}
	steps := &commandpb.Transaction{Steps: []*commandpb.Step{{Kind: &commandpb.Step_Statement{Statement: update}}}}
	forVersions(t, model.BuiltinVersion, func(t *testing.T, f *fixture) {
		f.must("create table file(path text collate nocase primary key, owner, deleted, archived)")
		for _, batchFirst := range []bool{false, true} {
			f.restart("")
			if batchFirst {
				f.apply(batch)
			}
			f.check(f.apply(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: steps}}).Err)
			var want error
			if batchFirst || f.State.Execution.Version >= 5 {
				want = model.ErrHeavy
			}
			if err := f.apply(batch).Err; !errors.Is(err, want) {
				t.Errorf("with the batch first (%t), it returns %v, want %v", batchFirst, err, want)
			}
		}
	})
}
