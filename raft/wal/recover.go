package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// Recovered is the content of a log.
type Recovered struct {
	// HardState is the hard state of the newest record.
	HardState raft.HardState
	// Log describes the entries. Its Tail contains the newest ones within Options.CacheBytes.
	Log raft.Log
	// TornBytes is the size in bytes of an incomplete last write, which was never acknowledged and is removed.
	TornBytes int64
	// UnreadBytes is the size of unreadable pages that held no record. They do not harm the log, but the disk may be
	// failing.
	UnreadBytes int64
}

// Open opens the log in Dir and returns its content, which is durable. For a damaged log it returns a *CorruptionError
// and changes nothing. Open completes operations that a crash interrupted: it removes an incomplete write and finishes
// the creation of a segment and a compaction.
func Open(o Options) (*WAL, Recovered, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, Recovered{}, err
	}
	w := newWAL(o)
	found, names, err := w.find()
	var torn int64
	if err == nil {
		torn, err = w.recover(found, names)
	}
	if err != nil {
		for _, s := range found {
			err = errors.Join(err, s.file.Close())
		}
		return nil, Recovered{}, err
	}
	w.spare.start()
	return w, w.recovered(torn), nil
}

// find opens the segments in the order of their numbers and reads their headers. The field damage of a segment holds an
// error of its header or length. find returns the opened segments also with an error. names contains all files of the
// directory.
func (w *WAL) find() (found []*segment, names []string, err error) {
	names, err = w.options.Files.List(w.options.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("listing the log: %w", err)
	}
	for _, name := range names {
		first, sequence, ok := parseSegmentName(name)
		if !ok {
			continue
		}
		s := &segment{name: name, end: headerSize}
		if s.file, err = w.options.Files.Open(w.path(name), 0); err != nil {
			return found, nil, fmt.Errorf("opening %s: %w", name, err)
		}
		found = append(found, s)
		err := s.load()
		if w.anyNode && s.node != 0 {
			w.options.Cluster, w.options.Node, w.anyNode = s.cluster, s.node, false
		}
		switch {
		case errors.Is(err, errHeader):
			s.header, s.damage = header{sequence: sequence}, err
		case err != nil && !errors.Is(err, errLength):
			return found, nil, fmt.Errorf("opening %s: %w", name, err)
		case s.cluster != w.options.Cluster || s.node != w.options.Node:
			return found, nil, fmt.Errorf("%s belongs to node %d of cluster %x, but this is node %d of cluster %x: the directory mixes two nodes",
				name, s.node, s.cluster, w.options.Node, w.options.Cluster)
		case s.sequence != sequence || s.base.Index+1 != first:
			return found, nil, fmt.Errorf("%s has the header of %s: rename it to that", name, segmentName(s.base.Index+1, s.sequence))
		default:
			s.damage = err
		}
	}
	slices.SortFunc(found, func(a, b *segment) int { return cmp.Compare(a.sequence, b.sequence) })
	if len(found) == 0 {
		return found, nil, fmt.Errorf("%w in %s", ErrNoLog, w.options.Dir)
	}
	return found, names, nil
}

// checkFiles returns a CorruptionError if a file is damaged or missing.
func checkFiles(live []*segment) error {
	for i, s := range live {
		if i > 0 && s.sequence != live[i-1].sequence+1 {
			before := live[i-1]
			return &CorruptionError{Segment: before.name, Offset: before.end, First: before.base.Index + 1, Last: s.base.Index,
				Err: missing(before.sequence + 1)}
		}
		if s.damage != nil {
			return &CorruptionError{Segment: s.name, First: nameIndex(s.name), Err: s.damage}
		}
	}
	return nil
}

// load reads the header and compares the file with it.
func (s *segment) load() error {
	size, err := s.file.Size()
	if err != nil {
		return err
	}
	if size < headerSize || size > maxFile {
		return fmt.Errorf("%w: the file has %d bytes", errHeader, size)
	}
	b := make([]byte, headerSize)
	unread, err := readSkipping(s.file, b)
	if err != nil {
		return err
	}
	if unread != nil {
		return fmt.Errorf("%w: %w", errHeader, errUnread)
	}
	if err := s.header.decode(b); err != nil {
		return err
	}
	if size != s.size {
		return fmt.Errorf("%w: it has %d bytes instead of %d", errLength, size, s.size)
	}
	s.setSalt(s.salt)
	return nil
}

// errRewritten reports that the log was truncated at or below the base of its first segment.
var errRewritten = errors.New("the log was truncated below its first segment")

