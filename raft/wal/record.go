package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/rsqld/rsqld/raft"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	recordHeader = 88
	entryHeader  = 16
	alignment    = 8

	// flagMarker is set in a marker (marker.go), flagSealed also in the second marker of a segment that is not the
	// newest.
	flagMarker = 1
	flagSealed = 2
	knownFlags = flagMarker | flagSealed
)

// record contains the hard state, truncation and entries that one write and one sync make durable. doc.go describes its
// layout.
type record struct {
	flags uint16
	// previous is the running hash of all earlier records. number counts the records of the log from 1. They make a
	// record valid only after its predecessor.
	previous uint64
	number   uint64
	hard     raft.HardState
	// truncateFrom, if not zero, removes the entries from that index on before entries are added.
	truncateFrom raft.Index
	// before is the log's last entry after the truncation and before entries are added. If the previous record is
	// damaged, it shows where that record ended. Invariant: entries[i].ID.Index == first()+i.
	before  raft.EntryID
	entries []raft.Entry
	// origin, if not nil, makes the log restart after origin.Applied with this record. It is stored in the header of a
	// new segment, whose first record this is.
	origin *raft.Base
	// length is the encoded size in bytes, a multiple of alignment. decode sets it.
	length int
}

// first returns the index of the first entry, if there is one.
func (r *record) first() raft.Index { return r.before.Index + 1 }

// seedOf returns the seed for the checksums of a segment with this salt.
func seedOf(salt uint64) uint32 {
	return crc32.Checksum(binary.LittleEndian.AppendUint64(nil, salt), castagnoli)
}

// placed returns the seed for a record at an offset of its segment. It makes a record invalid at any other offset,
// where a misdirected write could otherwise look like the end of the log.
func placed(seed uint32, offset int64) uint32 { return seed ^ uint32(offset)*0x9E3779B1 }

func (s *segment) placed(offset int64) uint32 { return placed(s.seed, offset) }

// checksum is a variable so that a test can count its work.
var checksum = func(seed uint32, b []byte) uint32 { return crc32.Update(seed, castagnoli, b) }

// headerCheck returns the checksum of a record's header. The search for records after damage examines every multiple of
// 8 bytes. Without a verified length, it would compute a checksum over up to the whole rest of the segment each time.
// This would take hours if a client had written data that look like lengths.
func headerCheck(seed uint32, b []byte) uint16 {
	return uint16(checksum(checksum(seed, b[4:10]), b[12:recordHeader]))
}

func padded(n int64) int64 { return (n + alignment - 1) &^ (alignment - 1) }

// size returns the size of the encoded record in bytes. It is an int64 because the sum of many entries must not
// overflow before it is compared with MaxRecord.
func (r *record) size() int64 {
	n := int64(recordHeader)
	for i := range r.entries {
		n += entryHeader + int64(len(r.entries[i].Data))
	}
	return padded(n)
}

// append appends the record's encoding for a segment with this seed.
func (r *record) append(b []byte, seed uint32) []byte {
	start := len(b)
	le := binary.LittleEndian
	b = le.AppendUint64(b, 0) // checksum and length, see below
	b = le.AppendUint16(b, r.flags)
	b = le.AppendUint16(b, 0) // header check, see below
	b = le.AppendUint32(b, uint32(len(r.entries)))
	for _, v := range [...]uint64{r.previous, r.number, uint64(r.hard.Term), uint64(r.hard.Vote), uint64(r.hard.Acked.Term),
		uint64(r.hard.Acked.Index), uint64(r.truncateFrom), uint64(r.before.Term), uint64(r.before.Index)} {
		b = le.AppendUint64(b, v)
	}
	for i := range r.entries {
		e := &r.entries[i]
		b = le.AppendUint64(b, uint64(e.ID.Term))
		b = le.AppendUint32(b, uint32(len(e.Data)))
		b = append(b, byte(e.Kind), 0, 0, 0)
		b = append(b, e.Data...)
	}
	for (len(b)-start)%alignment != 0 {
		b = append(b, 0)
	}
	record := b[start:]
	le.PutUint32(record[4:], uint32(len(record)))
	le.PutUint16(record[10:], headerCheck(seed, record))
	le.PutUint32(record, checksum(seed, record[4:]))
	return b
}

// intact returns the length of the record at the start of b if its checksums are valid.
func intact(b []byte, seed uint32) (length int, ok bool) {
	if len(b) < recordHeader {
		return 0, false
	}
	le := binary.LittleEndian
	n := uint64(le.Uint32(b[4:]))
	if n < recordHeader || n%alignment != 0 || n > uint64(len(b)) || headerCheck(seed, b) != le.Uint16(b[10:]) {
		return 0, false
	}
	return int(n), checksum(seed, b[4:n]) == le.Uint32(b)
}

var errInvalid = errors.New("invalid record")

// decode decodes the record at the start of b. It reuses the array of r.entries. The data of the entries reference b. A
// record with valid checksums that cannot be decoded is damage, not an incomplete write.
func (r *record) decode(b []byte, seed uint32) error {
	n, ok := intact(b, seed)
	if !ok {
		return errInvalid
	}
	le := binary.LittleEndian
	*r = record{length: n, flags: le.Uint16(b[8:]), previous: le.Uint64(b[16:]), number: le.Uint64(b[24:]),
		hard: raft.HardState{Term: raft.Term(le.Uint64(b[32:])), Vote: raft.ID(le.Uint64(b[40:])),
			Acked: raft.EntryID{Term: raft.Term(le.Uint64(b[48:])), Index: raft.Index(le.Uint64(b[56:]))}},
		truncateFrom: raft.Index(le.Uint64(b[64:])), entries: r.entries[:0],
		before: raft.EntryID{Term: raft.Term(le.Uint64(b[72:])), Index: raft.Index(le.Uint64(b[80:]))}}
	count := le.Uint32(b[12:])
	rest := b[recordHeader:n]
	if r.flags&^knownFlags != 0 || r.before.Index > math.MaxUint64-1-raft.Index(count) {
		return errInvalid
	}
	for i := range count {
		// uint64, because a length of 2 GiB overflows an int of 32 bits.
		if len(rest) < entryHeader || uint64(le.Uint32(rest[8:])) > uint64(len(rest)-entryHeader) {
			return errInvalid
		}
		end := entryHeader + int(le.Uint32(rest[8:]))
		r.entries = append(r.entries, raft.Entry{
			ID:   raft.EntryID{Term: raft.Term(le.Uint64(rest)), Index: r.first() + raft.Index(i)},
			Kind: raft.EntryKind(rest[12]), Data: rest[entryHeader:end:end]})
		rest = rest[end:]
	}
	if len(rest) >= alignment {
		return errInvalid
	}
	return nil
}

// chain returns the running hash after a record with the encoding b.
func chain(previous uint64, b []byte) uint64 {
	h := previous ^ uint64(binary.LittleEndian.Uint32(b))<<1 ^ uint64(len(b))<<40
	h *= 0x9E3779B97F4A7C15
	return h ^ h>>29
}
