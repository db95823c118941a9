package store

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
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
	// entrance is shared by the concurrent transactions while they are open, so that Quiesce can wait for them.
	entrance gate
	// open contains the open transaction of each Owner.
	open sync.Map
	// jobs contains the start of all work that the next leader would have to repeat, as keys of type *time.Time. See BeginJob.
	jobs sync.Map
	// queueing is held while a command gets its place, which must be the same for the engine and the replica.
	queueing sync.Mutex
	// aligned is the term in which the log has only applied and pending entries, or 0. See align.
	aligned       atomic.Uint64
	confirmations confirmations
}

// New returns a Store. It starts no goroutine.
func New(c Config) *Store {
	st := &Store{
		clock: c.Clock, cluster: c.Cluster, disk: c.Disk, engine: c.Engine, life: c.Life, log: c.Log,
		measured: c.Measured, quarantine: c.Quarantine, replica: c.Replica, self: c.Self,
		updateFitness: c.UpdateFitness, volume: c.Volume, transactionTime: c.TransactionTime,
	}
	st.gate.idle, st.entrance.idle = c.TransactionIdle, c.TransactionIdle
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

// Quiesce waits until no transaction is open and no entry is pending, and prevents new ones until release is called, so that a
// planned change of the leader rolls back no transaction. Writes wait and continue at the next leader. It waits for concurrent
// transactions at most as long as a writer waits for an idle one.
func (st *Store) Quiesce(ctx context.Context) (release func(), failed *fault.Error) {
	closer := &Tx{store: st, purpose: "a change of the cluster", begun: time.Now()}
	patience := st.entrance.idle
	if deadline, has := ctx.Deadline(); has {
		patience = min(patience, time.Until(deadline)/2)
	}
	patient, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_ = st.entrance.acquire(patient, closer) // those that remain open are repeated by their clients, like conflicts
	leave, failed := st.enterAlone(ctx, closer.purpose)
	if failed != nil {
		st.entrance.release(closer)
		return nil, failed
	}
	return func() {
		leave()
		st.entrance.release(closer)
	}, nil
}

// enterAlone acquires the gate exclusively for a purpose, and waits until no entry is pending.
func (st *Store) enterAlone(ctx context.Context, purpose string) (leave func(), failed *fault.Error) {
	return st.enterAs(ctx, &Tx{store: st, purpose: purpose, begun: time.Now()})
}

// enterAs is enterAlone for a Tx without an owner.
func (st *Store) enterAs(ctx context.Context, t *Tx) (leave func(), failed *fault.Error) {
	if failed := st.gate.acquire(ctx, t); failed != nil {
		return nil, failed
	}
	if failed := st.drain(ctx); failed != nil {
		st.gate.release(t)
		return nil, failed
	}
	return func() { st.gate.release(t) }, nil
}

// BetweenTransactions waits like a write until no transaction holds the write lock, and prevents that until leave is called. The
// caller may add entries to the log meanwhile.
func (st *Store) BetweenTransactions(ctx context.Context) (leave func(), failed *fault.Error) {
	return func() {
		st.aligned.Store(0)
		st.gate.leave()
	}, st.gate.enter(ctx)
}

// TransactionOf returns the open read-write transaction of a session, or nil.
func (st *Store) TransactionOf(owner Owner) *Tx {
	open, _ := st.open.Load(owner)
	t, _ := open.(*Tx)
	return t
}

// HoldsLock reports whether a transaction of a session holds the write lock.
func (st *Store) HoldsLock(owner Owner) bool {
	holder := st.gate.currentHolder()
	return holder != nil && holder.owner == owner
}
