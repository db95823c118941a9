package rehearsal

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/engine/room"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// ErrOvertaken ends a rehearsal because its database has changed, or is about to.
var ErrOvertaken = errors.New("the database has changed during the long write")

// Counts tells what has become of the long writes of a node.
type Counts struct {
	// Adopted counts the entries that have only committed a rehearsal, and Missed those that the applier has executed.
	Adopted, Missed atomic.Uint64
	// Discarded counts the rehearsals that were rolled back.
	Discarded atomic.Uint64
}

// Config is what a Runner needs of its database.
type Config struct {
	Writers *txn.Manager
	// Open and AgeAfter are those of txn.Config. BeforeBatch is called before each rehearsal begins.
	Open        func(*txn.Hold) error
	BeforeBatch func(*writer.Writer)
	AgeAfter    func(clock int64) int64
	// Failed receives the errors that may show damage.
	Failed func(error)
	// CheckPages returns an error unless all committed pages can be read.
	CheckPages func(context.Context) error
	// GuardSpace empties the write-ahead log if the disk is getting too small for it.
	GuardSpace func(*txn.Hold)
	Room       *room.Room
	// CacheBytes is the size of the writer's page cache.
	CacheBytes int

	// The following fields belong to the node.

	Limits *read.Limits
	// Turns limits the long writes that compute at the same time. Reads have other turns, because one step of a write
	// can take seconds.
	Turns  *share.Pool
	Caches *CacheLender
	Counts *Counts
	Log    *slog.Logger
}

// Runner runs the rehearsals of one database, one at a time. Its methods may be called concurrently.
type Runner struct {
	config Config
	// current has borrowed the writer, or is nil. It changes only under the writer's lock.
	current atomic.Pointer[Rehearsal]
}

// NewRunner returns a Runner without a rehearsal.
func NewRunner(config Config) *Runner { return &Runner{config: config} }

// Current returns the rehearsal that runs or waits for its entry, or nil.
func (rn *Runner) Current() *Rehearsal { return rn.current.Load() }

// Counts returns those of the node.
func (rn *Runner) Counts() *Counts { return rn.config.Counts }

// Options are the options of Start.
type Options struct {
	// User takes the turns.
	User share.User
	// UsesReserve lets the write use the reserve of the disk, because it may free space.
	UsesReserve bool
	// IsFollower keeps a wrong index from counting as damage. All nodes may have it, and would be unready together.
	// A follower also omits the checks by which the leader decides whether there is an entry.
	IsFollower bool
}

// Start begins the rehearsal of a command with the field Rehearsed, and discards any other. The caller must not change
// the command afterwards, and must call Discard when no entry can follow.
func (rn *Runner) Start(c *commandpb.Command, o Options) (*Rehearsal, error) {
	h := rn.config.Writers.Lock(txn.Repeat)
	logSize, err := rn.prepare(h, c, o)
	if err != nil {
		h.Unlock()
		return nil, err
	}
	r := &Rehearsal{
		runner: rn, command: c, options: o, logSize: logSize,
		finished: make(chan struct{}), ended: make(chan struct{}), handover: make(chan *txn.Loan),
	}
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	rn.current.Store(r)
	w := h.Writer()
	go r.run(w, h.Lend(func() { r.cancel(ErrOvertaken) }))
	return r, nil
}

// prepare checks that a command can be rehearsed now, and returns the size of the write-ahead log.
func (rn *Runner) prepare(h *txn.Hold, c *commandpb.Command, o Options) (logSize int64, _ error) {
	if err := rn.config.Open(h); err != nil {
		return 0, err
	}
	w := h.Writer()
	if w.State.Chain.Hash != c.Rehearsed.Chain {
		return 0, ErrOvertaken
	}
	rn.config.BeforeBatch(w)
	rn.config.GuardSpace(h)
	// This frees what the statements of a transaction have written before its commit.
	if err := w.TruncateLog(); err != nil && model.SQLiteCode(err) != sqlite.CodeBusy {
		return 0, err
	}
	if err := rn.config.Room.Check(sqlite.Footprint{}, o.UsesReserve); err != nil {
		return 0, err
	}
	return rn.config.Room.LogSize()
}

// Lock takes the writer's lock for the entry with a command, which may be nil. If the current rehearsal is that of
// the command, Lock waits for it, and the next batch of the writer adopts it. Any other rehearsal is discarded. The
// caller calls Unlock.
func (rn *Runner) Lock(c *commandpb.Command) *txn.Hold {
	if r := rn.Current(); r.Is(c) {
		r.isAwaited.Store(true)
		select {
		case loan := <-r.handover:
			return loan.Return()
		case <-r.ended:
		}
	}
	return rn.config.Writers.Lock(txn.Apply)
}

// Unlock releases the result of Lock. It discards a rehearsal that the applier has not adopted after all.
func (rn *Runner) Unlock(h *txn.Hold) {
	defer h.Unlock()
	switch r := rn.Current(); {
	case r == nil:
	case h.Writer() != nil && h.Writer().HasRehearsed():
		r.rollBack(h)
	default:
		r.end(h)
	}
}
