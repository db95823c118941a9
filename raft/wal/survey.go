package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// survey is the readable content of a log, which may be damaged. It does not change the files. In contrast to Open, it
// reads all valid records, also those after damage.
//
// A record contains the id of the previous entry. The records after damage therefore form a log with a known base but
// without the entries before it. Such a part is an epoch:
//
//	records   1 2 3 4 ▒ 6 7 ▒ ▒ 10 11
//	epochs    ├─────┤   ├─┤     ├───┤
//
// The last epoch ends where the log ended. A damaged record may have added entries, removed some, voted, or all three.
type survey struct {
	// live are the segments from the newest one with an origin on, dead the invalid ones before them. Both are sorted
	// by sequence number.
	dead, live []*surveyedSegment
	epochs     []*epoch
	// tip is the state after the newest valid record, marker or header. Each of them contains the complete hard state,
	// so damage to earlier records does not matter.
	tip tip
	// damage is the first damage, or nil.
	damage *CorruptionError
	// endUnknown is the reason why the end of the log, and with it the newest hard state, is unknown, or nil.
	endUnknown error
	// torn is the size of an incomplete last write in bytes.
	torn int64
}

// surveyedSegment is a segment with the results of its survey.
type surveyedSegment struct {
	*segment
	// records is the number of valid records. first and last are the first and the last index in them, or 0.
	records     int
	first, last raft.Index
	// marked is set if a marker follows the last record, which proves that no other record does.
	marked bool
	// bytes is the size of the file.
	bytes int64
}

// epoch is a contiguous part of the log with its own index.
type epoch struct{ index }

func newEpoch(base raft.EntryID) *epoch {
	return &epoch{index{base: base, last: base}}
}

// newSurvey reads the log of w. The caller must close the survey, also after an error.
func newSurvey(w *WAL) (*survey, error) {
	found, _, err := w.find()
	live, dead := splitAtOrigin(found)
	v := &survey{}
	for _, s := range dead {
		v.dead = append(v.dead, &surveyedSegment{segment: s})
	}
	for _, s := range live {
		v.live = append(v.live, &surveyedSegment{segment: s})
	}
	if err != nil {
		return v, err
	}
	for i := range v.live {
		if err := v.read(i); err != nil {
			return v, err
		}
	}
	v.checkStart()
	return v, nil
}

// checkStart records damage if the log can begin with none of its segments. Compact always keeps such a segment, so
// older segments are missing.
func (v *survey) checkStart() {
	for _, s := range v.live {
		if !s.rewritten {
			return
		}
	}
	if len(v.live) > 0 && v.damage == nil {
		s := v.live[0]
		v.damage = &CorruptionError{Segment: s.name, First: nameIndex(s.name), Err: errRewritten}
	}
}

// markRewritten sets rewritten in the segments up to by whose header is wrong after a truncation from index from on.
func (v *survey) markRewritten(by *surveyedSegment, from raft.Index) {
	for _, s := range v.live {
		if from != 0 && s.base.Index >= from {
			s.rewritten = true
		}
		if s == by {
			return
		}
	}
}

// nameIndex returns the first index of a segment according to its file name.
func nameIndex(name string) raft.Index {
	first, _, _ := parseSegmentName(name) // find opens only files with a valid name
	return first
}

func (v *survey) close() error {
	var errs []error
	for _, s := range slices.Concat(v.dead, v.live) {
		errs = append(errs, s.file.Close())
	}
	return errors.Join(errs...)
}

// newest returns the last epoch.
func (v *survey) newest() *epoch { return v.epochs[len(v.epochs)-1] }

// last returns the last entry found so far.
func (v *survey) last() raft.EntryID {
	if len(v.epochs) == 0 {
		return raft.EntryID{}
	}
	return v.newest().last
}

// configuration returns the newest readable configuration. Its index is zero if there is none.
func (v *survey) configuration() (newest raft.ConfigurationAt) {
	for _, e := range v.epochs {
		if c := e.configuration(); c.Index > newest.Index {
			newest = c
		}
	}
	return newest
}

