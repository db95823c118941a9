package heal

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
)

// A copy consists of one row with its index and size, and of pieces that do not exceed that size.
func TestRowsOfCopy(t *testing.T) {
	databases := noteNode(t, t.TempDir()).databases
	columns := map[int][]string{1: {"piece"}, 2: {"index", "bytes"}}
	head, piece := []any{int64(7), int64(6)}, []any{[]byte("abc")}
	for name, test := range map[string]struct {
		accepted [][]any
		refused  []any
	}{
		"no head":        {refused: piece},
		"no content":     {refused: []any{int64(7), int64(0)}},
		"text as index":  {refused: []any{"7", int64(6)}},
		"beyond a disk":  {refused: []any{int64(7), int64(1 << 60)}},
		"second head":    {accepted: [][]any{head, piece}, refused: head},
		"text as piece":  {accepted: [][]any{head}, refused: []any{"abc"}},
		"too many bytes": {accepted: [][]any{head, piece, piece}, refused: piece},
	} {
		transfer := &copyTransfer{databases: databases}
		for _, row := range test.accepted {
			if err := transfer.add(columns[len(row)], row); err != nil {
				t.Fatalf("%s: %v: %v", name, row, err)
			}
		}
		if transfer.add(columns[len(test.refused)], test.refused) == nil {
			t.Errorf("%s: %v is accepted", name, test.refused)
		}
		if transfer.in != nil {
			if err := transfer.in.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

// slowDonor never yields, and pauses before each row of its copy.
type slowDonor struct{ pause time.Duration }

func (slowDonor) HasYielded(raft.ID) bool { return false }

func (d slowDonor) Stream(
	ctx context.Context, _ raft.ID, visit func([]string, []any) error, _ string, _ ...string,
) *fault.Error {
	send := func(columns []string, row ...any) bool { return task.Sleep(ctx, d.pause) && visit(columns, row) == nil }
	if send([]string{"index", "bytes"}, int64(7), int64(1)) && send([]string{"piece"}, []byte{1}) {
		return nil
	}
	return fault.Ended(ctx)
}

// A repair leaves a silent donor, but one that only needs long for a large file succeeds in the end.
func TestSilentDonor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rp, databases := NewRepairer(RepairerConfig{}), noteNode(t, t.TempDir()).databases
		for _, want := range []struct {
			err   error
			after time.Duration
		}{{errSilent, 30 * time.Minute}, {nil, 90 * time.Minute}, {errSilent, 30 * time.Minute}} {
			transfer, began := &copyTransfer{databases: databases}, time.Now()
			err := rp.receive(t.Context(), slowDonor{45 * time.Minute}, 2, 7, transfer)
			if err == nil {
				err = transfer.in.Close()
			}
			if err != want.err || time.Since(began) != want.after {
				t.Fatalf("got %v after %v, want %v after %v", err, time.Since(began), want.err, want.after)
			}
		}
	})
}
