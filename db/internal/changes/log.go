package changes

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// DefaultMaxBytes is the default of Config.MaxBytes.
	DefaultMaxBytes = 1 << 30
	// MinMaxBytes is the smallest Config.MaxBytes of a node. An event must fit in it.
	MinMaxBytes = 64 << 20
	// fileShare is the number of files into which the changes are divided.
	fileShare = 16
	suffix    = ".changes"
)

// errBatch reports a batch that Config.MaxBytes does not permit.
var errBatch = errors.New("the changes of one batch of log entries exceed --changes-max-bytes")

// Config contains the parameters of a Log.
type Config struct {
	Dir string
	// MaxBytes is the maximum size of the readable changes. Publish removes the oldest files to keep it. Until then the current
	// batch may need as much again, because it may still be undone. Default: DefaultMaxBytes.
	MaxBytes int64
	// Logger receives errors and gaps.
	Logger *slog.Logger
	// Guard, if not nil, is asked before files are changed by their paths. Its error means that Dir leads to another
	// directory for good.
	Guard interface{ Check() error }
	// Disk, if not nil, is called after each MiB of a batch. It may call ReleaseOldest.
	Disk interface{ RefillReserve() }
}

// guarded calls a function that changes files, unless the guard forbids it.
func (c *Config) guarded(change func() error) error {
	if c.Guard != nil {
		if err := c.Guard.Check(); err != nil {
			return err
		}
	}
	return change()
}

// Log records and keeps changes. One goroutine at a time may record them, while others read them or release their
// space. The zero range, without files, is that of a Log that is off.
type Log struct {
	config Config

	recording sync.Mutex // guards the following fields, and is held while files is replaced
	// published is the index of the last Publish, if hasPublished is set.
	published    uint64
	hasPublished bool
	// last is the last index of the batches that Finish has completed, and done is their end in the newest file. end is that
	// of all frames.
	last      uint64
	done, end int64
	// batch contains the events of the current batch that are not in a frame yet. base is the size of the events in its
	// frames, which begin in the newest file at spilled.
	batch   []byte
	base    int64
	spilled []position
	frame   []byte // reused
	failed  error  // the first error of the current batch that was not undone; no events are added after it
	written int64  // the greatest end since the last Publish, which includes undone frames
	warned  bool   // begin has logged its error
	// handle is the newest file from a write until Rest, and otherwise nil. It is the only descriptor that the log keeps.
	handle *os.File

	mu sync.Mutex // guards the following fields
	// files contains the files, oldest first. It is replaced and never modified.
	files []*file
	// changed is closed and replaced when more can be read.
	changed chan struct{}
	// era counts the times when readable frames were removed from the end.
	era    int
	gaps   int
	closed bool
}

// position is the place of a frame of the current batch: the size of the events before it, and its offset in the file.
type position struct{ base, offset int64 }

// Open returns the Log of a directory. It refuses files of another format, and reads no changes before Publish. The caller must
// close it.
func Open(config Config) (*Log, error) {
	if config.MaxBytes == 0 {
		config.MaxBytes = DefaultMaxBytes
	}
	if err := CheckFormat(config.Dir); err != nil {
		return nil, err
	}
	l := &Log{config: config, changed: make(chan struct{})}
	entries, err := os.ReadDir(config.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("searching for recorded changes: %w", err)
	}
	for _, entry := range entries { // sorted by name, and thereby by index
		first, err := strconv.ParseUint(strings.TrimSuffix(entry.Name(), suffix), 10, 64)
		if err != nil {
			continue
		}
		info, err := entry.Info()
		if err != nil {
			return nil, fmt.Errorf("searching for recorded changes: %w", err)
		}
		l.files = append(l.files, &file{path: l.path(first), first: first, size: info.Size(), since: time.Now(), until: info.ModTime()})
	}
	return l, nil
}

// path returns the path of the file that begins with an index.
func (l *Log) path(first uint64) string {
	return filepath.Join(l.config.Dir, fmt.Sprintf("%020d%s", first, suffix))
}

// Rest releases the descriptor and the buffers of the log until it records again. Readers are not affected.
func (l *Log) Rest() {
	l.recording.Lock()
	defer l.recording.Unlock()
	l.release()
	if l.frame = nil; len(l.batch) == 0 {
		l.batch = nil
	}
}

// release closes the newest file if it is open.
func (l *Log) release() {
	if err := l.closeNewest(); err != nil {
		l.config.Logger.Warn("closing a file of changes", "err", err)
	}
}

func (l *Log) closeNewest() error {
	handle := l.handle
	if l.handle = nil; handle == nil {
		return nil
	}
	return handle.Close()
}

// Close closes the log. Its readers end with ErrClosed.
func (l *Log) Close() error {
	l.recording.Lock()
	defer l.recording.Unlock()
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.forget(l.files, nil)
	return l.closeNewest()
}

func (l *Log) newest() *file {
	if len(l.files) == 0 {
		return nil
	}
	return l.files[len(l.files)-1]
}

