package engine

import (
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// Open databases keep memory that no request uses: pages in their caches, and the schema and the statements of each
// idle connection. They return it when the budget runs short, first the pages, then the views of transactions, and then
// the other connections. Results do not depend on this.

const (
	// releaseStep is the size in bytes of the cached pages that are released at a time.
	releaseStep = 1 << 20
	// closeTimeout is the time for which a request waits until databases are closed.
	closeTimeout = 2 * time.Second
	// leastOpen is the number of named databases that stay open as long as the budget has any room.
	leastOpen = 16
)

// reclaim frees unused memory for a request that needs so many bytes. It frees more, so that the next request does not
// wait too.
//
// SQLite's allocator calls it, in rare cases with a lock of its file layer that closing a connection needs too.
// Therefore another goroutine closes the connections, and reclaim does not wait for it forever.
func (o *openFiles) reclaim(bytes int64) {
	budget := o.root.config.Memory
	room := bytes + budget.Capacity()/8
	o.releasePages(room)
	if budget.Room() >= bytes {
		return
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for _, e := range append(o.engines(), o.root) {
			e.txns.Views().Reclaim()
		}
		o.closeIdle(nil, func() bool { return budget.Room() >= room })
	}()
	select {
	case <-closed:
	case <-time.After(closeTimeout):
	}
}

// keepWithinBudget frees unused memory before an engine works. The applier is never refused memory, so it does not call
// reclaim. Half of the memory for requests stays free if possible, because open databases also take memory that the
// budget does not count.
func (o *openFiles) keepWithinBudget(working *Engine) {
	budget := o.root.config.Memory
	half := budget.Capacity() / 2
	if budget.Room() >= half {
		return
	}
	o.releasePages(half + half/4)
	isEnough := func() bool { return budget.Room() >= half || budget.Room() >= 0 && o.count.Load() <= leastOpen }
	if !isEnough() {
		o.closeIdle(working, isEnough)
	}
}

// releasePages frees the least recently used pages of all caches until the budget has room for so many bytes.
func (o *openFiles) releasePages(room int64) {
	budget, library := o.root.config.Memory, o.root.generation.Load().Version.Library
	for range budget.Limit() / releaseStep { // other connections fill their caches meanwhile
		if budget.Room() >= room || !library.ReleasePages(releaseStep) {
			return
		}
	}
}

// closeIdle closes the idle connections of the least recently used databases until that is enough. It spares one
// engine.
func (o *openFiles) closeIdle(spared *Engine, isEnough func() bool) {
	for _, e := range append(o.byLastUse(), o.root) {
		switch {
		case isEnough():
			return
		case e == spared || e.reads.IsLocked(): // a reader that is being opened may be the one that waits for memory
		case e == o.root:
			if h := e.txns.Lock(txn.IfFree); h != nil { // unless it applies entries
				e.reads.Renew()
				h.Unlock()
			}
		default:
			o.closeIfIdle(e)
		}
	}
}
