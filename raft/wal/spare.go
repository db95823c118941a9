package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// spareDelay is the time between the start and the creation of the first spare, so that it does not slow down the
	// start of the node. If the log needs a spare earlier, the creation begins at once.
	spareDelay = 200 * time.Millisecond
	// spareRetry is the delay after a failed attempt.
	spareRetry = time.Second
	// fillSync is the number of bytes that a step writes and syncs. It is small because concurrent syncs of records
	// wait for it. During one sync of a large file, they took 134 to 217 ms.
	fillSync = 1 << 20
)

// zeros is the content of unused space in segments. It must not be modified.
var zeros [64 << 10]byte

// spare prepares the next segment, a file of zeros with the name spareName. Syncing a growing file, or blocks that were
// never written, takes twice as long. A segment that Compact removes can become the spare, which avoids most of the
// writing. One removed segment is kept for this purpose, with the name reserveName.
//
// A removed segment, and the spare of an earlier process, is read before it is used. A record that partly overwrites an
// unreadable page would fail, and leave a log whose end is unknown.
//
// The work consists of steps, each of which writes at most fillSync bytes and schedules the next one. There is no
// goroutine.
//
// Only the steps use the name spareName while the spare is missing. After acquire, only the appender uses it, until it has
// renamed the file and calls replenish.
type spare struct {
	files    Files
	dir      string
	size     int64
	schedule func(after time.Duration, do func())

	// file is the file that becomes the spare, name its name, and done the number of its bytes that were written or,
	// for an old file, read. file is nil between two attempts. Only the running step uses these fields, and stop after
	// the last step. At most one step runs at a time.
	file File
	name string
	done int64
	// running counts the running step. A step is added under mu while closed is false. stop waits for it.
	running sync.WaitGroup

	mu    sync.Mutex
	state spareState
	// reserveState is the state of the reserve, which is taken while it is renamed or read.
	reserveState spareState
	// inherited is set if there is a spare of an earlier process that was not read yet.
	inherited bool
	// started is set at the end of Create and Open. Before that, no steps are scheduled.
	started bool
	// err is the error of the newest attempt, or nil.
	err error
	// generation identifies the scheduled step. It changes when the step begins and when another step replaces it. A
	// step with an older generation has no effect.
	generation uint64
	// delayed is set if the scheduled step only waits for spareDelay. acquire then schedules it at once.
	delayed bool
	closed  bool
}

type spareState int

const (
	spareMissing spareState = iota
	spareReady
	spareTaken
)

func newSpare(o *Options) *spare {
	return &spare{files: o.Files, dir: o.Dir, size: o.SegmentSize, schedule: o.Schedule}
}

// adopt reuses the spare or the reserve of an earlier process. Its blocks are durable, because they were synced before
// it got its name. Only Open calls adopt.
func (p *spare) adopt(name string) error {
	file, err := p.files.Open(filepath.Join(p.dir, name), 0)
	if err != nil {
		return fmt.Errorf("opening the spare segment: %w", err)
	}
	size, err := file.Size()
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("opening the spare segment: %w", err)
	}
	switch {
	case size != p.size:
	case name == spareName:
		p.inherited = true
	default:
		p.reserveState = spareReady
	}
	return nil
}

// start schedules the first step if there is no spare.
func (p *spare) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.started = true
	if p.state == spareMissing {
		p.delayed = true
		p.next(spareDelay)
	}
}

// stop waits for the running step. Later steps have no effect.
func (p *spare) stop() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.running.Wait()
	if p.file == nil {
		return
	}
	// Errors are ignored, because the file is not part of the log and the next Open reuses or removes it.
	if p.name == sparePart {
		_ = p.abandon()
	} else {
		_ = p.file.Close()
	}
}

// next schedules a step, which replaces an earlier scheduled one. The caller holds mu.
func (p *spare) next(after time.Duration) {
	p.generation++
	generation := p.generation
	p.schedule(after, func() { p.step(generation) })
}

// acquire reports whether there is a spare, which then belongs to the appender. If there is none, acquire schedules a delayed
// first step at once.
func (p *spare) acquire() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == spareReady {
		p.state = spareTaken
		return true
	}
	if p.delayed {
		p.delayed = false
		p.next(0)
	}
	return false
}

// replenish ends the use of a taken spare by the appender and schedules the next one.
func (p *spare) replenish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = spareMissing
	p.next(0)
}