// Add adds an event to the current batch. If its index is 0, that of all events of the batch must be, and readers get
// the index of Finish.
func (l *Log) Add(event []byte) {
	if l.add(event) && l.config.Disk != nil {
		l.config.Disk.RefillReserve()
	}
}

func (l *Log) add(event []byte) (hasWritten bool) {
	l.recording.Lock()
	defer l.recording.Unlock()
	if l.failed != nil {
		return false
	}
	if len(event) > MaxEventBytes {
		l.fail(fmt.Errorf("an event has %d bytes and may have %d", len(event), MaxEventBytes))
		return false
	}
	if l.mark() == 0 && bytes.HasPrefix(event, unnumbered) {
		if err := l.config.guarded(func() error { return permitUnnumbered(l.config.Dir) }); err != nil {
			l.fail(err)
			return false
		}
	}
	if l.batch = append(l.batch, event...); len(l.batch) < frameBytes {
		return false
	}
	at, size := position{l.base, l.end}, int64(len(l.batch))
	if l.write(0); l.failed == nil {
		l.spilled, l.base = append(l.spilled, at), l.base+size
	}
	return true
}

// Mark returns the current position in the batch for Undo. An error occupies one position after the events.
func (l *Log) Mark() int64 {
	l.recording.Lock()
	defer l.recording.Unlock()
	return l.mark()
}

func (l *Log) mark() int64 {
	mark := l.base + int64(len(l.batch))
	if l.failed != nil {
		mark++
	}
	return mark
}

// Undo removes the events after a position of the current batch, and an error after it: changes that are rolled back need not
// have been recorded. Position 0 is the beginning of the batch.
func (l *Log) Undo(mark int64) {
	l.recording.Lock()
	defer l.recording.Unlock()
	if mark >= l.mark() || l.failed == errReleased {
		return
	}
	for l.failed = nil; mark < l.base; {
		from := l.spilled[len(l.spilled)-1]
		f, _, err := readFrame(bufio.NewReader(io.NewSectionReader(l.newest(), from.offset, l.end-from.offset)))
		if err != nil {
			l.fail(fmt.Errorf("reading the changes of the current batch: %w", err))
			return
		}
		l.batch, l.base, l.end = f.Events, from.base, from.offset
		l.spilled = l.spilled[:len(l.spilled)-1]
	}
	l.batch = l.batch[:mark-l.base]
}

// Finish writes the current batch, which ends with the entry at an index. It has no effect if the batch is empty and the
// index is that of the previous one.
func (l *Log) Finish(last uint64) {
	l.recording.Lock()
	defer l.recording.Unlock()
	if l.failed != nil || last == l.last {
		return
	}
	if l.write(last); l.failed == nil {
		l.last, l.done = last, l.end
	}
}

// write writes a frame with the events of the batch.
func (l *Log) write(last uint64) {
	newest := l.newest()
	if newest == nil {
		l.fail(errors.New("there is no file for the changes"))
		return
	}
	if l.handle == nil {
		err := l.config.guarded(func() (err error) {
			l.handle, err = os.OpenFile(newest.path, os.O_WRONLY, 0)
			return err
		})
		if err != nil {
			l.fail(fmt.Errorf("writing changes: %w", err))
			return
		}
	}
	l.frame = Frame{Last: last, Events: l.batch}.append(l.frame[:0])
	end := l.end + int64(len(l.frame))
	if end > l.config.MaxBytes {
		l.fail(errBatch)
		return
	}
	l.written = max(l.written, end)
	if _, err := l.handle.WriteAt(l.frame, l.end); err != nil {
		l.fail(fmt.Errorf("writing changes: %w", err))
		return
	}
	l.end, l.batch = end, l.batch[:0]
	if cap(l.frame) > 2*frameBytes { // an event was large
		l.frame, l.batch = nil, nil
	}
}

// Fail ends the recording of the current batch after an error. Unless Undo removes the error, the next Publish begins again.
func (l *Log) Fail(err error) {
	l.recording.Lock()
	defer l.recording.Unlock()
	l.fail(err)
}

func (l *Log) fail(err error) {
	if l.failed == nil {
		l.failed = err
	}
}

// Publish makes the recorded changes readable that the database has committed. applied is the index of its last entry. keep
// is how long changes are kept, or 0 if none are recorded. It leaves a log that rests without a descriptor.
func (l *Log) Publish(applied uint64, keep time.Duration) {
	l.recording.Lock()
	defer l.recording.Unlock()
	l.published, l.hasPublished = applied, true
	defer func() { l.batch, l.base, l.spilled, l.failed, l.written = l.batch[:0], 0, l.spilled[:0], nil, 0 }()
	if keep == 0 {
		l.removeAll()
		return
	}
	if l.end = l.done; l.last != applied || l.newest() == nil {
		l.align(applied)
	}
	newest := l.newest()
	if newest == nil {
		return // there was an error, and the next Publish tries again
	}
	if l.written > l.end {
		if err := l.config.guarded(func() error { return os.Truncate(newest.path, l.end) }); err != nil {
			l.config.Logger.Warn("removing undone changes", "err", err)
		}
	}
	l.mu.Lock()
	if newest.size < l.end {
		newest.size = l.end
		close(l.changed)
		l.changed = make(chan struct{})
	}
	l.mu.Unlock()
	l.rotate(newest, keep)
}

