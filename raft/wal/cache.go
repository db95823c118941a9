package wal

import (
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// cacheOverhead is the memory of an entry in addition to its data.
const cacheOverhead = 48

// cache holds the newest entries in a ring buffer.
type cache struct {
	// limit is the maximum of bytes. The newest entry is kept even if it is larger.
	limit int
	// ring has a length of 0 or a power of two. It never shrinks. Unused elements are zero, so that they reference no
	// data.
	ring        []raft.Entry
	head, count int
	bytes       int
}

// entryAt returns the i-th entry, counted from the oldest.
func (c *cache) entryAt(i int) *raft.Entry { return &c.ring[(c.head+i)&(len(c.ring)-1)] }

// holds reports whether the cache contains the entry at index.
func (c *cache) holds(index raft.Index) bool {
	return c.count > 0 && index >= c.entryAt(0).ID.Index && index <= c.entryAt(c.count-1).ID.Index
}

// push adds an entry, which must follow the newest one, and removes the oldest ones that exceed the limit.
func (c *cache) push(e *raft.Entry) {
	if c.count == len(c.ring) {
		c.grow()
	}
	c.count++
	*c.entryAt(c.count - 1) = *e
	c.bytes += len(e.Data) + cacheOverhead
	for c.bytes > c.limit && c.count > 1 {
		c.drop(0)
		c.head, c.count = (c.head+1)&(len(c.ring)-1), c.count-1
	}
}

func (c *cache) grow() {
	ring := make([]raft.Entry, max(16, 2*len(c.ring)))
	for i := range c.count {
		ring[i] = *c.entryAt(i)
	}
	c.ring, c.head = ring, 0
}

// drop clears the i-th element. The caller adjusts head and count.
func (c *cache) drop(i int) {
	e := c.entryAt(i)
	c.bytes -= len(e.Data) + cacheOverhead
	*e = raft.Entry{}
}

// truncate removes the entries from index from on.
func (c *cache) truncate(from raft.Index) {
	for c.count > 0 && c.entryAt(c.count-1).ID.Index >= from {
		c.drop(c.count - 1)
		c.count--
	}
}

// detach copies the data of all entries, because they reference a buffer that will be reused.
func (c *cache) detach() {
	for i := range c.count {
		e := c.entryAt(i)
		e.Data = slices.Clone(e.Data)
	}
}

// read returns the entries first … last, limited to maxBytes of data but at least one. The cache must hold first.
func (c *cache) read(first, last raft.Index, maxBytes int) []raft.Entry {
	begin := int(first - c.entryAt(0).ID.Index)
	limit := min(c.count, begin+int(min(last-first, raft.Index(c.count)))+1)
	end, bytes := begin, 0
	for ; end < limit; end++ {
		if bytes += len(c.entryAt(end).Data); bytes > maxBytes && end > begin {
			break
		}
	}
	entries := make([]raft.Entry, 0, end-begin)
	for i := begin; i < end; i++ {
		entries = append(entries, *c.entryAt(i))
	}
	return entries
}
