package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/raft"
)

// maxIdleBuffer is the maximum size in bytes of an encoding buffer that is kept for the next record.
const maxIdleBuffer = 4 << 20

// WAL is an open log, returned by Create and Open. Append and Mark must not be called concurrently with each other. All
// other methods may be called concurrently. The caller must call Close.
//
// No lock that a read needs is held while a record is written or read.
type WAL struct {
	options Options
	// anyNode accepts the log of any cluster and node. The first segment determines which. Inspect uses it.
	anyNode bool

	// writing guards the fields from active to buffer. Only Rotate ever competes for it.
	writing sync.Mutex
	// active is the newest segment and the last one of index.segments. Its end increases.
	active *segment
	tip    tip
	// marked reports whether a marker is at active.end. The next record overwrites it: a marker is not synced, so after
	// a power failure a record behind it could exist without the marker, which would look like damage.
	marked bool
	// record, batch and buffer are reused, so that an append does not allocate. They keep no references to entries.
	record record
	batch  []raft.Entry
	buffer []byte

	spare *spare

	mu    sync.Mutex
	index index
	// failed is the first error of a write or sync. After it is set, the log accepts no writes.
	failed error
	closed bool
	loaded *loaded
	// busy counts the running calls of Append and Mark, for Close. It is increased only under mu while closed is false.
	busy sync.WaitGroup

	// size is the total size of the existing segment files in bytes.
	size atomic.Int64

	// retired are the segments before a new beginning of the log, oldest first, until Compact removes them. mu guards
	// it.
	retired []*segment

	// removal is held while files are removed. Only Compact and Close lock it. It guards doomed and stuck.
	removal sync.Mutex
	// doomed are segments that were removed from the log but whose files still exist, oldest first. They are removed in
	// this order, because a log with a gap cannot be opened.
	doomed []*segment
	// stuck is the error of a failed directory sync after a removal. After it is set, no file is removed: a power
	// failure could otherwise undo an earlier removal but not a later one.
	stuck error
}

func newWAL(o Options) *WAL {
	w := &WAL{options: o, spare: newSpare(&o)}
	w.index.cache.limit = o.CacheBytes
	return w
}

func (w *WAL) path(name string) string { return filepath.Join(w.options.Dir, name) }

// Create creates an empty, durable log. It returns ErrExists if the directory contains segments. After a crash during
// Create, either Create succeeds again or Open opens the empty log.
func Create(o Options) (*WAL, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	w := newWAL(o)
	if err := o.Files.MkdirAll(o.Dir); err != nil {
		return nil, fmt.Errorf("creating the directory of the log: %w", err)
	}
	if err := o.Files.SyncDir(filepath.Dir(o.Dir)); err != nil {
		return nil, fmt.Errorf("creating the directory of the log: %w", err)
	}
	names, err := o.Files.List(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("listing the log: %w", err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, segmentSuffix) {
			return nil, fmt.Errorf("%w: %s in %s", ErrExists, name, o.Dir)
		}
	}
	if err := w.begin(w.nextSegment(min(FirstSegmentSize, o.SegmentSize)), false, nil); err != nil {
		return nil, fmt.Errorf("creating the first segment: %w", err)
	}
	w.index.segments = []*segment{w.active}
	w.size.Store(w.active.size)
	w.index.start(w.active)
	w.spare.start()
	return w, nil
}

// Append makes the writes durable as one atomic record, with one write and one sync. The record contains the hard state
// of the last write. A truncation applies after the preceding writes. The log keeps references to the entries' data,
// which must not be modified.
//
// If a write has a Snapshot whose last entry the log does not hold, the log begins again after that entry, with the
// record in a new segment. This step is atomic too. The next Compact or Open removes the earlier segments. If the log
// holds the entry, it keeps all entries until Compact.
//
// Append returns ErrTooLarge, ErrNoRoom, or an error for writes that do not continue the log, without changing
// anything. After any other error, the log may or may not contain the record, and all later calls of Append and Mark
// fail.
func (w *WAL) Append(writes ...*raft.Write) error {
	if len(writes) == 0 {
		return nil
	}
	if err := w.enter(); err != nil {
		return err
	}
	defer w.leave()
	r, err := w.merge(writes)
	if err == nil {
		err = w.check(r)
	}
	if err == nil {
		if err = w.write(r); err != nil && !errors.Is(err, ErrNoRoom) {
			err = w.poison(err)
		}
	}
	r.entries = nil
	clear(w.batch)
	w.batch = w.batch[:0]
	if cap(w.buffer) > maxIdleBuffer {
		w.buffer = nil
	}
	return err
}

