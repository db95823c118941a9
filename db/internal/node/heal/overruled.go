package heal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/engine/verdict"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// A verdict of a later term than its entry may overrule a leader that has acknowledged and archived a success. Each
// node records such verdicts, which makes the archive take a snapshot. When a file is replaced, the records show
// whether such a success is lost with it.

// Overruling is a committed verdict on an entry of an earlier term.
type Overruling struct {
	Database model.DatabaseID `json:"database"`
	// Entry and Term identify the entry that has failed.
	Entry   raft.Index `json:"entry"`
	Term    raft.Term  `json:"term"`
	Verdict raft.Index `json:"verdict"`
}

// Watch returns a state machine that records each Overruling before m applies it.
func (k *Keeper) Watch(m raft.Snapshotter, log *wal.WAL) raft.Snapshotter {
	return &watchedMachine{Snapshotter: m, keeper: k, log: log}
}

type watchedMachine struct {
	raft.Snapshotter
	keeper *Keeper
	log    *wal.WAL
	// seen is the last entry that was examined. Apply gets those again that it has not reached.
	seen raft.Index
}

// Apply implements raft.Machine.
func (m *watchedMachine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	for _, entry := range entries {
		if entry.ID.Index > m.seen {
			m.seen = entry.ID.Index
			m.examine(entry)
		}
	}
	return m.Snapshotter.Apply(entries)
}

func (m *watchedMachine) examine(entry raft.Entry) {
	c := verdict.In(entry)
	if c == nil {
		return
	}
	index := raft.Index(c.GetVerdict().GetIndex())
	switch failed, err := m.log.Entries(index, index, 1); {
	case err != nil: // a snapshot may have passed it, but not on the node that has judged it
		m.keeper.Log.Info("cannot read the entry of a verdict", "node", m.keeper.Self, "index", index, "err", err)
	case failed[0].ID.Term != entry.ID.Term:
		m.keeper.History.overrule(Overruling{
			Database: model.DatabaseID(c.Database), Entry: index, Term: failed[0].ID.Term, Verdict: entry.ID.Index,
		})
	}
}

// NoteVote must get the state of Raft at the start, and each later one. A leader has voted for itself, which is the
// only trace of its role that survives a crash.
func (k *Keeper) NoteVote(s raft.HardState) {
	if s.Vote == k.Self {
		k.campaigned.Store(uint64(s.Term))
	}
}

// learnOverrulings asks the voters for those that a snapshot would let this node skip.
func (hl *Healer) learnOverrulings(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, hl.cluster.AnswerTimeout(doubtWait/2))
	defer cancel()
	answers := task.InParallel(hl.donors(), func(id raft.ID) []IncidentRow {
		list, _ := cluster.Query[IncidentRow](ctx, hl.cluster, id, "incidents") // an error is no answer
		return list
	})
	for _, row := range slices.Concat(answers...) {
		if o := row.Incident.Overruling; o.Verdict > hl.databases.Applied() {
			hl.keeper.History.overrule(o)
		}
	}
}

// noteOverruled opens an incident for each of some files that has the success of an overruled entry.
func (k *Keeper) noteOverruled(old map[model.DatabaseID]files.Generation) {
	r := k.History.current.Load()
	for _, in := range r.Incidents {
		o := in.Overruling
		g, isReplaced := old[o.Database]
		if o.Entry == 0 || !isReplaced || !k.History.hadCopyAt(o.Database, o.Entry) {
			continue
		}
		hasExecuted, err := o.contradicts(g)
		if err != nil {
			k.Log.Warn("cannot tell whether a replaced database has executed an entry that has failed in the cluster",
				"node", k.Self, "index", o.Entry, "err", err)
		}
		lost := Incident{
			Database: o.Database, Name: k.nameOf(o.Database), Kind: Diverged, Found: o.Entry, Results: true,
			Reason:       fmt.Sprintf("it has executed entry %d, which has failed in the cluster", o.Entry),
			Acknowledged: raft.Term(k.campaigned.Load()) >= o.Term,
		}
		switch open := r.openOf(o.Database); {
		case hasExecuted:
			lost.Overruling = o
			k.History.open(lost)
		case open != nil && open.Kind == Diverged && open.Results && open.Since < o.Entry:
			k.History.open(lost) // the mark of a later Failure can hide a success that the result chains have shown
		}
	}
}

// contradicts reports whether a file has executed the entry instead of its replacement.
func (o Overruling) contradicts(g files.Generation) (_ bool, err error) {
	if g.Size() == 0 {
		return false, nil
	}
	conn, err := files.OpenSnapshotReader(g)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	tables := system.NewTables(conn, nil)
	if err := tables.State.LoadMeta(conn); err != nil {
		return false, err
	}
	if applied := tables.State.Base.Applied.Index; applied < o.Entry || applied >= o.Verdict {
		return false, nil
	}
	return tables.LacksFailure(o.Entry)
}
