package heal

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

// A node stops before an entry with a doubtful error (engine.DoubtError), and asks the voters what they have at that entry.
// If a majority has the same error, it is the result. If one of them has applied the entry without it, this node's database
// is damaged, and a snapshot replaces it. No node is past the entry while it is in doubt, so none gives a wrong answer.

const (
	// doubtWait is how long a node waits for the voters to reach the entry. After that, its applying counts as failed, and
	// it asks again at the next attempt.
	doubtWait = 2 * time.Second
	// doubtInterval is the time between two questions.
	doubtInterval = 10 * time.Millisecond
)

// Machine returns a state machine that applies entries with m, and calls confirm for a doubtful error. If that returns
// true, it continues.
func Machine(m raft.Snapshotter, confirm func(*engine.DoubtError) bool) raft.Machine {
	return confirming{m, confirm}
}

type confirming struct {
	raft.Snapshotter
	confirm func(*engine.DoubtError) bool
}

// Apply implements raft.Machine.
func (c confirming) Apply(entries []raft.Entry) ([]raft.Result, error) {
	for {
		results, err := c.Snapshotter.Apply(entries)
		if doubt, is := errors.AsType[*engine.DoubtError](err); !is || !c.confirm(doubt) {
			return results, err
		}
		if len(results) > 0 {
			return results, nil
		}
	}
}

// Confirm reports whether a majority of the voters has an error too, and then makes it the result of its entry. If a voter
// has no such error in a named database, this node's file is damaged, and Confirm lets the node continue without it.
func (hl *Healer) Confirm(doubt *engine.DoubtError) bool {
	ctx, cancel := context.WithTimeout(hl.life.Context(), hl.cluster.AnswerTimeout(doubtWait))
	defer cancel()
	for {
		voters := hl.replica.Status().Configuration.Voters
		confirmed, refuted := judgeDoubt(doubt.Extended, len(voters), hl.askDoubts(ctx, voters, doubt.Index))
		if confirmed {
			hl.databases.Confirm(doubt)
			hl.log.Warn("an entry has failed on a majority of the voters: the error is its result",
				"node", hl.self.Node, "index", doubt.Index, "err", doubt.Err)
			return true
		}
		if refuted {
			return hl.databases.Refute(doubt)
		}
		if !task.Sleep(ctx, doubtInterval) {
			return false
		}
	}
}

// judgeDoubt compares the code of an error with those of the voters that have tried its entry. 0 means no such error.
func judgeDoubt(mine, voters int, codes []int) (confirmed, refuted bool) {
	if slices.Contains(codes, 0) {
		return false, true
	}
	same := len(slices.DeleteFunc(slices.Clone(codes), func(code int) bool { return code != mine }))
	return same > voters/2, false
}

// askDoubts returns the results of engine.Set.DoubtAt at the voters. It waits a short time for each connected one to try the
// entry, also if a majority has answered, because one that can apply it may have acknowledged the write.
func (hl *Healer) askDoubts(ctx context.Context, voters []raft.ID, index raft.Index) (codes []int) {
	ctx, cancel := context.WithTimeout(ctx, hl.cluster.AnswerTimeout(doubtWait/4))
	defer cancel()
	answers := task.InParallel(voters, func(id raft.ID) (rows [][]any) {
		if id == hl.self.Node {
			return hl.DoubtRows(index)
		}
		for hl.endpoint.Connected(id) {
			rows, _ = hl.cluster.Ask(ctx, id, "doubt", strconv.FormatUint(uint64(index), 10)) // there are no rows after an error
			if len(rows) > 0 || !task.Sleep(ctx, doubtInterval) {
				break
			}
		}
		return rows
	})
	for _, rows := range answers {
		if code, known := cluster.OnlyValue[int64](rows); known {
			codes = append(codes, int(code))
		}
	}
	return codes
}

// DoubtRows answers the question of a peer about an entry. There is no row if this node has not tried the entry, or if its
// own database is in question.
func (hl *Healer) DoubtRows(index raft.Index) [][]any {
	code, known := hl.databases.DoubtAt(index)
	if !known || hl.databases.Quarantined() != nil {
		return nil
	}
	return [][]any{{int64(code)}}
}
