package store

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/db/internal/node/longwrite"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// Config contains what the stores depend on.
type Config struct {
	Clock         *cluster.Clock
	Cluster       *cluster.Cluster
	Databases     *engine.Set
	Disk          *disk.Monitor
	History       *heal.History
	Life          *task.Lifetime
	Log           *slog.Logger
	LongWrites    *longwrite.Coordinator
	Measured      *measure.Counters
	Quarantine    *heal.Quarantine
	Replica       *replica.Replica
	Self          datadir.Node
	UpdateFitness func()
	Volume        *disk.Volume
	// LogAfter returns the size of the log after an entry.
	LogAfter func(raft.Index) int64
	// ArchiveBacklog returns the size of the entries that a working archive lacks.
	ArchiveBacklog func() int64

	// The options are those of db.Config.
	LogMaxBytes     int64
	TransactionIdle time.Duration
	TransactionTime time.Duration
}

// shared contains what the stores of a node have in common.
type shared struct {
	clock      *cluster.Clock
	cluster    *cluster.Cluster
	databases  *engine.Set
	disk       *disk.Monitor
	history    *heal.History
	life       *task.Lifetime
	log        *slog.Logger
	longWrites *longwrite.Coordinator
	measured   *measure.Counters
	replica    *replica.Replica
	self       datadir.Node
	volume     *disk.Volume
	logAfter   func(raft.Index) int64

	archiveBacklog func() int64

	logMaxBytes                      int64
	transactionIdle, transactionTime time.Duration

	// jobs contains the start of all work that the next leader would have to repeat, as keys of type *time.Time. See BeginJob.
	jobs          sync.Map
	confirmations confirmations
	// rightsLock is shared by the commits from the check of their user until they have their place in the log. A revocation holds it
	// alone until it is applied. Therefore no commit of a user follows the user's revocation, in any database.
	rightsLock fairLock
	// writes limits the entries of bound users that are not applied yet. See awaitShare.
	writes    *share.Pool
	predictor predictor
}

// Stores contains the Store of each database that this node has used since its start.
type Stores struct {
	*shared
	quarantine    *heal.Quarantine
	updateFitness func()
	// first is the Store of the database default.
	first  *Store
	copier *Copier
	// commands is held with a multiLock on several databases.
	commands fairLock
	// answerTimeout is Cluster.AnswerTimeout.
	answerTimeout func(time.Duration) time.Duration

	mu   sync.Mutex // guards the fields below, and the places of all multiLocks
	byID map[model.DatabaseID]*Store
	// multiLocks are the multiLocks on all databases that have a place in each Store.
	multiLocks []*multiLock
}

// New returns the stores of a node. It starts no goroutine.
func New(c Config) *Stores {
	sh := &shared{
		clock: c.Clock, cluster: c.Cluster, databases: c.Databases, disk: c.Disk, life: c.Life, log: c.Log, measured: c.Measured,
		replica: c.Replica, self: c.Self, volume: c.Volume, logAfter: c.LogAfter, logMaxBytes: c.LogMaxBytes,
		transactionIdle: c.TransactionIdle, transactionTime: c.TransactionTime, rightsLock: fairLock{idleTimeout: c.TransactionIdle},
		writes: share.New(share.Writes, maxPendingWrites), history: c.History, longWrites: c.LongWrites,
		archiveBacklog: c.ArchiveBacklog,
	}
	first := newStore(context.Background(), sh, c.Databases.Default())
	ss := &Stores{
		shared: sh, quarantine: c.Quarantine, updateFitness: c.UpdateFitness,
		commands: fairLock{idleTimeout: c.TransactionIdle}, answerTimeout: c.Cluster.AnswerTimeout,
		first: first, byID: map[model.DatabaseID]*Store{model.DefaultID: first},
	}
	ss.copier = &Copier{stores: ss}
	return ss
}

// Copier returns what creates copies of databases.
func (ss *Stores) Copier() *Copier { return ss.copier }

// Default returns the Store of the database default.
func (ss *Stores) Default() *Store { return ss.first }

// Of returns the Store of a database. It is the same one until the database is dropped.
func (ss *Stores) Of(id model.DatabaseID) (*Store, *fault.Error) {
	e, err := ss.databases.Load(id)
	switch {
	case errors.Is(err, model.ErrNoDatabase), errors.Is(err, model.ErrClosed):
		return nil, fault.FromEngine(err)
	case err != nil: // the file of another node may be intact
		return nil, fault.Quarantined(err)
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if st := ss.byID[id]; st != nil {
		return st, nil
	}
	exists, dropped := context.WithCancel(context.Background())
	st := newStore(exists, ss.shared, e)
	for _, c := range ss.multiLocks {
		c.add(st, (*fairLock).enqueue)
	}
	ss.byID[id] = st
	ss.life.Go(func() {
		if st.awaitDrop() {
			dropped()
			ss.forget(id)
		}
	})
	return st, nil
}

// Work returns what this node has executed in each database that it has used since its start.
func (ss *Stores) Work() map[model.DatabaseID]measure.Work {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	work := make(map[model.DatabaseID]measure.Work, len(ss.byID))
	for id, st := range ss.byID {
		work[id] = st.load.Work()
	}
	return work
}

func (ss *Stores) forget(id model.DatabaseID) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	delete(ss.byID, id)
}

// all returns the stores in no order.
func (ss *Stores) all() []*Store {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return slices.Collect(maps.Values(ss.byID))
}
