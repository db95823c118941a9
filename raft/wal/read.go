package wal

import (
	"fmt"
	"sort"

	"github.com/rsqld/rsqld/raft"
)

// loaded is a record that exceeded the limit of one call of Entries. It is kept until its last entry was returned.
// Reading and verifying the whole record again for each part would take quadratic time.
type loaded struct {
	segment *segment
	offset  uint32
	entries []raft.Entry
}

// extent is a contiguous range of records in one segment, which is read with one call.
type extent struct {
	segment *segment
	refs    []ref
	// last is the index of the last live entry of the last ref.
	last raft.Index
}

// plan contains the sources of the entries for one call of Entries. It describes the log at one point in time, so a
// later truncation has no effect on the result. The segments of its extents are not closed until done is called.
type plan struct {
	extents []extent
	cached  []raft.Entry // after the extents
}

func (p *plan) done() {
	for i := range p.extents {
		p.extents[i].segment.readers.Done()
	}
}

// Entries returns the entries first … last, limited to maxBytes of data but at least one entry. It may return fewer
// entries than the limit allows. Entries that are read from disk are verified by their checksum. If they are damaged,
// the error is a *CorruptionError. If first was compacted, it is ErrCompacted.
//
// The caller must not modify the data of the entries. Several entries may share a buffer.
func (w *WAL) Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	if first > last {
		return nil, nil
	}
	p, err := w.plan(first, last, maxBytes)
	if err != nil {
		return nil, err
	}
	if len(p.extents) == 0 {
		return p.cached, nil
	}
	defer p.done()
	a := answer{first: first, last: last, maxBytes: maxBytes, room: len(p.cached)}
	for i := range p.extents {
		if err := a.read(&p.extents[i]); err != nil {
			return nil, err
		}
	}
	w.mu.Lock()
	if !w.closed {
		w.loaded = a.rest
	}
	w.mu.Unlock()
	for i := range p.cached {
		if !a.add(&p.cached[i]) {
			break
		}
	}
	return a.entries, nil
}

// plan determines the sources of the entries.
func (w *WAL) plan(first, last raft.Index, maxBytes int) (p plan, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := &w.index
	switch {
	case w.closed:
		return p, ErrClosed
	case first <= x.base.Index:
		return p, fmt.Errorf("%w: index %d, the log begins at %d", ErrCompacted, first, x.base.Index+1)
	case first > x.last.Index:
		return p, fmt.Errorf("the log holds no entry %d: it ends at %d", first, x.last.Index)
	}
	// The log may have been truncated since the caller called Bounds. The remaining entries are a valid result.
	last = min(last, x.last.Index)
	if x.cache.holds(first) {
		p.cached = x.cache.read(first, last, maxBytes)
		return p, nil
	}
	pos := x.find(first)
	if l := w.loaded; l != nil && l.segment == x.segments[pos.segment] && l.offset == pos.ref(x).offset {
		live := pos.last(x)
		p.cached = l.read(first, min(last, live), maxBytes)
		if p.cached[len(p.cached)-1].ID.Index == live {
			w.loaded = nil
		}
		return p, nil
	}
	// The budget counts the lengths of records, which are slightly larger than the data of their entries. The result
	// may therefore be smaller than maxBytes, but little unneeded data is read.
	for budget := maxBytes; ; {
		budget = p.addEntries(x, &pos, last, budget)
		switch next := pos.first(x); {
		case budget <= 0 || next == 0 || next > last:
			return p, nil
		case x.cache.holds(next):
			p.cached = x.cache.read(next, last, budget)
			return p, nil
		}
	}
}

// read returns entries of the record without reading the disk.
func (l *loaded) read(first, last raft.Index, maxBytes int) []raft.Entry {
	a := answer{first: first, last: last, maxBytes: maxBytes}
	for i := int(first - l.entries[0].ID.Index); i < len(l.entries) && a.add(&l.entries[i]); i++ {
	}
	return a.entries
}

// position identifies a ref: the refIndex-th one of a segment. It is valid while mu is held. Segments without refs
// contain only hard state or truncated entries.
type position struct{ segment, refIndex int }

// find returns the position of the record that holds the live entry i.
func (x *index) find(i raft.Index) position {
	for k := len(x.segments) - 1; ; k-- { // ends, because the log holds entry i
		refs := x.segments[k].refs
		if n := sort.Search(len(refs), func(j int) bool { return refs[j].first > i }); n > 0 {
			return position{k, n - 1}
		}
	}
}

func (p position) ref(x *index) ref { return x.segments[p.segment].refs[p.refIndex] }

