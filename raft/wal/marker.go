package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A marker is an empty record that is not synced. A valid marker proves that the records before it were durable,
// including the newest one. Two markers are written to different pages, so that the loss of one page cannot remove the
// newest records together with their only proof:
//
//	header │ records … newest │ marker │ zeros …              │ second marker
//	                                                          └ lastPage before the end of the file
//
// The next record overwrites the first marker: a record after the marker could survive a power failure that the marker
// does not. The second marker remains, and proves only what was durable when it was written.

// Mark writes the markers. After they reach the disk, damage to the newest record can be distinguished from an
// incomplete write. The appender calls it after some idle time. Repeated calls without an Append have no effect. After
// an error the log accepts no more writes. A full disk is not an error.
func (w *WAL) Mark() error {
	if err := w.enter(); err != nil {
		return err
	}
	defer w.leave()
	if w.marked {
		return nil
	}
	s := w.active
	for _, at := range [...]int64{s.end, s.limit()} {
		err := w.writeMarker(s, at, flagMarker)
		if errors.Is(err, ErrNoRoom) { // the file was made for one large record and is not filled
			return nil
		}
		if err != nil {
			return w.poison(err)
		}
	}
	w.marked = true
	return nil
}

// seal marks a segment as not the last one, so that the loss of the next file is detected.
func (w *WAL) seal(s *segment) error {
	err := w.writeMarker(s, s.limit(), flagMarker|flagSealed)
	if errors.Is(err, ErrNoRoom) {
		return nil
	}
	return err
}

func (w *WAL) writeMarker(s *segment, at int64, flags uint16) error {
	r := record{flags: flags, previous: w.tip.chain, number: w.tip.number + 1, hard: w.tip.hard}
	w.mu.Lock()
	r.before = w.index.last
	w.mu.Unlock()
	if _, err := s.file.WriteAt(r.append(make([]byte, 0, recordHeader), s.placed(at)), at); err != nil {
		return fmt.Errorf("writing the marker to %s at %d: %w", s.name, at, noRoom(err))
	}
	return nil
}

// secondMarker returns the marker in the last page of a segment, given from there on, or ok=false.
func secondMarker(b []byte, seed uint32) (r record, ok bool) {
	if len(b) > lastPage {
		return r, false
	}
	ok = r.decode(b, seed) == nil && r.flags&flagMarker != 0
	return r, ok
}

// provenNumber returns the number of the newest record whose durability is proven by the valid record at the start of b: its
// own number, or that of the previous record for a marker.
func provenNumber(b []byte) uint64 {
	number := binary.LittleEndian.Uint64(b[24:])
	if binary.LittleEndian.Uint16(b[8:])&flagMarker != 0 {
		number--
	}
	return number
}
