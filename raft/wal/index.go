package wal

import (
	"fmt"
	"slices"
	"sort"

	"github.com/rsqld/rsqld/raft"
)

// index describes the entries of the log and their positions in its segments. In a WAL it is guarded by WAL.mu.
//
//	base < first of the oldest live ref = base+1 … last
//
// A truncation never removes base or an earlier entry, because compacted entries are committed.
type index struct {
	// base is the entry before the first one of the log. It is the base of the oldest segment.
	base raft.EntryID
	last raft.EntryID
	// runs are the terms of base.Index+1 … last.Index, ascending in both fields. It is empty if last == base.
	runs []raft.TermRun
	// configurations contains the configuration that was active at base, if there was one, and those of all later
	// entries, in ascending order of their indexes.
	configurations []raft.ConfigurationAt
	// segments are sorted from the oldest to the newest, which is WAL.active.
	segments []*segment
	// cache is empty or ends with last.
	cache cache
}

// start makes s the oldest segment.
func (x *index) start(s *segment) {
	x.base, x.last = s.base, s.base
	if s.configuration.Index != 0 {
		x.configurations = []raft.ConfigurationAt{s.configuration}
	}
}

// restart makes s, which must contain no entries, the only segment, and returns the previous ones.
func (x *index) restart(s *segment) (old []*segment) {
	old = x.segments
	*x = index{segments: []*segment{s}, cache: x.cache}
	x.cache.truncate(0)
	x.start(s)
	return old
}

// holds reports whether the log holds the entry id, or begins after it.
func (x *index) holds(id raft.EntryID) bool {
	return id.Index >= x.base.Index && id.Index <= x.last.Index && x.term(id.Index) == id.Term
}

// before returns the entry before index, which is in base.Index+1 … last.Index+1.
func (x *index) before(i raft.Index) raft.EntryID {
	return raft.EntryID{Term: x.term(i - 1), Index: i - 1}
}

// term returns the term of the entry at i, which is in base.Index … last.Index.
func (x *index) term(i raft.Index) raft.Term {
	at := sort.Search(len(x.runs), func(k int) bool { return x.runs[k].First > i })
	if at == 0 {
		return x.base.Term
	}
	return x.runs[at-1].Term
}

// end returns the last entry after a truncation from index from on, or the last entry if from is 0.
func (x *index) end(from raft.Index) raft.EntryID {
	if from != 0 && from <= x.last.Index {
		return x.before(from)
	}
	return x.last
}

// configuration returns the active configuration.
func (x *index) configuration() (c raft.ConfigurationAt) {
	if n := len(x.configurations); n > 0 {
		c = x.configurations[n-1]
	}
	return c
}

// add adds a durable record at the given offset of s. The cache references the data of its entries.
func (x *index) add(r *record, s *segment, offset int64) error {
	if r.truncateFrom != 0 {
		x.truncate(r.truncateFrom)
	}
	if len(r.entries) == 0 {
		return nil
	}
	s.refs = append(s.refs, ref{r.first(), uint32(offset), uint32(r.length)})
	for i := range r.entries {
		e := &r.entries[i]
		if n := len(x.runs); n == 0 || x.runs[n-1].Term != e.ID.Term {
			x.runs = append(x.runs, raft.TermRun{First: e.ID.Index, Term: e.ID.Term})
		}
		if e.Kind == raft.EntryConfiguration {
			c, err := raft.DecodeConfiguration(e.Data)
			if err != nil {
				return fmt.Errorf("entry %s: %w", e.ID, err)
			}
			x.configurations = append(x.configurations, raft.ConfigurationAt{Index: e.ID.Index, Configuration: c})
		}
		x.cache.push(e)
		x.last = e.ID
	}
	return nil
}

// truncate removes the entries from index from on, which must be above base.
func (x *index) truncate(from raft.Index) {
	if from > x.last.Index {
		return
	}
	x.last = x.before(from)
	// Remove the refs that begin at from or later. If the last remaining one also contains later entries, the first
	// index of the next ref ends its live part.
	for _, s := range slices.Backward(x.segments) {
		n := sort.Search(len(s.refs), func(k int) bool { return s.refs[k].first >= from })
		s.refs = slices.Clip(s.refs[:n])
		if s.base.Index < from {
			break
		}
		s.rewritten = true
	}
	runs := sort.Search(len(x.runs), func(k int) bool { return x.runs[k].First >= from })
	x.runs = x.runs[:runs]
	for n := len(x.configurations); n > 0 && x.configurations[n-1].Index >= from; n-- {
		x.configurations = x.configurations[:n-1]
	}
	x.cache.truncate(from)
}

// oldest returns the position of the segment with which the log begins after compact(through).
func (x *index) oldest(through raft.Index) int {
	start := len(x.segments) - 1
	for start > 0 && (x.segments[start].base.Index > through || x.segments[start].rewritten) {
		start--
	}
	return start
}

// compact removes old segments from the index and returns them, oldest first. The log then begins with the newest
// segment whose base is at or before through and whose header is still valid, because the log was not truncated below
// its base. This keeps all entries after through: when the segment began, base was the last entry, so later entries are
// in this segment or in later ones.
func (x *index) compact(through raft.Index) []*segment {
	start := x.oldest(through)
	if start == 0 {
		return nil
	}
	old := slices.Clone(x.segments[:start])
	x.segments = slices.Clone(x.segments[start:]) // a subslice would reference the removed segments
	x.base = x.segments[0].base
	first := sort.Search(len(x.runs), func(k int) bool { return x.runs[k].First > x.base.Index+1 })
	if first > 0 {
		x.runs = slices.Clone(x.runs[first-1:])
		x.runs[0].First = x.base.Index + 1
	}
	if x.base == x.last {
		x.runs = nil
	}
	kept := sort.Search(len(x.configurations), func(k int) bool { return x.configurations[k].Index > x.base.Index })
	x.configurations = slices.Clone(x.configurations[max(kept-1, 0):])
	return old
}
