package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// applierLoop runs an Applier in a goroutine and reports failures to the inbox.
type applierLoop struct {
	*Applier
	inbox *inbox
	// work holds a signal when there are entries to apply, a snapshot to install or an attempt to repeat.
	work  chan struct{}
	retry atomic.Bool
	// restoring is the next snapshot to install, or nil.
	restoring atomic.Pointer[incomingSnapshot]
	// ended is closed after the last call of the machine.
	ended chan struct{}
	// mayWait reports whether no client waits for committed entries. collecting is set while collect waits for more.
	mayWait    func() bool
	collecting atomic.Bool
}

const (
	// collectTime and collectEntries limit the committed entries for which an applier waits, see collect.
	collectTime    = 5 * time.Millisecond
	collectEntries = 128
)

func newApplierLoop(a *Applier, inbox *inbox, mayWait func() bool) *applierLoop {
	return &applierLoop{Applier: a, inbox: inbox, work: make(chan struct{}, 1), ended: make(chan struct{}), mayWait: mayWait}
}

// restore requests the installation of a snapshot between two batches.
func (a *applierLoop) restore(snapshot *incomingSnapshot) {
	a.restoring.Store(snapshot)
	a.signal()
}

// Commit implements Committer.
func (a *applierLoop) Commit(index raft.Index) {
	a.Applier.Commit(index)
	if !a.collecting.Load() || !a.collects() {
		a.signal()
	}
}

// Retry implements Committer.
func (a *applierLoop) Retry() {
	a.retry.Store(true)
	a.signal()
}

func (a *applierLoop) signal() {
	select {
	case a.work <- struct{}{}:
	default:
	}
}

func (a *applierLoop) run(stopping <-chan struct{}) {
	defer close(a.ended)
	paused := false
	for {
		select {
		case <-stopping:
			return
		case <-a.work:
		}
		a.collect(stopping)
		if a.install() && paused {
			a.report(nil)
			paused = false
		}
		if paused && !a.retry.Swap(false) {
			continue
		}
		paused = a.drain(stopping, paused)
	}
}

// collects reports whether the applier should wait for more entries.
func (a *applierLoop) collects() bool {
	return a.Applier.committed.Load()-uint64(a.Applied()) < collectEntries && a.restoring.Load() == nil && a.mayWait()
}

// collect waits for more committed entries if no client waits for them. A batch costs several times as much as an entry, and
// followers would otherwise apply most batches while the leader and the clients need the processors.
func (a *applierLoop) collect(stopping <-chan struct{}) {
	a.collecting.Store(true)
	defer a.collecting.Store(false)
	if !a.collects() {
		return
	}
	timer := time.NewTimer(collectTime)
	defer timer.Stop()
	for a.collects() {
		select {
		case <-stopping:
			return
		case <-timer.C:
			return
		case <-a.work:
		}
	}
}

// install installs the waiting snapshot, if any, and reports whether that succeeded.
func (a *applierLoop) install() bool {
	snapshot := a.restoring.Swap(nil)
	if snapshot == nil {
		return false
	}
	err := a.Applier.Restore(snapshot.meta, snapshot.content)
	_ = a.inbox.put(func(arrived *events) error { // fails only after a stop
		arrived.restored = append(arrived.restored, err)
		return nil
	})
	a.inbox.signal()
	return err == nil
}

// drain applies all committed entries and reports whether a failure ended it. paused is set if the previous attempt
// failed.
func (a *applierLoop) drain(stopping <-chan struct{}, paused bool) (failed bool) {
	for more := true; more; {
		select {
		case <-stopping:
			return false
		default:
		}
		var err error
		if more, err = a.Step(); err != nil {
			a.report(err)
			return true
		}
		if paused {
			a.report(nil)
			paused = false
		}
	}
	return false
}

// report reports a failure to the handler, or nil after the first success.
func (a *applierLoop) report(err error) {
	_ = a.inbox.put(func(arrived *events) error { // fails only after a stop
		arrived.applying = append(arrived.applying, err)
		return nil
	})
	a.inbox.signal()
}

// loader reads old entries for peers in its own goroutine. The queue holds only the newest request of each peer,
// because the core repeats slow requests.
type loader struct {
	log   EntryReader
	inbox *inbox
	work  chan struct{}

	mu    sync.Mutex
	queue []raft.LoadRange
}

func newLoader(log EntryReader, inbox *inbox) *loader {
	return &loader{log: log, inbox: inbox, work: make(chan struct{}, 1)}
}

// Load implements Loader.
func (l *loader) Load(load raft.LoadRange) {
	l.mu.Lock()
	l.queue = slices.DeleteFunc(l.queue, func(old raft.LoadRange) bool { return old.To == load.To })
	l.queue = append(l.queue, load)
	l.mu.Unlock()
	select {
	case l.work <- struct{}{}:
	default:
	}
}

func (l *loader) run(stopping <-chan struct{}) {
	for {
		select {
		case <-stopping:
			return
		case <-l.work:
		}
		for _, load := range l.drain() {
			entries, err := l.log.Entries(load.Range.First, load.Range.Last, load.MaxBytes)
			_ = l.inbox.put(func(arrived *events) error { // fails only after a stop
				arrived.loaded = append(arrived.loaded, loaded{load, entries, err})
				return nil
			})
			l.inbox.signal()
		}
	}
}

func (l *loader) drain() []raft.LoadRange {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := slices.Clone(l.queue)
	l.queue = l.queue[:0]
	return queue
}