// addDamage records damage, unless earlier damage was found. until is the last index known to be in or after the
// damage, or 0.
func (v *survey) addDamage(s *surveyedSegment, offset int64, until raft.Index, cause error) {
	if v.damage != nil {
		return
	}
	first := v.last().Index + 1
	if len(v.epochs) == 0 {
		first = nameIndex(s.name)
	}
	v.damage = &CorruptionError{Segment: s.name, Offset: offset, First: first, Last: until, Err: cause}
}

// read reads the i-th live segment.
func (v *survey) read(i int) error {
	s, newest := v.live[i], i == len(v.live)-1
	size, err := s.file.Size()
	if err != nil {
		return fmt.Errorf("reading %s: %w", s.name, err)
	}
	s.bytes = size
	b := make([]byte, min(size, maxFile))
	if s.unread, err = readSkipping(s.file, b); err != nil {
		return fmt.Errorf("reading %s: %w", s.name, err)
	}
	if i > 0 && s.sequence != v.live[i-1].sequence+1 {
		v.addDamage(v.live[i-1], v.live[i-1].end, 0, missing(v.live[i-1].sequence+1))
	}
	whole := s.damage == nil || errors.Is(s.damage, errLength)
	if s.damage != nil {
		v.addDamage(s, 0, 0, s.damage)
	}
	switch {
	case whole:
		v.addSegment(i)
	case !s.recoverSalt(b):
		if newest {
			v.endUnknown = fmt.Errorf("%s: %w, and without it the records cannot be verified", s.name, errHeader)
		}
		return nil
	}
	if !whole {
		s.size = s.bytes // the length in the header is unknown
	}
	limit := min(s.limit(), int64(len(b)))
	v.readRecords(s, b[:limit])
	v.readSecondMarker(s, b[limit:], newest)
	if newest {
		v.checkRest(s, b[:limit], whole)
		v.checkEnd(s, limit)
	}
	return nil
}

func missing(sequence uint64) error { return fmt.Errorf("segment %d is missing", sequence) }

// addSegment continues the current epoch with the i-th segment, whose header is valid, or begins a new one.
func (v *survey) addSegment(i int) {
	s := v.live[i]
	if len(v.epochs) > 0 && s.tip == v.tip && s.base == v.last() {
		return
	}
	if i > 0 {
		v.addDamage(v.live[i-1], v.live[i-1].end, s.base.Index, nil)
	}
	e := new(epoch)
	e.start(s.segment)
	v.epochs = append(v.epochs, e)
	v.tip = s.tip
}

// recoverSalt reads the salt from a damaged header. It returns false if no record is valid with this salt.
func (s *surveyedSegment) recoverSalt(b []byte) bool {
	if len(b) < headerSize {
		return false
	}
	s.setSalt(binary.LittleEndian.Uint64(b[saltOffset:]))
	for at := headerSize; at+recordHeader <= len(b); at += alignment {
		if _, ok := intact(b[at:], s.placed(int64(at))); ok {
			return true
		}
	}
	return false
}

// readRecords reads all valid records of a segment, also those after damage. It sets s.end to the end of the last one,
// not counting the marker.
func (v *survey) readRecords(s *surveyedSegment, b []byte) {
	s.end = headerSize
	for at := int64(headerSize); at+recordHeader <= int64(len(b)); {
		r := record{}
		if r.decode(b[at:], s.placed(at)) != nil || r.number <= v.tip.number || s.unread.overlaps(at, at+int64(r.length)) {
			at += alignment
			continue
		}
		if !v.follows(&r) {
			v.addDamage(s, s.end, r.before.Index+raft.Index(len(r.entries)), nil)
			v.epochs = append(v.epochs, newEpoch(r.before))
			v.tip = tip{number: r.number - 1, chain: r.previous, hard: r.hard}
		}
		if r.flags&flagMarker != 0 {
			// The next record overwrites the marker. If the disk has lost that record, more valid ones may follow the
			// marker.
			v.tip.hard = r.hard
			s.marked = true
			at += int64(r.length)
			continue
		}
		if err := v.add(s, &r, b[at:at+int64(r.length)], at); err != nil {
			v.addDamage(s, at, r.before.Index+raft.Index(len(r.entries)), err)
			at += alignment
			continue
		}
		at += int64(r.length)
		s.end, s.marked = at, false
	}
}