// reserve reports whether a removed segment should become the reserve. If so, the caller renames it and calls reserved.
func (p *spare) reserve() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.started || p.closed || p.reserveState != spareMissing {
		return false
	}
	p.reserveState = spareTaken
	return true
}

// reserved ends a successful call of reserve. done reports whether the rename is durable.
func (p *spare) reserved(done bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reserveState = spareMissing
	if done {
		p.reserveState = spareReady
	}
}

// failure returns the error of the newest attempt, or nil.
func (p *spare) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// step executes the step of a generation, if it is still current, and schedules the next one.
func (p *spare) step(generation uint64) {
	if !p.begin(generation) {
		return
	}
	defer p.running.Done()
	full, err := p.fill()
	p.mu.Lock()
	defer p.mu.Unlock()
	if full || err != nil {
		p.err = err
	}
	switch {
	case full:
		p.state = spareReady
	case p.closed:
	case err != nil:
		p.next(spareRetry)
	default:
		p.next(0)
	}
}

// begin reports whether the step of a generation is still current. If so, the step is running.
func (p *spare) begin(generation uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || generation != p.generation {
		return false
	}
	p.generation++
	p.delayed = false
	p.running.Add(1)
	return true
}

// fill writes the next part of the spare, or reads it if it is an old file. After the last part it renames the file.
func (p *spare) fill() (full bool, err error) {
	if p.file == nil {
		if err := p.open(); err != nil {
			return false, fmt.Errorf("making a spare segment: %w", noRoom(errors.Join(err, p.abandon())))
		}
	}
	upTo := min(p.done+fillSync, p.size)
	if p.name != sparePart {
		if read(p.file, p.done, upTo) != nil {
			return false, p.abandon() // the next step creates a new file
		}
	} else {
		err = fill(p.file, p.done, upTo)
	}
	if p.done = upTo; err == nil && upTo < p.size {
		return false, nil
	}
	if err == nil {
		err = p.finish()
	}
	if err != nil {
		return false, fmt.Errorf("making a spare segment: %w", noRoom(errors.Join(err, p.abandon())))
	}
	return true, nil
}

// open opens the file that becomes the spare: the spare of an earlier process, the reserve, or a new file.
func (p *spare) open() error {
	p.mu.Lock()
	flag := 0
	switch {
	case p.inherited:
		p.name, p.inherited = spareName, false
	case p.reserveState == spareReady:
		p.name, p.reserveState = reserveName, spareTaken
	default:
		p.name, flag = sparePart, os.O_CREATE|os.O_TRUNC
	}
	p.mu.Unlock()
	file, err := p.files.Open(p.path(p.name), flag)
	if err != nil {
		return err
	}
	p.file, p.done = file, 0
	return nil
}

// finish renames the complete file to spareName.
func (p *spare) finish() error {
	err := p.file.Close()
	p.file = nil
	if err != nil || p.name == spareName {
		return err
	}
	if err := p.files.Rename(p.path(p.name), p.path(spareName)); err != nil {
		return err
	}
	if err := p.files.SyncDir(p.dir); err != nil {
		return err
	}
	if p.name == reserveName {
		p.reserved(false)
	}
	return nil
}

func (p *spare) path(name string) string { return filepath.Join(p.dir, name) }

// abandon removes the incomplete spare.
func (p *spare) abandon() error {
	var failed error
	if p.file != nil {
		failed = p.file.Close()
		p.file = nil
	}
	err := errors.Join(failed, discard(p.files, p.path(p.name)))
	if p.name == reserveName {
		p.reserved(false)
	}
	return err
}

// read checks that the bytes from … end-1 of a file are readable.
func read(file File, from, end int64) error {
	b := make([]byte, len(zeros))
	for ; from < end; from += int64(len(b)) {
		part := b[:min(end-from, int64(len(b)))]
		if n, err := file.ReadAt(part, from); n < len(part) {
			return err
		}
	}
	return nil
}

// fill writes zeros to the bytes from … end-1 and syncs after every fillSync bytes.
func fill(file File, from, end int64) error {
	for synced := from; from < end; {
		n := min(end-from, int64(len(zeros)))
		if _, err := file.WriteAt(zeros[:n], from); err != nil {
			return err
		}
		if from += n; from-synced >= fillSync || from == end {
			if err := file.Sync(); err != nil {
				return err
			}
			synced = from
		}
	}
	return nil
}