// Rotate begins a new segment, so that Compact can remove all present entries, and returns the last of them. Its errors
// are those of Append.
func (w *WAL) Rotate() (last raft.Index, err error) {
	if err := w.enter(); err != nil {
		return 0, err
	}
	defer w.leave()
	if err = w.roll(new(record)); err != nil && !errors.Is(err, ErrNoRoom) {
		err = w.poison(err)
	}
	return w.active.base.Index, err
}

// enter begins a call of Append, Mark or Rotate. The caller must call leave if it returns nil.
func (w *WAL) enter() error {
	w.writing.Lock()
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.failed
	if w.closed {
		err = ErrClosed
	}
	if err != nil {
		w.writing.Unlock()
		return err
	}
	w.busy.Add(1)
	return nil
}

func (w *WAL) leave() {
	w.writing.Unlock()
	w.busy.Done()
}

func (w *WAL) poison(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed = fmt.Errorf("the log failed and accepts no more writes: %w", err)
	return w.failed
}

// write makes a validated record durable.
func (w *WAL) write(r *record) error {
	n := r.size()
	r.previous, r.number = w.tip.chain, w.tip.number+1
	switch {
	case r.origin != nil:
		if err := w.roll(r); err != nil {
			return err
		}
	// The marker after the record must fit too.
	case w.active.end+n+recordHeader > w.active.limit():
		if err := w.roll(r); err != nil {
			return err
		}
		fallthrough
	default:
		if err := w.writeTo(w.active, r); err != nil {
			return err
		}
	}
	s := w.active
	r.length = len(w.buffer)
	w.mu.Lock()
	err := w.index.add(r, s, s.end)
	w.mu.Unlock()
	w.tip = tip{r.number, chain(r.previous, w.buffer), r.hard}
	s.end += n
	w.marked = false
	return err
}

// writeTo writes a record at the end of the active segment and syncs it. Afterwards w.buffer contains the encoded
// record.
func (w *WAL) writeTo(s *segment, r *record) error {
	w.buffer = r.append(w.buffer[:0], s.placed(s.end))
	if _, err := s.file.WriteAt(w.buffer, s.end); err != nil {
		// The file of a single large record is not filled in advance. A partial record is an incomplete write, which
		// the next attempt overwrites.
		return fmt.Errorf("writing %d bytes to %s at %d: %w", len(w.buffer), s.name, s.end, noRoom(err))
	}
	if err := s.file.Sync(); err != nil {
		// Some file systems report missing space only here. The next attempt writes the whole record again, so it does
		// not depend on the page cache.
		return fmt.Errorf("syncing %s: %w", s.name, noRoom(err))
	}
	return nil
}

// roll starts a new segment for a record. It uses the spare or, if that is not ready or too small, creates a segment. A
// log whose disk has no space for a spare continues with small segments while these fit.
//
// A record with an origin makes the log begin with the new segment, whose header contains the base. The record is in
// the file before the file is renamed. The rename adds both to the log and invalidates all earlier segments.
func (w *WAL) roll(r *record) error {
	need := headerSize + r.size() + recordHeader + lastPage
	size := max(need, min(FirstSegmentSize, w.options.SegmentSize))
	spare := need <= w.options.SegmentSize && w.spare.acquire()
	if spare {
		size = w.options.SegmentSize
	}
	s := w.nextSegment(size)
	var first *record
	if r.origin != nil {
		s.beginAt(r.origin)
		first = r
	}
	before := w.active
	err := w.begin(s, spare, first)
	if spare {
		w.spare.replenish()
	}
	if err != nil {
		return fmt.Errorf("creating a segment of %d bytes: %w", size, err)
	}
	w.size.Add(size)
	if err := w.seal(before); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.origin == nil {
		w.index.segments = append(w.index.segments, s)
		return nil
	}
	w.loaded = nil
	w.retired = append(w.retired, w.index.restart(s)...)
	return nil
}

