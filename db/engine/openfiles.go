package engine

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// restAfter is the time without use after which the files of a named database are closed.
const restAfter = 30 * time.Second

// openFiles limits the named databases whose files are open. The others rest: their engines have no connections, and open them
// again when they are used. Results do not depend on this, as they do not depend on restarts.
type openFiles struct {
	// root is the engine of default, which never rests.
	root  *Engine
	limit int
	// began is the origin of membership.used.
	began time.Time
	// grown holds a signal when an engine has woken.
	grown chan struct{}
	// count is the length of awake.
	count atomic.Int64

	mu    sync.Mutex // guards the fields below, and changes of membership.isAwake
	awake map[DatabaseID]*Engine
	// sizes contains the size of each named database when it last rested.
	sizes map[DatabaseID]int64
}

func newOpenFiles(root *Engine) *openFiles {
	return &openFiles{
		root: root, limit: root.config.MaxOpen, began: time.Now(), grown: make(chan struct{}, 1),
		awake: make(map[DatabaseID]*Engine), sizes: make(map[DatabaseID]int64),
	}
}

// touch records a use of the engine, before which it may open connections. The caller may hold no lock but e.applying.
func (e *Engine) touch() {
	if e.id == DefaultID {
		return
	}
	o := e.set.open
	e.used.Store(int64(time.Since(o.began)))
	o.keepWithinBudget(e)
	if e.isAwake.Load() || e.closed.Load() {
		return
	}
	o.setAwake(e, true)
	notify(o.grown)
	// Usually run closes files. But it waits for the disk, and must not fall behind until the process has no descriptors left.
	if most := o.limit + o.limit/4; int(o.count.Load()) > most {
		o.trim(most, e)
	}
}

// keepsIdle reports whether a pool that has so many idle connections may keep another one. The open databases share the readers.
func (e *Engine) keepsIdle(idle int) bool {
	return e.id == DefaultID || e.isAwake.Load() && idle*int(e.set.open.count.Load()) < e.config.MaxReaders
}

func (o *openFiles) setAwake(e *Engine, is bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e.isAwake.Store(is); is {
		o.awake[e.id] = e
	} else {
		delete(o.awake, e.id)
	}
	o.count.Store(int64(len(o.awake)))
}

// engines returns the engines that are awake.
func (o *openFiles) engines() []*Engine {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.awake))
}

func (o *openFiles) setSize(id DatabaseID, bytes int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sizes[id] = bytes
}

// forget removes a database that was dropped.
func (o *openFiles) forget(id DatabaseID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.sizes, id)
	delete(o.awake, id)
	o.count.Store(int64(len(o.awake)))
}

// sizeOf returns the size of the files of a named database.
func (o *openFiles) sizeOf(id DatabaseID) int64 {
	o.mu.Lock()
	e, size := o.awake[id], o.sizes[id]
	o.mu.Unlock()
	if e != nil {
		return e.Size()
	}
	return size
}

// run lets engines rest until stop is closed. It has no timer while all of them rest.
func (o *openFiles) run(stop <-chan struct{}) {
	budget := o.root.config.Memory
	budget.SetReclaim(o.reclaim)
	defer budget.SetReclaim(nil)
	var check <-chan time.Time
	for {
		select {
		case <-o.grown:
		case <-check:
			check = nil
		case <-stop:
			return
		}
		o.trim(o.limit, nil)
		if check == nil && o.count.Load() > 0 {
			check = time.After(restAfter / 3)
		}
	}
}

// byLastUse returns the engines that are awake, the least recently used one first.
func (o *openFiles) byLastUse() []*Engine {
	all := o.engines()
	used := make(map[*Engine]int64, len(all)) // the times change during the sort
	for _, e := range all {
		used[e] = e.used.Load()
	}
	slices.SortFunc(all, func(a, b *Engine) int { return cmp.Compare(used[a], used[b]) })
	return all
}

// trim lets the least recently used engines rest until most are awake, and all that were not used for restAfter. It spares one.
func (o *openFiles) trim(most int, spared *Engine) {
	for _, e := range o.byLastUse() {
		isRecent := time.Since(o.began)-time.Duration(e.used.Load()) < restAfter
		if e != spared && (int(o.count.Load()) > most || !isRecent) {
			e.rest()
		}
	}
}

// rest closes the files of a named database, unless it applies entries, has a transaction that keeps the lock, or runs a
// checkpoint. Running reads close their connections when they end.
func (e *Engine) rest() {
	if !e.applying.TryLock() {
		return
	}
	defer e.applying.Unlock()
	switch {
	case e.closed.Load(): // it was used while it was dropped
		e.set.open.forget(e.id)
	case e.transaction.Load() == nil && !e.checkpointer.running.Load():
		e.set.open.setAwake(e, false) // at once, so that another goroutine does not close a further database in its place
		e.dropSpeculation()
		e.measureBeforeRest()
		e.closeFiles()
	}
}

// closeFiles closes all idle connections of a named database. The caller must hold e.applying.
func (e *Engine) closeFiles() {
	o := e.set.open
	o.setAwake(e, false)
	e.readers.renew()
	if err := errors.Join(e.classifier.abandon(), e.checkpointer.disconnect()); err != nil {
		e.log.Warn("closing a database that is not in use", "err", err)
	}
	if e.writer != nil {
		e.abandon() // the last connection moves the write-ahead log to the database
	}
	e.changes.Rest()
	o.setSize(e.id, e.Size())
}

// notify sends a signal to a channel with a buffer, unless it holds one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
