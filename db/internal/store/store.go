package store

import (
	"context"
	"log/slog"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/heal"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft/replica"
)

// Config contains what a Store depends on.
type Config struct {
	Clock         *cluster.Clock
	Cluster       *cluster.Cluster
	Disk          *disk.Monitor
	Engine        *engine.Engine
	Life          *task.Lifetime
	Log           *slog.Logger
	Measured      *measure.Counters
	Quarantine    *heal.Quarantine
	Replica       *replica.Replica
	Self          datadir.Node
	UpdateFitness func()
	Volume        *disk.Volume

	// The options are those of db.Config.
	TransactionIdle time.Duration
	TransactionTime time.Duration
}

// Store proposes the changes of one database on the leader, and orders them with its write lock.
type Store struct {
	clock         *cluster.Clock
	cluster       *cluster.Cluster
	disk          *disk.Monitor
	engine        *engine.Engine
	life          *task.Lifetime
	log           *slog.Logger
	measured      *measure.Counters
	quarantine    *heal.Quarantine
	replica       *replica.Replica
	self          datadir.Node
	updateFitness func()
	volume        *disk.Volume

	transactionTime time.Duration

	gate gate
}

// New returns a Store. It starts no goroutine.
func New(c Config) *Store {
	st := &Store{
		clock: c.Clock, cluster: c.Cluster, disk: c.Disk, engine: c.Engine, life: c.Life, log: c.Log,
		measured: c.Measured, quarantine: c.Quarantine, replica: c.Replica, self: c.Self,
		updateFitness: c.UpdateFitness, volume: c.Volume, transactionTime: c.TransactionTime,
	}
	st.gate.idle = c.TransactionIdle
	return st
}

// RefuseQuarantined returns the error for all requests while this node's database is quarantined, or nil. The error
// permits a retry on another node.
func (st *Store) RefuseQuarantined() *fault.Error {
	why := st.engine.Quarantined()
	if why == nil {
		return nil
	}
	return fault.Quarantined(why)
}

// Quiesce waits until no transaction is open, and prevents new ones until release is called, so that a planned change
// of the leader rolls back no transaction. Writes wait and continue at the next leader.
func (st *Store) Quiesce(ctx context.Context) (release func(), failed *fault.Error) {
	t := &Tx{store: st, begun: time.Now()}
	if failed := st.gate.acquire(ctx, t); failed != nil {
		return nil, failed
	}
	return func() { st.gate.release(t) }, nil
}

// BetweenTransactions waits like a write until no transaction is open, and prevents new ones until leave is called.
func (st *Store) BetweenTransactions(ctx context.Context) (leave func(), failed *fault.Error) {
	return st.gate.leave, st.gate.enter(ctx)
}

// TransactionOf returns the transaction of a session if it holds the write lock, or else nil.
func (st *Store) TransactionOf(owner Owner) *Tx {
	if holder := st.gate.currentHolder(); holder != nil && holder.owner == owner {
		return holder
	}
	return nil
}