// next returns the position of the next ref. After the last ref, its segment is len(x.segments).
func (p position) next(x *index) position {
	p.refIndex++
	for p.segment < len(x.segments) && p.refIndex >= len(x.segments[p.segment].refs) {
		p = position{p.segment + 1, 0}
	}
	return p
}

// first returns the first index of the ref, or 0 after the last ref.
func (p position) first(x *index) raft.Index {
	if p.segment == len(x.segments) {
		return 0
	}
	return p.ref(x).first
}

// last returns the index of the last live entry of the ref.
func (p position) last(x *index) raft.Index {
	if next := p.next(x).first(x); next != 0 {
		return next - 1
	}
	return x.last.Index
}

// addEntries adds the extent that begins at pos to the plan and advances pos to the ref after it. The extent ends at a gap
// between records, at last, at the first cached entry, or when the budget in bytes is used up. addEntries returns the
// remaining budget.
func (p *plan) addEntries(x *index, pos *position, last raft.Index, budget int) int {
	s := x.segments[pos.segment]
	begin, end := pos.refIndex, pos.refIndex
	for {
		r := s.refs[end]
		budget -= int(r.length)
		end++
		*pos = pos.next(x)
		if pos.segment >= len(x.segments) || x.segments[pos.segment] != s || budget <= 0 {
			break
		}
		next := s.refs[end]
		if next.offset != r.offset+r.length || next.first > last || x.cache.holds(next.first) {
			break
		}
	}
	s.readers.Add(1) // until done
	live := x.last.Index
	if next := pos.first(x); next != 0 {
		live = next - 1
	}
	p.extents = append(p.extents, extent{s, s.refs[begin:end:end], live})
	return budget
}

// maxPresized limits the capacity that is allocated in advance, because a record may hold far more entries than fit in
// the result.
const maxPresized = 4096

// answer collects the result of one call of Entries.
type answer struct {
	first, last     raft.Index
	maxBytes, bytes int
	room            int // expected number of entries after the extents
	entries         []raft.Entry
	// rest is a record that is larger than maxBytes and was returned only in part, or nil.
	rest *loaded
	// full is set when an entry exceeded maxBytes.
	full bool
}

// add adds an entry if it is in first … last. It returns false if no more entries can be added.
func (a *answer) add(e *raft.Entry) bool {
	if a.full || e.ID.Index > a.last {
		return false
	}
	if e.ID.Index < a.first {
		return true
	}
	if a.bytes+len(e.Data) > a.maxBytes && len(a.entries) > 0 {
		a.full = true
		return false
	}
	a.bytes += len(e.Data)
	a.entries = append(a.entries, *e)
	return true
}

// read adds the entries of an extent.
func (a *answer) read(p *extent) error {
	begin, end := p.refs[0], p.refs[len(p.refs)-1]
	b := make([]byte, int64(end.offset)+int64(end.length)-int64(begin.offset))
	if _, err := p.segment.file.ReadAt(b, int64(begin.offset)); err != nil {
		return fmt.Errorf("reading %s at %d: %w", p.segment.name, begin.offset, err)
	}
	if a.entries == nil {
		count := min(p.last, a.last) - max(begin.first, a.first) + 1
		a.entries = make([]raft.Entry, 0, int(min(count, maxPresized))+a.room)
	}
	var r record
	for i, ref := range p.refs {
		live := p.last
		if i+1 < len(p.refs) {
			live = p.refs[i+1].first - 1
		}
		// A valid record with another index is the result of a misdirected or lost write.
		err := r.decode(b[ref.offset-begin.offset:][:ref.length], p.segment.placed(int64(ref.offset)))
		if count := live - ref.first + 1; err != nil || r.first() != ref.first || raft.Index(len(r.entries)) < count {
			return &CorruptionError{Segment: p.segment.name, Offset: int64(ref.offset), First: ref.first, Last: live}
		}
		for k := range r.entries[:live-ref.first+1] {
			if !a.add(&r.entries[k]) {
				if a.full && int(ref.length) > a.maxBytes {
					a.rest = &loaded{p.segment, ref.offset, r.entries}
				}
				return nil
			}
		}
	}
	return nil
}

// Bounds returns the first and the last index of the log. If the log has no entries, last is first-1.
func (w *WAL) Bounds() (first, last raft.Index) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.index.base.Index + 1, w.index.last.Index
}

// Size returns the total size of the segments on disk, without the spare and the reserve. It does not block.
func (w *WAL) Size() int64 { return w.size.Load() }

// SegmentSize returns the size of a prepared segment. The log has at most two such files in addition to its segments.
func (w *WAL) SegmentSize() int64 { return w.options.SegmentSize }
