package db

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/admin"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/db/internal/node/verify"
	"github.com/rsqld/rsqld/raft"
)

// leaderWait limits a request about the archive to the leader.
const leaderWait = 10 * time.Second

// archiveMember implements archive.Member for the node.
type archiveMember struct{ node *Node }

func (m archiveMember) ID() raft.ID        { return m.node.self.Node }
func (m archiveMember) Members() []raft.ID { return m.node.replica.Status().Configuration.Members() }
func (m archiveMember) Term() raft.Term    { return m.node.databases.AppliedTerm() }
func (m archiveMember) Generation() string { return m.node.databases.Generation() }

func (m archiveMember) Chains() map[model.DatabaseID]model.Chain { return m.node.databases.Chains() }

// Compared ignores the check of a single node: it confirms nothing, and the archive may have the better copy.
func (m archiveMember) Compared() raft.Index {
	last := m.node.verifier.Last()
	if last.Result != verify.Equal || len(m.Members()) == 1 || last.Index > m.node.databases.Applied() {
		return 0
	}
	return last.Index
}

func (m archiveMember) CatchUp(ctx context.Context) error {
	if failed := m.node.cluster.CatchUp(ctx); failed != nil {
		return failed
	}
	return nil
}

// Advance drops an upload that cannot exist. All releases execute that, and it changes nothing.
func (m archiveMember) Advance(ctx context.Context) error {
	nothing := &commandpb.Command{Body: &commandpb.Command_DropUpload{DropUpload: &commandpb.DropUpload{Have: 1}}}
	if failed := m.node.stores.Change(store.ForRoutine(ctx), m.node.replica.Status().Term, nothing); failed != nil {
		return failed
	}
	return nil
}

// Healings includes a copy that is outvoted and not replaced yet, because the node may be removed before that.
func (m archiveMember) Healings() (healings []archive.Healing) {
	for _, in := range m.node.history.Incidents() {
		g := archive.Healing{ // the damage can be younger than the check without another entry
			Node: m.ID(), Database: in.Database, First: in.Since, Last: max(in.Found, in.Repaired), Time: in.Time,
		}
		// Nothing shows that these had other rows, and a database that is lost must remain restorable.
		if in.Kind == heal.Contested || in.Kind == heal.Damaged && !in.Replaced {
			g.First = g.Last + 1
		}
		if (!in.IsOpen() || in.Kind == heal.Diverged) && g.Last <= m.node.databases.Applied() {
			healings = append(healings, g)
		}
	}
	return healings
}

func (m archiveMember) Report(ctx context.Context, g archive.Healing) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	leader, _, _ := m.node.replica.Leader()
	switch leader {
	case 0:
		return m.node.cluster.NoQuorum()
	case m.ID():
		return m.node.archive.Load().Record(ctx, g)
	}
	if failed := m.node.cluster.Tell(ctx, leader, "healed", admin.FormatHealing(g)); failed != nil {
		return failed
	}
	return nil
}

func (m archiveMember) LeaderWriter(ctx context.Context) string {
	leader, _, _ := m.node.replica.Leader()
	if leader == 0 || !m.node.endpoint.Connected(leader) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	answer, _ := cluster.QueryOne[admin.Archiver](ctx, m.node.cluster, leader, "archiver") // an error is no answer
	return answer.Writer
}