// rotate removes files that are older than keep or exceed the limit, and begins another file if the newest one is large or old.
func (l *Log) rotate(newest *file, keep time.Duration) {
	now := time.Now()
	for len(l.files) > 1 && (now.Sub(l.files[0].until) > keep || l.Status().Bytes > l.config.MaxBytes) {
		l.removeFirst(1)
	}
	if l.end > 0 && (l.end >= l.config.MaxBytes/fileShare || now.Sub(newest.since) > keep) {
		newest.until = now
		l.begin()
	}
}

// begin creates a file for the changes after the last entry. A crash may have left bytes at the end of the previous
// file.
func (l *Log) begin() {
	err := l.config.guarded(func() error { return createDirectory(l.config.Dir) })
	if newest := l.newest(); newest != nil && err == nil {
		err = os.Truncate(newest.path, l.end)
	}
	next := &file{path: l.path(l.last + 1), first: l.last + 1, since: time.Now()}
	if err == nil {
		err = os.WriteFile(next.path, nil, 0o600)
	}
	if err == nil {
		l.release()
		l.mu.Lock()
		l.files = append(slices.Clone(l.files), next)
		l.mu.Unlock()
		l.done, l.end = 0, 0
	} else if !l.warned {
		l.config.Logger.Warn("no file for changes can be created", "err", err)
	}
	l.warned = err != nil
}

// align makes the log end with the last entry of the database. If it does not contain this entry, it begins again.
func (l *Log) align(applied uint64) {
	recorded, why := len(l.files) > 0, l.failed
	for len(l.files) > 0 && l.newest().first > applied+1 {
		l.removeLast()
	}
	if f := l.newest(); f != nil {
		end, err := f.find(applied)
		if err == nil {
			l.last, l.done, l.end = applied, end, end
			l.truncate(f)
			return
		}
		why = cmp.Or(why, err)
	}
	if recorded {
		l.config.Logger.Warn("the recorded changes have a gap: clients continue at another node", "index", applied+1, "err", why)
		l.mu.Lock()
		l.gaps++
		l.mu.Unlock()
	}
	l.restart(applied)
}

// restart removes all changes, and continues after an index. The new file comes first if possible, because readers of
// a log without files are told that it is off.
func (l *Log) restart(applied uint64) {
	old := len(l.files)
	l.last = applied
	next := &file{path: l.path(applied + 1), first: applied + 1, since: time.Now()}
	if old > 0 && l.config.guarded(func() error { return os.WriteFile(next.path, nil, 0o600) }) == nil {
		l.remove(l.files, []*file{next})
		l.done, l.end = 0, 0
		return
	}
	l.removeFirst(old)
	l.begin()
}

// truncate makes the frames before l.end the readable ones.
func (l *Log) truncate(f *file) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f.size != l.end {
		f.size = l.end
		l.era++
	}
}

// removeFirst removes the oldest files.
func (l *Log) removeFirst(count int) {
	if count > 0 {
		l.remove(l.files[:count], l.files[count:])
	}
}

// removeAll removes the files, and then the name of their format.
func (l *Log) removeAll() {
	if len(l.files) == 0 {
		return
	}
	l.removeFirst(len(l.files))
	if err := l.config.guarded(func() error { return removeFormat(l.config.Dir) }); err != nil {
		l.config.Logger.Warn("removing old changes", "err", err)
	}
}

// removeLast removes the newest file.
func (l *Log) removeLast() { l.remove(l.files[len(l.files)-1:], l.files[:len(l.files)-1]) }

func (l *Log) remove(files, remaining []*file) {
	if slices.Contains(files, l.newest()) {
		l.release()
	}
	l.forget(files, remaining)
	for _, f := range files {
		err := l.config.guarded(func() error { return os.Remove(f.path) })
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.config.Logger.Warn("removing old changes", "err", err)
		}
	}
}

// forget makes files unreadable.
func (l *Log) forget(files, remaining []*file) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range files {
		f.gone.Store(true)
	}
	l.files = remaining
	close(l.changed) // readers of the files must not wait
	l.changed = make(chan struct{})
}

// Status describes a Log.
type Status struct {
	// First is the first index whose changes can be read, or 0 if no changes are recorded.
	First uint64
	// Bytes is the size of the files.
	Bytes int64
	// Gaps counts how often the log began again since the start.
	Gaps int
}

// Status returns the state of the log.
func (l *Log) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Status{Gaps: l.gaps}
	for _, f := range l.files {
		s.Bytes += f.size
	}
	if len(l.files) > 0 {
		s.First = l.first()
	}
	return s
}

// first returns the first index that can be read. There is a file, and the caller holds l.mu.
func (l *Log) first() uint64 {
	for _, f := range slices.Backward(l.files) {
		if f.followsGap {
			return f.first
		}
	}
	return l.files[0].first
}
