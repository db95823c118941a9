package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// readers contains the connections for reads. They are opened on demand and reused. Two numbers are limited separately:
//
//   - The number of open reads (slots). A client that does not receive its rows occupies a slot, but no turn.
//   - The number of reads that run at the same time (turns). It is one less than the number of cores, so that one core
//     remains for the applier. A read releases its turn while its sink waits for the client, and every few milliseconds
//     if other reads wait. Quick reads need no turn, because they take at most some tens of microseconds.
//
// With a single limit, slow clients could block all other reads unless the pool were very large.
type readers struct {
	engine *Engine
	slots  *share.Pool
	turns  *share.Pool

	mu sync.Mutex
	// idle contains open connections that are not in use, the most recently used one last.
	idle []*reader
	// busy contains the connections in use.
	busy map[*reader]bool
	// began is the number of reads that have started.
	began uint64
	// age is the number of calls of renew. Connections with a smaller age are closed instead of being reused.
	age    int
	closed bool
	// ended counts the connections in use, so that close can wait for them.
	ended sync.WaitGroup
	// resumed is closed when the database may be opened again. It is nil if it may be opened now.
	resumed chan struct{}
	// blocked is closed when new reads may start again. It is nil if they may start now. noReads is closed, and blocked
	// is set, at the first moment without a running read. It is nil unless the checkpointer waits for this moment.
	blocked, noReads chan struct{}
}

// reader is a connection for reads.
type reader struct {
	// mu is held while the connection is used.
	mu    sync.Mutex
	users *preparer
	age   int
	// query is the read that uses the reader. It is nil between two reads, because the other statements of a Pin run
	// without a turn.
	query *query
	// began is the number of the read that uses the reader.
	began uint64
	// temp counts the temporary files of the connection. Its user holds the slot, unless that is spare.
	temp  *tempSpace
	spare bool
}

// cores returns the number of goroutines that can run at the same time. A program may set GOMAXPROCS above the cores of the
// machine, for goroutines that wait for the disk.
func cores() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }

func newReaders(e *Engine) *readers {
	return &readers{engine: e, slots: e.readSlots, turns: e.readTurns, busy: make(map[*reader]bool)}
}

// openReader opens a read-only connection.
func openReader(temp *tempSpace) (*sqlite.Conn, error) {
	e := temp.engine
	if err := e.Quarantined(); err != nil { // the read may have waited for DropRows
		return nil, err
	}
	conn, err := e.openChecked(temp.limited(sqlite.ReaderOptions()))
	if err != nil {
		return nil, fmt.Errorf("opening a reader: %w", err)
	}
	e.committed.Load().limits.limit(conn)
	return conn, nil
}

// exclusively calls a function that uses the connection.
func (r *reader) exclusively(use func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return use()
}

// progress implements SQLite's progress callback.
func (r *reader) progress() (stop bool) { return r.query != nil && r.query.tick() }

// ErrReadersBusy reports that the context of a read ended while it was waiting for one of Config.MaxReaders readers
// (sql.max_readers).
var ErrReadersBusy = errors.New("every reader of this node is in use")

// acquire returns a reader for the user of ctx, which the caller must release.
func (r *readers) acquire(ctx context.Context) (*reader, error) {
	user := share.UserOf(ctx)
	if err := r.slots.Wait(ctx, user); err != nil {
		return nil, fmt.Errorf("%w: waiting for one of %d readers (sql.max_readers): %w; %w", ErrReadersBusy, r.slots.Size(), context.Cause(ctx), err)
	}
	for {
		found, blocked, err := r.openOrReuse()
		if err != nil {
			r.slots.Free(user, 1)
			return nil, err
		}
		if blocked == nil {
			found.temp.user, found.spare = user, false
			return found, nil
		}
		select {
		case <-blocked:
		case <-ctx.Done():
			r.slots.Free(user, 1)
			return nil, fmt.Errorf("waiting for the reset of the write-ahead log: %w", context.Cause(ctx))
		}
	}
}

// tryAcquire is like acquire for a quick read. It returns nil if no slot is spare, or if it cannot open a reader at once.
func (r *readers) tryAcquire() *reader {
	if !r.slots.TakeSpare() {
		return nil
	}
	found, _, _ := r.openOrReuse() // after an error the caller calls Query, which returns it
	if found == nil {
		r.slots.FreeSpare()
		return nil
	}
	found.temp.user, found.spare = share.User{}, true
	return found
}

// blockWithoutReads closes the returned channel when no read is running. From then on it blocks new reads until resume
// is called. If now is set, it blocks new reads immediately.
func (r *readers) blockWithoutReads(now bool) (noReads <-chan struct{}, resume func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noReads = make(chan struct{})
	if now {
		r.blocked = make(chan struct{})
	}
	r.checkNoReads()
	return r.noReads, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.blocked != nil {
			close(r.blocked)
		}
		r.blocked, r.noReads = nil, nil
	}
}

