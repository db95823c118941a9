package txn

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/autokey"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// viewIdleTime is the time without a statement after which a view is closed, also if its transaction is open.
	viewIdleTime = 30 * time.Second
	// maxViewObjects is the size of the largest schema with views. Each view parses and keeps all of it.
	maxViewObjects = 600
	// oldFrames is how far the write-ahead log may have grown since a snapshot that DiscardOld spares.
	oldFrames = 1024
)

// Views owns the views of a database. Its methods may be called concurrently.
type Views struct {
	config *Config
	// summary is set only under the writer's lock. Anybody may clear it, and no statement begins on a view without it.
	summary atomic.Pointer[summary]

	mu  sync.Mutex // guards all, and the views as described there
	all []*view
}

// view is a connection for the private transactions of package sqlite.
type view struct {
	// user holds the view's unit of Config.ViewPool.
	user share.User
	idle *time.Timer
	// w is nil before the first snapshot. It belongs to the goroutine that has set busy.
	w *writer.Writer

	// The following fields are guarded by Views.mu.

	source source
	// owner is the transaction whose statements the view contains, or nil. frames is the position of its snapshot.
	owner  *Transaction
	frames uint64
	// busy is nil unless a goroutine uses the view, and is closed afterwards. interrupt asks that goroutine to end.
	busy      chan struct{}
	interrupt context.CancelFunc
	fate      fate
	// isOpening is set during the first use.
	isOpening bool
}

// source is what a connection was opened for. The log ends when the settings or the statistics change.
type source struct {
	log    *sqlite.PageLog
	schema autokey.Schema
}

// fate says what happens to a view after its use. If several are requested, the last of these wins.
type fate uint8

const (
	kept fate = iota
	discarded
	closed
)

// Views returns the views of the database.
func (m *Manager) Views() *Views { return &m.views }

// Len returns the number of open views.
func (p *Views) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.all)
}

// IsBusy reports whether Close would have to wait.
func (p *Views) IsBusy() bool { return p.has(func(v *view) bool { return v.busy != nil }) }

func (p *Views) has(matches func(*view) bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.all, matches)
}

// acquire returns a view for one call of a transaction, or nil. isNew reports that it lacks the earlier statements. The
// caller must call release.
func (p *Views) acquire(t *Transaction, user share.User, interrupt context.CancelFunc) (v *view, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.summary.Load()
	if s == nil {
		return nil, false
	}
	for _, x := range p.all { // the first free view is preferred, so that needless ones become idle
		if x.busy != nil || x.source != s.source {
			continue
		}
		if x.owner == t || (x.owner == nil && v == nil) {
			v = x
		}
	}
	if v == nil && !t.request.isRetry {
		v = p.add(s.source, user)
	}
	if v == nil {
		return nil, false
	}
	isNew = v.owner != t
	if isNew {
		v.owner = t
		v.frames = s.log.Frames()
	}
	v.busy = make(chan struct{})
	v.interrupt = interrupt
	return v, isNew
}

// add returns a further view, or nil if the node has none to spare. The caller holds p.mu.
func (p *Views) add(s source, user share.User) *view {
	if slices.ContainsFunc(p.all, func(v *view) bool { return v.isOpening }) {
		return nil // many at once would take all cores, while the writer can serve their transactions
	}
	if budget := p.config.Memory; budget.Room() < budget.Capacity()/4 || p.config.ViewPool.Take(user, 1) != nil {
		return nil
	}
	v := &view{user: user, source: s, isOpening: true}
	v.idle = time.AfterFunc(viewIdleTime, func() { p.end(closed, func(x *view) bool { return x == v }) })
	p.all = append(p.all, v)
	return v
}

// release ends the use of a view.
func (p *Views) release(v *view, f fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	v.fate = max(v.fate, f)
	for done := kept; done < v.fate; v.fate = max(v.fate, done) { // end may ask for more meanwhile
		wanted := v.fate
		p.mu.Unlock()
		done = p.carryOut(v, wanted)
		p.mu.Lock()
		v.owner = nil
	}
	close(v.busy)
	if v.fate == closed {
		v.idle.Stop()
		p.all = slices.DeleteFunc(p.all, func(x *view) bool { return x == v })
		p.config.ViewPool.Free(v.user, 1)
		return
	}
	v.busy = nil
	v.fate = kept
	v.isOpening = false
	v.idle.Reset(viewIdleTime)
}

// carryOut discards or closes a view, and returns which it has done.
func (p *Views) carryOut(v *view, f fate) fate {
	if v.w == nil {
		return closed
	}
	v.w.Conn.RenewAllowance()
	if f == discarded && v.w.RollBack(&v.w.State) == nil {
		return discarded
	}
	if err := v.w.Close(); err != nil {
		p.config.Log.Warn("closing the view of a transaction", "err", err)
	}
	return closed
}

// end discards or closes some views. It interrupts those that are in use, and returns a channel for the end of each.
func (p *Views) end(f fate, matches func(*view) bool) (busy []chan struct{}) {
	var unused []*view
	p.mu.Lock()
	for _, v := range p.all {
		switch {
		case !matches(v):
		case v.busy == nil:
			v.busy = make(chan struct{})
			unused = append(unused, v)
		default:
			v.fate = max(v.fate, f)
			busy = append(busy, v.busy)
			v.interrupt()
		}
	}
	p.mu.Unlock()
	for _, v := range unused {
		p.release(v, f)
	}
	return busy
}

func (v *view) isOwned() bool { return v.owner != nil }

// Discard ends all snapshots, so that SQLite can reset its write-ahead log. The caller holds the writer's lock, and no
// snapshot begins while it does. Discard does not wait long for a statement that ignores the interrupt, such as one
// that waits for the disk.
func (p *Views) Discard() {
	p.Outdate()
	timeout := time.After(statementTimeout)
	for _, ended := range p.end(discarded, (*view).isOwned) {
		select {
		case <-ended:
		case <-timeout:
			return
		}
	}
}

// DiscardOld ends the snapshots that would keep a checkpoint from moving most of the log. It does not wait.
func (p *Views) DiscardOld() {
	p.end(discarded, func(v *view) bool { return v.isOwned() && v.source.log.Frames()-v.frames > oldFrames })
}

// Close closes all views. The caller holds the writer's lock, and none is opened while it does.
func (p *Views) Close() {
	p.Outdate()
	for _, ended := range p.end(closed, func(*view) bool { return true }) {
		<-ended
	}
}

// Reclaim closes the views on which no statement runs, to free their memory.
func (p *Views) Reclaim() { p.end(closed, func(v *view) bool { return v.busy == nil }) }