// recover replays the segments and syncs the newest one and the directory. A killed process may have left a written
// record that was not synced. The record is now part of the log and will be acknowledged, so it must survive a power
// failure.
func (w *WAL) recover(found []*segment, names []string) (torn int64, err error) {
	found, dead := splitAtOrigin(found)
	if err := checkFiles(found); err != nil {
		return 0, err
	}
	// If a crash interrupted Compact, the first segments may be rewritten ones, with which a log cannot begin. Then a
	// later segment is the oldest one, and the files before it are removed.
	start, err := 0, errRewritten
	for ; errors.Is(err, errRewritten) && start < len(found); start++ {
		torn, err = w.replay(found[start:])
	}
	if errors.Is(err, errRewritten) {
		return 0, &CorruptionError{Segment: found[0].name, First: found[0].base.Index + 1, Err: errRewritten}
	}
	if err != nil {
		return 0, err
	}
	if err := w.active.file.Sync(); err != nil {
		return 0, fmt.Errorf("syncing %s: %w", w.active.name, err)
	}
	if err := w.options.Files.SyncDir(w.options.Dir); err != nil {
		return 0, fmt.Errorf("syncing the log's directory: %w", err)
	}
	for _, s := range slices.Concat(dead, found[:start-1]) {
		if err := s.file.Close(); err != nil {
			return 0, fmt.Errorf("closing %s: %w", s.name, err)
		}
		w.doomed = append(w.doomed, s)
		w.size.Add(s.size)
	}
	for _, s := range found[start-1:] {
		w.size.Add(s.size)
	}
	if err := w.remove(); err != nil {
		return 0, err
	}
	return torn, w.removeTemporary(names)
}

// splitAtOrigin returns the segments from the newest beginning of the log on, and the invalid ones before it.
func splitAtOrigin(found []*segment) (live, dead []*segment) {
	for i := len(found) - 1; i > 0; i-- {
		if found[i].origin {
			return found[i:], found[:i]
		}
	}
	return found, nil
}