// checkNoReads closes noReads and blocks new reads if no read is running. The caller must hold r.mu.
func (r *readers) checkNoReads() {
	if len(r.busy) > 0 || r.noReads == nil || isDone(r.noReads) {
		return
	}
	close(r.noReads)
	if r.blocked == nil {
		r.blocked = make(chan struct{})
	}
}

// openOrReuse returns an idle reader or a new one. If new reads are blocked, it returns the channel to wait for
// instead. The caller must have a slot.
func (r *readers) openOrReuse() (_ *reader, blocked <-chan struct{}, _ error) {
	r.engine.touch()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, nil, ErrClosed
	}
	if r.resumed != nil {
		return nil, r.resumed, nil
	}
	if r.blocked != nil {
		return nil, r.blocked, nil
	}
	var found *reader
	if last := len(r.idle) - 1; last >= 0 {
		found, r.idle = r.idle[last], r.idle[:last]
	} else {
		temp := r.engine.tempOf(share.User{})
		conn, err := openReader(temp)
		if err != nil {
			return nil, nil, err
		}
		found = &reader{users: newPreparer(conn, roleReader, func() settings { return r.engine.committed.Load().limits }), age: r.age}
		found.temp = temp
		conn.SetProgress(stepsPerTick, found.progress)
	}
	r.began++
	found.began = r.began
	r.busy[found] = true
	r.ended.Add(1)
	return found, nil, nil
}

// run calls f, which uses an acquired reader, and releases the reader. After a panic of f the connection is closed.
func (r *readers) run(used *reader, f func() error) (err error) {
	returned := false
	defer func() {
		if !returned {
			used.age = -1
		}
		if closing := r.release(used); closing != nil {
			err = errors.Join(err, closing)
		}
	}()
	err = f()
	returned = true
	return err
}

// release ends the use of a reader. No interrupt of it may be pending.
func (r *readers) release(used *reader) error {
	_ = used.exclusively(func() error {
		conn := used.users.conn
		conn.ClearInterrupt()
		if !conn.Autocommit() && execInternal(conn, "ROLLBACK") != nil { // the engine was closed meanwhile
			used.age = -1 // close the connection, which releases its snapshot
		}
		return nil
	})
	r.mu.Lock()
	began, holder, spare := used.began, used.temp.user, used.spare
	keep := !r.closed && used.age == r.age && r.engine.keepsIdle(len(r.idle))
	var err error
	if !keep {
		r.mu.Unlock()
		err = used.exclusively(used.users.conn.Close) // while it is in busy, so that disconnect waits
		r.mu.Lock()
	} else {
		r.idle = append(r.idle, used)
	}
	delete(r.busy, used)
	r.checkNoReads()
	r.mu.Unlock()
	r.ended.Done()
	if spare {
		r.slots.FreeSpare()
	} else {
		r.slots.Free(holder, 1)
	}
	r.engine.checkpointer.readEnded(began)
	return err
}

func isDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// oldest returns the number of the oldest running read, or 0 if there is none.
func (r *readers) oldest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var oldest uint64
	for reader := range r.busy {
		if oldest == 0 || reader.began < oldest {
			oldest = reader.began
		}
	}
	return oldest
}

// step waits for a turn of a user. The caller must call stepped to release the turn.
func (r *readers) step(ctx context.Context, user share.User) error {
	if ctx.Err() != nil || r.turns.Wait(ctx, user) != nil {
		return context.Cause(ctx)
	}
	return nil
}

func (r *readers) stepped(user share.User) { r.turns.Free(user, 1) }

// yield releases a turn and waits for the next one.
func (r *readers) yield(user share.User) {
	r.stepped(user)
	r.turns.Await(user)
}

// renew makes later reads use new connections, because the options of connections have changed.
func (r *readers) renew() {
	r.mu.Lock()
	idle := r.idle
	r.idle = nil
	r.age++
	r.mu.Unlock()
	for _, reader := range idle {
		if err := reader.users.conn.Close(); err != nil {
			r.engine.log.Warn("closing a reader", "err", err)
		}
	}
}

// disconnect interrupts running reads and closes all connections, also those of reads whose sinks wait for clients. New
// reads wait until resume is called.
func (r *readers) disconnect() (resume func(), err error) {
	r.mu.Lock()
	resumed, idle, busy := make(chan struct{}), r.idle, slices.Collect(maps.Keys(r.busy))
	r.resumed, r.idle = resumed, nil
	r.age++
	r.mu.Unlock()
	for _, reader := range busy {
		reader.users.conn.Interrupt()
	}
	var errs []error
	for _, reader := range slices.Concat(idle, busy) {
		errs = append(errs, reader.exclusively(reader.users.conn.Close))
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.resumed = nil
		close(resumed)
	}, errors.Join(errs...)
}

// close interrupts running reads, waits for them and closes all connections.
func (r *readers) close() error {
	r.mu.Lock()
	r.closed = true
	idle := r.idle
	r.idle = nil
	for reader := range r.busy {
		reader.users.conn.Interrupt()
	}
	r.mu.Unlock()
	var errs []error
	for _, reader := range idle {
		errs = append(errs, reader.users.conn.Close())
	}
	r.ended.Wait()
	return errors.Join(errs...)
}