// begin makes s the newest segment, from the spare or a new file, and writes r to it unless r is nil. Recovery relies
// on the order of the steps: the file is renamed after its header is durable, and accepts further records after the
// rename is durable. Therefore a segment without a valid header is damaged, and a power failure cannot remove a file
// with an acknowledged record.
//
// The file is closed before the rename, because Windows cannot rename open files.
func (w *WAL) begin(s *segment, fromSpare bool, r *record) error {
	from, flag := spareName, 0
	if !fromSpare {
		from, flag = nextPart, os.O_CREATE|os.O_TRUNC
	}
	file, err := w.options.Files.Open(w.path(from), flag)
	if err != nil {
		return noRoom(err)
	}
	if fromSpare {
		err = s.reuse(file)
	} else {
		err = w.extend(file, s.size)
	}
	if err == nil {
		err = w.writeHeader(file, s, r)
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		// The file is not part of the log yet.
		return noRoom(errors.Join(err, discard(w.options.Files, w.path(from))))
	}
	if err := w.options.Files.Rename(w.path(from), w.path(s.name)); err != nil {
		return err
	}
	if err := w.options.Files.SyncDir(w.options.Dir); err != nil {
		return err
	}
	if s.file, err = w.options.Files.Open(w.path(s.name), 0); err != nil {
		return err
	}
	w.active, w.marked = s, false
	return nil
}

// writeHeader writes the header of s, and then r unless it is nil.
func (w *WAL) writeHeader(file File, s *segment, r *record) error {
	header, err := s.encode()
	if err != nil {
		return err
	}
	if _, err := file.WriteAt(header, 0); err != nil || r == nil {
		return err
	}
	w.buffer = r.append(w.buffer[:0], s.placed(headerSize))
	_, err = file.WriteAt(w.buffer, headerSize)
	return err
}

// extend sets the size of a new file. The file of a single large record is not filled, because the record fills it.
func (w *WAL) extend(file File, size int64) error {
	if size > w.options.SegmentSize {
		return file.Truncate(size)
	}
	return fill(file, 0, size)
}

// newSegment returns an empty segment of this log.
func (w *WAL) newSegment(sequence uint64) *segment {
	s := &segment{end: headerSize}
	s.cluster, s.node, s.sequence = w.options.Cluster, w.options.Node, sequence
	// The salt also depends on the sequence number, so that no two segments of a log that is always opened with the
	// same seed have the same salt.
	s.setSalt(rand.New(rand.NewPCG(w.options.Seed, sequence)).Uint64())
	return s
}

// nextSegment returns the segment that follows the active one and continues the current log.
func (w *WAL) nextSegment(size int64) *segment {
	sequence := uint64(0)
	if w.active != nil {
		sequence = w.active.sequence + 1
	}
	s := w.newSegment(sequence)
	s.size, s.tip = size, w.tip
	w.mu.Lock()
	defer w.mu.Unlock()
	s.base, s.configuration = w.index.last, w.index.configuration()
	s.name = segmentName(s.base.Index+1, s.sequence)
	return s
}

// Spare returns the reason why the next segment could not be prepared, or nil. The log repeats the preparation and
// continues to accept writes. If the reason is missing disk space, Append will soon fail too.
func (w *WAL) Spare() error { return w.spare.failure() }

// Close waits for running calls and closes the files. The next Open uses the prepared spare. Only the first call
// returns errors; later calls return nil.
func (w *WAL) Close() error {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return nil
	}
	w.closed, w.loaded = true, nil
	w.mu.Unlock()

	w.busy.Wait()
	w.spare.stop()
	w.removal.Lock()
	defer w.removal.Unlock()
	w.mu.Lock()
	segments := slices.Concat(w.retired, w.index.segments) // closed, so they do not change
	w.mu.Unlock()
	var errs []error
	for _, s := range segments {
		s.readers.Wait()
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}