// removeTemporary removes unfinished files of the last process and reuses its spare.
func (w *WAL) removeTemporary(names []string) error {
	for _, name := range names {
		switch name {
		case sparePart, nextPart:
			if err := w.options.Files.Remove(w.path(name)); err != nil {
				return fmt.Errorf("deleting %s: %w", name, err)
			}
		case spareName, reserveName:
			if err := w.spare.adopt(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// replay reads the segments from the first one on.
func (w *WAL) replay(segments []*segment) (torn int64, err error) {
	w.index, w.tip = index{cache: cache{limit: w.options.CacheBytes}}, segments[0].tip
	w.index.start(segments[0])
	for i, s := range segments {
		s.end, s.refs, s.rewritten = headerSize, nil, false
		w.active, w.marked = s, false
		w.index.segments = append(w.index.segments, s)
		cut, err := w.replayOne(s, segments[i+1:])
		if err != nil {
			return 0, err
		}
		torn += cut
	}
	w.buffer = nil // records are much smaller than segments
	return torn, nil
}

// replayOne reads one segment. later are those after it.
//
// The data of the entries reference w.buffer, which is reused for the next segment. checkTail copies those in the
// cache.
func (w *WAL) replayOne(s *segment, later []*segment) (torn int64, err error) {
	w.buffer = slices.Grow(w.buffer[:0], int(s.size))[:s.size]
	if s.unread, err = readSkipping(s.file, w.buffer); err != nil {
		return 0, fmt.Errorf("reading %s: %w", s.name, err)
	}
	b := w.buffer[:min(s.limit(), s.size)]
	var r record
	from, newest := int64(0), int64(0)
	for from == 0 {
		switch {
		case r.decode(b[s.end:], s.placed(s.end)) != nil || !r.follows(w.tip, &w.index) || s.unread.overlaps(s.end, s.end+int64(r.length)):
			from = s.end
			continue
		case r.flags&flagMarker != 0:
			w.marked = true
			from = s.end + int64(r.length)
			continue
		case r.truncateFrom != 0 && r.truncateFrom <= w.index.base.Index:
			return 0, errRewritten
		}
		if err := w.index.add(&r, s, s.end); err != nil {
			return 0, &CorruptionError{Segment: s.name, Offset: s.end, First: r.before.Index + 1, Err: err}
		}
		newest = s.end
		s.end += int64(r.length)
		w.tip = tip{r.number, chain(r.previous, b[newest:s.end]), r.hard}
	}
	torn, err = w.checkTail(s, b, from, later)
	if err != nil || len(later) > 0 || newest == 0 {
		return torn, err
	}
	return torn, rewrite(s, newest, b[newest:s.end])
}

// rewrite writes the newest record again, and recover syncs it. If a sync failed in the previous process, the kernel
// may have marked the pages as clean although they are not on the disk. A later sync would then succeed without writing
// them. Earlier records are durable, because each record is written after a successful sync of the previous one.
func rewrite(s *segment, at int64, b []byte) error {
	if _, err := s.file.WriteAt(b, at); err != nil {
		return fmt.Errorf("rewriting the newest record of %s at %d: %w", s.name, at, err)
	}
	return nil
}

// follows reports whether a record continues the log x, whose newest record has led to t. A valid record that does not is
// an older one at this position, or its predecessor is missing. checkTail distinguishes these cases.
func (r *record) follows(t tip, x *index) bool {
	if r.previous != t.chain || r.number != t.number+1 {
		return false
	}
	below := r.truncateFrom != 0 && r.truncateFrom <= x.base.Index // see replayOne and survey.add
	return below || r.before == x.end(r.truncateFrom)
}

// checkTail decides whether the bytes after the last valid record of a segment are damage or an incomplete write. from
// is the offset after that record and its marker. A valid record after from proves that everything before it was
// durable, so there is damage. Otherwise the bytes belong to a write that was never acknowledged.
func (w *WAL) checkTail(s *segment, b []byte, from int64, later []*segment) (torn int64, err error) {
	w.index.cache.detach() // b will be reused
	end := int64(len(b))
	if !s.recycled {
		end = lastNonZero(b, from)
	}
	if last, found := findValidRecord(b[:end], b, s.seed, from, w.tip.number); found {
		return 0, &CorruptionError{Segment: s.name, Offset: s.end, First: w.index.last.Index + 1, Last: last}
	}
	if len(later) > 0 {
		if next := &later[0].header; next.tip != w.tip || next.base != w.index.last {
			return 0, &CorruptionError{Segment: s.name, Offset: s.end, First: w.index.last.Index + 1, Last: next.base.Index}
		}
		return 0, nil // the next segment continues the log
	}
	if err := w.checkEnd(s, b); err != nil {
		return 0, err
	}
	if len(s.unread) > 0 {
		w.marked = false // the second marker may be overwritten
		if err := s.overwrite(); err != nil {
			return 0, err
		}
	}
	if s.recycled {
		end = from + tornLength(b[from:], s.placed(from), w.tip.number+1)
	}
	return eraseTorn(s, from, end)
}

// checkEnd returns a CorruptionError if a record that was durable may have followed the last one of the newest segment.
// b is the segment's part for records, which is the beginning of w.buffer.
func (w *WAL) checkEnd(s *segment, b []byte) error {
	damage := &CorruptionError{Segment: s.name, Offset: s.end, First: w.index.last.Index + 1}
	if r, ok := secondMarker(w.buffer[len(b):], s.placed(int64(len(b)))); ok && r.number > w.tip.number {
		switch {
		case !r.follows(w.tip, &w.index):
			damage.Last = r.before.Index
			return damage
		case r.flags&flagSealed != 0:
			damage.Err = missing(s.sequence + 1)
			return damage
		}
	}
	if !w.marked && s.mayHide(int64(len(b))) {
		damage.Err = errUnread
		return damage
	}
	return nil
}

// eraseTorn overwrites an incomplete last write with zeros and returns its size. recover syncs the file. After a crash
// before the sync, the next Open repeats this.
func eraseTorn(s *segment, from, end int64) (torn int64, err error) {
	for at := from; at < end; at += int64(len(zeros)) {
		if _, err := s.file.WriteAt(zeros[:min(end-at, int64(len(zeros)))], at); err != nil {
			return 0, fmt.Errorf("erasing the incomplete last write of %s: %w", s.name, err)
		}
	}
	return end - from, nil
}

// tornLength returns the length of an incomplete record with that number at the start of b, or 0. It is used for
// recycled segments, where nonzero bytes may belong to the previous content of the file.
func tornLength(b []byte, seed uint32, number uint64) int64 {
	if len(b) < recordHeader || headerCheck(seed, b) != binary.LittleEndian.Uint16(b[10:]) ||
		binary.LittleEndian.Uint64(b[24:]) != number {
		return 0
	}
	return min(int64(binary.LittleEndian.Uint32(b[4:])), int64(len(b)))
}

// lastNonZero returns the offset after the last nonzero byte at or after from, or from if there is none.
func lastNonZero(b []byte, from int64) int64 {
	end := int64(len(b))
	for end-from >= int64(len(zeros)) && bytes.Equal(b[end-int64(len(zeros)):end], zeros[:]) {
		end -= int64(len(zeros))
	}
	for end > from && b[end-1] == 0 {
		end--
	}
	return end
}

// findValidRecord searches the segment b for a valid record that begins in suspect at or after from and proves the
// durability of a record above number. It returns the index of the record's last entry, or 0. A valid record with a
// lower number is part of an entry's data: a client stored the bytes of a segment.
func findValidRecord(suspect, b []byte, seed uint32, from int64, number uint64) (raft.Index, bool) {
	le := binary.LittleEndian
	for at := int(from); at < len(suspect) && at+recordHeader <= len(b); at += alignment {
		if _, ok := intact(b[at:], placed(seed, int64(at))); ok && provenNumber(b[at:]) > number {
			return raft.Index(le.Uint64(b[at+80:]) + uint64(le.Uint32(b[at+12:]))), true
		}
	}
	return 0, false
}

// recovered describes the log.
func (w *WAL) recovered(torn int64) Recovered {
	x := &w.index
	log := raft.Log{Base: x.base, BaseConfiguration: x.segments[0].configuration, Last: x.last, Runs: slices.Clone(x.runs)}
	if x.cache.count > 0 {
		log.Tail = x.cache.read(x.cache.entryAt(0).ID.Index, x.last.Index, x.cache.bytes)
	}
	for _, c := range x.configurations {
		if c.Index > x.base.Index {
			log.Configurations = append(log.Configurations, c)
		}
	}
	r := Recovered{HardState: w.tip.hard, Log: log, TornBytes: torn}
	for _, s := range x.segments {
		r.UnreadBytes += s.unread.bytes()
	}
	return r
}
