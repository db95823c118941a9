package archive

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// Member is the node of a Source as a part of its cluster. Its methods may be called concurrently.
type Member interface {
	// ID identifies this node, and Members all nodes.
	ID() raft.ID
	Members() []raft.ID
	// Term returns that of the newest applied entry.
	Term() raft.Term
	// CatchUp returns when this node has applied all entries that were committed before the call.
	CatchUp(context.Context) error
	// Advance applies an entry without an effect. Only the leader can.
	Advance(context.Context) error
	// Chains returns the result chain of each database.
	Chains() map[model.DatabaseID]model.Chain
	// Compared returns the index of the newest consistency check if it has found several nodes equal, or else 0.
	Compared() raft.Index
	// Generation changes when a snapshot of another node replaces the databases.
	Generation() string
	// Healings returns those of this node, also from before its start.
	Healings() []Healing
	// Report calls Uploader.Record on the leader.
	Report(context.Context, Healing) error
	// LeaderWriter returns Status.Writer of the leader. It is empty if that has none, or does not answer.
	LeaderWriter(context.Context) string
}
