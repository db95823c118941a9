package sqlite

import (
	"modernc.org/libc"

	"github.com/rsqld/rsqld/db/internal/work"
)

// SQLite gives a cache of 2 MB to each temporary B-tree, such as that of DISTINCT, IN, OFFSET or an automatic index,
// whatever PRAGMA cache_size is. Beyond that, each row costs the write and the read of a page. So a full cache of such
// a tree grows while memory is plentiful. Its size must not be chosen in advance: changed pages cannot be released, so
// many trees would exhaust the memory.
//
// SQLite does not tell a cache what it is for. But it counts the pages of a full cache just before it writes one of
// them, and it opens the file of a tree with SQLITE_OPEN_TRANSIENT_DB. It writes to such a file for no other reason.

// maxTreePages bounds the cache of a temporary B-tree, so that an endless one soon meets the limit of its files.
const maxTreePages = 128 << 20 / PageSize

// countPages is xPagecount of the page cache.
func (l *Library) countPages(tls *libc.TLS, cache uintptr) int32 {
	if t := threadOf(tls); t != nil {
		t.fullCache = cache
	}
	return l.hooks.CountPages(tls, cache)
}

// spillTree is called when SQLite writes a page of a temporary B-tree. It enlarges the cache by a quarter.
func spillTree(tls *libc.TLS) {
	if counters := work.Counting(); counters != nil {
		counters.TreePages.Add(1)
	}
	t := threadOf(tls)
	if t == nil || t.fullCache == 0 || !t.account.HasPlenty() {
		return
	}
	hooks := t.library.hooks
	pages := hooks.CountPages(tls, t.fullCache)
	hooks.SizeCache(tls, t.fullCache, min(pages+pages/4, maxTreePages))
	t.fullCache = 0
}
