package sqlite

import (
	"strings"

	lib "modernc.org/sqlite/lib"
)

// maxCachedSQL is the maximum length in bytes of a cached SQL text. Longer texts are scripts and bulk inserts, which
// are rarely repeated.
const maxCachedSQL = 64 << 10

// A cacheKey identifies a prepared statement. It contains the policy because SQLite calls the authorizer only when it
// compiles a statement: a role must not get a statement that was compiled for another one. It contains the flags
// for foreign keys because SQLite compiles them into the statement, and a rollback clears PRAGMA defer_foreign_keys
// without expiring the statements that were compiled with it.
type cacheKey struct {
	policy   string
	internal bool
	flags    uint64
	sql      string
}

// compiledFlags returns the flags of a cacheKey, which include the switches that change programs.
func (c *Conn) compiledFlags() uint64 {
	if c.db == 0 {
		return 0
	}
	const compiled = lib.SQLITE_ForeignKeys | lib.SQLITE_DeferFKs | lib.SQLITE_RecTriggers | lib.SQLITE_DqsDML
	flags := *c.lib.Flags.of(c.db) & compiled
	if c.expectsAborts() {
		const mayAbort = 1 << 63
		flags |= mayAbort
	}
	if c.like.blobs {
		flags |= uint64(LikeBlobs) << 32
	}
	if c.hasStrictQuotes() {
		flags |= uint64(StrictQuotes) << 32
	}
	return flags
}

// A cache contains the reusable prepared statements of a connection. A statement in use keeps its map entry, so that
// acquire and put cost one map lookup together. If two statements with the same key are released, the second one is freed.
type cache struct {
	size    int // maximum number of idle statements
	entries map[cacheKey]*Stmt
	// ring is the head of a circular list of the idle statements: ring.next is the most recently used one, ring.prev
	// the least recently used one. A statement in use has nil links.
	ring Stmt
	idle int
}

func newCache(size int) *cache {
	k := &cache{size: size, entries: make(map[cacheKey]*Stmt)}
	k.ring.prev, k.ring.next = &k.ring, &k.ring
	return k
}

// acquire returns the idle statement for key, or nil if there is none. If it was compiled for another schema than stamp,
// it is freed: SQLite would recompile it, which takes two more steps than a newly compiled statement.
func (k *cache) acquire(key cacheKey, stamp SchemaStamp) *Stmt {
	s := k.entries[key]
	if s == nil || s.next == nil {
		return nil
	}
	k.unlink(s)
	if s.stamp != stamp || s.isExpired() {
		s.finalize()
		return nil
	}
	return s
}

// put makes s idle. It returns a statement that the caller must free, or nil.
func (k *cache) put(s *Stmt) *Stmt {
	if s.next != nil {
		return nil // already released
	}
	if !s.cached {
		if k.entries[s.key] != nil {
			return s
		}
		s.key.sql, s.tail = strings.Clone(s.key.sql), strings.Clone(s.tail) // they may be the end of a large script
		k.entries[s.key], s.cached = s, true
	}
	s.prev, s.next = &k.ring, k.ring.next
	s.prev.next, s.next.prev = s, s
	if k.idle++; k.idle <= k.size {
		return nil
	}
	return k.ring.prev
}

func (k *cache) unlink(s *Stmt) {
	s.prev.next, s.next.prev = s.next, s.prev
	s.prev, s.next = nil, nil
	k.idle--
}

// remove removes a statement that is being finalized.
func (k *cache) remove(s *Stmt) {
	if s.next != nil {
		k.unlink(s)
	}
	if s.cached {
		delete(k.entries, s.key)
		s.cached = false
	}
}

// ClearCache frees all idle statements.
func (c *Conn) ClearCache() {
	for c.cache.ring.next != &c.cache.ring {
		c.cache.ring.next.finalize()
	}
}