// readSecondMarker checks whether the second marker proves that records or segments are missing.
func (v *survey) readSecondMarker(s *surveyedSegment, b []byte, newest bool) {
	r, ok := secondMarker(b, s.placed(s.limit()))
	if !ok || len(v.epochs) > 0 && r.number <= v.tip.number {
		return // older than the newest record
	}
	if !v.follows(&r) {
		v.addDamage(s, s.end, r.before.Index, nil)
		v.epochs = append(v.epochs, newEpoch(r.before))
		v.tip = tip{number: r.number - 1, chain: r.previous, hard: r.hard}
	}
	if newest && r.flags&flagSealed != 0 {
		cause := missing(s.sequence + 1)
		v.addDamage(s, s.end, 0, cause)
		v.endUnknown = fmt.Errorf("%s is not the newest segment: %w", s.name, cause)
	}
}

// follows reports whether a record continues the newest epoch.
func (v *survey) follows(r *record) bool {
	return len(v.epochs) > 0 && r.follows(v.tip, &v.newest().index)
}

// add adds a record to the newest epoch.
func (v *survey) add(s *surveyedSegment, r *record, b []byte, at int64) error {
	e := v.newest()
	if r.truncateFrom != 0 && r.truncateFrom <= e.base.Index {
		// The record truncates the whole epoch. r.before is then the end of the log.
		e = newEpoch(r.before)
		v.epochs[len(v.epochs)-1] = e
	}
	v.markRewritten(s, r.truncateFrom)
	own := e.segment(s)
	if err := e.add(r, own, at); err != nil {
		return err
	}
	e.cache.truncate(0)
	v.tip = tip{r.number, chain(r.previous, b), r.hard}
	s.records++
	if len(r.entries) > 0 {
		if s.first == 0 {
			s.first = r.first()
		}
		s.last = r.before.Index + raft.Index(len(r.entries))
	}
	return nil
}

// segment returns the epoch's view of a file. Each epoch has its own, because their live entries differ.
func (e *epoch) segment(s *surveyedSegment) *segment {
	if n := len(e.segments); n > 0 && e.segments[n-1].name == s.name {
		return e.segments[n-1]
	}
	own := &segment{name: s.name, file: s.file, seed: s.seed}
	own.base = e.last
	e.segments = append(e.segments, own)
	return own
}

// checkRest examines the bytes after the last valid record of the newest segment. It determines the size of an
// incomplete write, and whether a truncated file may have contained more records.
func (v *survey) checkRest(s *surveyedSegment, b []byte, whole bool) {
	from := s.end
	if s.marked {
		from += recordHeader
	}
	rest := b[min(from, int64(len(b))):]
	recycled := !whole || s.recycled // unknown if the header is damaged
	if recycled {
		v.torn = tornLength(rest, s.placed(from), v.tip.number+1)
	} else {
		v.torn = lastNonZero(rest, 0)
	}
	// A record in the missing part would begin at from. If a marker or zeros are there, no record followed.
	clean := s.marked || !recycled && len(rest) >= recordHeader && lastNonZero(rest, 0) == 0
	if whole && s.bytes < s.size && !clean {
		v.endUnknown = fmt.Errorf("%s: %w, and the missing part may have contained records", s.name, s.damage)
	}
}

// checkEnd checks whether unreadable pages may contain records after the last valid one of the newest segment.
func (v *survey) checkEnd(s *surveyedSegment, limit int64) {
	if !s.marked && s.mayHide(limit) {
		v.addDamage(s, s.end, 0, errUnread)
		v.endUnknown = fmt.Errorf("%s at offset %d: %w, and it may contain the newest records", s.name, s.end, errUnread)
	}
}
