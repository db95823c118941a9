package sqlite

import (
	"sync"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// SQLite is compiled to put all page caches of the process into one group, whose mutex it takes for each use of a page
// that is not mapped. A read-only connection with an account gets a group of its own instead. Others take its mutex only
// when memory is short, so even the pages of a running read can be released.

// pageGroup is the group of one connection.
type pageGroup struct {
	// mu keeps the group from being freed while another goroutine releases its pages.
	mu sync.Mutex
	// memory is nil if the connection uses the group of the process. Only the connection changes it.
	memory *groupMemory
}

// groupMemory is in C memory. SQLite shrinks a group only through one of its caches, so it has an empty one.
type groupMemory struct {
	group lib.TPGroup
	empty lib.TPCache1
}

func addressOf[T any](inC *T) uintptr { return uintptr(unsafe.Pointer(inC)) }

// createGroup gives the connection its own group, before it has a cache.
func (t *thread) createGroup(tls *libc.TLS) error {
	p := alloc(tls, int(unsafe.Sizeof(groupMemory{})))
	if p == 0 {
		return errNoMemory
	}
	m := at[groupMemory](p)
	m.group.Fmutex = t.library.Extended.MutexAlloc(tls, lib.SQLITE_MUTEX_FAST)
	if m.group.Fmutex == 0 {
		release(tls, p)
		return errNoMemory
	}
	anchor := addressOf(&m.group.Flru)
	m.group.Flru = lib.TPgHdr1{FisAnchor: 1, FpLruNext: anchor, FpLruPrev: anchor}
	m.empty = lib.TPCache1{FpGroup: addressOf(&m.group), FbPurgeable: 1}
	t.pages.mu.Lock()
	defer t.pages.mu.Unlock()
	t.pages.memory = m
	return nil
}

// freeGroup frees the group of a closed connection, if it has one.
func (t *thread) freeGroup(tls *libc.TLS) {
	t.pages.mu.Lock()
	defer t.pages.mu.Unlock()
	if m := t.pages.memory; m != nil {
		t.pages.memory = nil
		t.library.Extended.MutexFree(tls, m.group.Fmutex)
		release(tls, addressOf(m))
	}
}

// createCache is xCreate of the page cache.
func (l *Library) createCache(tls *libc.TLS, page, extra, purgeable int32) uintptr {
	t := threadOf(tls)
	if t == nil || t.pages.memory == nil || purgeable == 0 {
		return l.hooks.CreateCache(tls, page, extra, purgeable)
	}
	p := l.hooks.CreateCache(tls, page, extra, 0) // only a purgeable cache leaves a trace in its group
	if p != 0 {
		const leastPages = 10
		cache, group := at[lib.TPCache1](p), &t.pages.memory.group
		cache.FpGroup, cache.FpnPurgeable = addressOf(group), addressOf(&group.FnPurgeable)
		cache.FbPurgeable, cache.FnMin = 1, leastPages
		group.FnMinPage += leastPages
	}
	return p
}

// releaseGroup frees the unused pages of the connection, and returns about how many. Any goroutine may call it.
func (t *thread) releaseGroup(tls *libc.TLS) int64 {
	t.pages.mu.Lock()
	defer t.pages.mu.Unlock()
	m := t.pages.memory
	if m == nil {
		return 0
	}
	before := int64(m.group.FnPurgeable)
	t.library.hooks.ShrinkCache(tls, addressOf(&m.empty))
	return max(0, before-int64(m.group.FnPurgeable))
}

// ReleasePages frees about so many bytes of unused pages in the caches of all connections, first those of readers. It
// reports whether there were any. A connection must have been opened with the library.
func (l *Library) ReleasePages(bytes int32) bool {
	tls := libc.NewTLS()
	defer tls.Close()
	var freed int64
	for i := 0; i < len(threads) && freed < int64(bytes); i++ {
		if t := threads[i].Load(); t != nil && t.library == l {
			freed += t.releaseGroup(tls) * PageSize
		}
	}
	if freed < int64(bytes) {
		freed += int64(l.ReleaseMemory(tls, bytes-int32(freed)))
	}
	return freed > 0
}
