package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// position is the place of a node in the log. All databases contain their entries up to it.
type position struct {
	base raft.Base
	times
	// chain is the newest result chain of the node that is known, or zero.
	chain Chain
}

// position returns the position of a node whose only database has the state.
func (s *state) position() position { return position{s.base, s.times, s.chain} }

// ledger is the position of a node with named databases, and the place of each database. No file of a database can store it,
// because an entry writes only the file of its own database.
//
// Commits of SQLite are not synced, so after a power failure each file lacks another number of entries. The node stores the
// ledger only after it has synced all files, and begins there again. Each file skips the entries that it has.
type ledger struct {
	position
	// marks contains the result chain of each database after its newest entry. If a replay has found that a file is ahead of
	// the position, its mark is the end of the file.
	marks map[DatabaseID]Chain
	// skipped contains the newest entry of each database that the position has passed during an outage. The result chain after it
	// is not known, and so that of the node is not.
	skipped map[DatabaseID]raft.Index
	// sum is the sum of the hashes of marks, and the hash of the node's result chain. newest is their highest index.
	sum    uint64
	newest raft.Index
}

// newLedger returns the ledger of a node that has only default.
func newLedger(s *state) *ledger {
	l := &ledger{position: s.position(), marks: make(map[DatabaseID]Chain)}
	l.setMark(DefaultID, s.chain)
	return l
}

func (l *ledger) clone() *ledger {
	c := *l
	c.marks, c.skipped = maps.Clone(l.marks), maps.Clone(l.skipped)
	return &c
}

// ids returns the databases by increasing ID. The first one is default.
func (l *ledger) ids() []DatabaseID { return slices.Sorted(maps.Keys(l.marks)) }

func (l *ledger) setMark(id DatabaseID, mark Chain) {
	l.sum += mark.Hash - l.marks[id].Hash
	l.marks[id], l.newest = mark, max(l.newest, mark.Index)
	delete(l.skipped, id)
}

// skip records that the file of a database may lack an entry.
func (l *ledger) skip(id DatabaseID, entry raft.Index) {
	if l.skipped == nil {
		l.skipped = make(map[DatabaseID]raft.Index)
	}
	l.skipped[id] = max(entry, l.newestOf(id))
}

// newestOf returns the newest entry of a database.
func (l *ledger) newestOf(id DatabaseID) raft.Index { return max(l.marks[id].Index, l.skipped[id]) }

func (l *ledger) removeMark(id DatabaseID) {
	l.sum -= l.marks[id].Hash
	delete(l.marks, id)
	delete(l.skipped, id)
}

// advance moves the position behind an entry whose marks are set. It reports whether the result chain is known there.
func (l *ledger) advance(entry decodedEntry) (isKnown bool) {
	l.base.Applied = entry.ID
	if entry.Kind == raft.EntryConfiguration {
		l.base.Configuration, l.base.ConfigurationIndex = entry.configuration, entry.ID.Index
	}
	if c := entry.command; c != nil {
		if l.pass(c.Time); c.GetSetTime() != nil {
			l.time = l.clock
		}
	}
	return l.updateChain()
}

// updateChain sets the result chain of the position, unless a file is known to be ahead of it or to lack entries.
func (l *ledger) updateChain() (isKnown bool) {
	if isKnown = l.newest <= l.base.Applied.Index && len(l.skipped) == 0; isKnown {
		l.chain = Chain{l.base.Applied.Index, l.sum}
	}
	return isKnown
}

// The versions of commandpb.StoredPosition. The first one is written if it suffices, so that earlier programs read it.
const (
	positionVersion = 1
	skippedVersion  = 2
)

// message returns the stored form of the ledger.
func (l *ledger) message() (m *commandpb.StoredPosition, err error) {
	m = &commandpb.StoredPosition{
		Version: positionVersion, AppliedIndex: uint64(l.base.Applied.Index), AppliedTerm: uint64(l.base.Applied.Term),
		ConfigurationIndex: uint64(l.base.ConfigurationIndex), Time: l.time, Clock: l.clock, Age: l.age,
	}
	if m.ConfigurationIndex != 0 {
		m.Configuration, err = l.base.Configuration.AppendBinary(nil)
	}
	if len(l.skipped) > 0 {
		m.Version = skippedVersion
	}
	for _, id := range l.ids() {
		m.Databases = append(m.Databases, &commandpb.StoredDatabase{
			Id: uint64(id), Index: uint64(l.marks[id].Index), Chain: l.marks[id].Hash, Skipped: uint64(l.skipped[id]),
		})
	}
	return m, err
}

// ledgerOf is the inverse of message.
func ledgerOf(m *commandpb.StoredPosition) (l *ledger, err error) {
	if m.Version != positionVersion && m.Version != skippedVersion {
		return nil, fmt.Errorf("it has version %d, and this program reads up to version %d: start a newer rsqld", m.Version, skippedVersion)
	}
	l = &ledger{marks: make(map[DatabaseID]Chain, len(m.Databases))}
	l.base.Applied = raft.EntryID{Index: raft.Index(m.AppliedIndex), Term: raft.Term(m.AppliedTerm)}
	l.base.ConfigurationIndex, l.times = raft.Index(m.ConfigurationIndex), times{m.Time, m.Clock, m.Age}
	if m.ConfigurationIndex != 0 {
		if l.base.Configuration, err = raft.DecodeConfiguration(m.Configuration); err != nil {
			return nil, err
		}
	}
	for i, d := range m.Databases {
		if i > 0 && d.Id <= m.Databases[i-1].Id {
			return nil, errors.New("its databases are not in order")
		}
		l.setMark(DatabaseID(d.Id), Chain{raft.Index(d.Index), d.Chain})
		if d.Skipped != 0 && d.Id != uint64(DefaultID) {
			l.skip(DatabaseID(d.Id), raft.Index(d.Skipped))
		}
	}
	if _, has := l.marks[DefaultID]; !has {
		return nil, errors.New("it lacks the database default")
	}
	l.updateChain()
	return l, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodePosition returns the message, followed by its CRC-32C in little-endian order.
func encodePosition(m *commandpb.StoredPosition) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), err
}

// decodePosition is the inverse of encodePosition, and also returns the ledger in the message.
func decodePosition(b []byte) (*commandpb.StoredPosition, *ledger, error) {
	end := len(b) - crc32.Size
	if end < 0 || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return nil, nil, errors.New("its checksum is wrong")
	}
	m := new(commandpb.StoredPosition)
	if err := proto.Unmarshal(b[:end], m); err != nil {
		return nil, nil, err
	}
	l, err := ledgerOf(m)
	return m, l, err
}

// readLedger reads the file "position".
func (f namedFiles) readLedger() (l *ledger, err error) {
	b, err := os.ReadFile(f.position())
	if err == nil {
		_, l, err = decodePosition(b)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the position of the databases in %s: %w", f.position(), err)
	}
	return l, nil
}

// writeLedger replaces the file "position" durably.
func (f namedFiles) writeLedger(files wal.Files, l *ledger) error {
	m, err := l.message()
	if err != nil {
		return err
	}
	b, err := encodePosition(m)
	if err != nil {
		return err
	}
	if err := writeSynced(files, f.position()+".new", os.O_CREATE|os.O_TRUNC, b, 0); err != nil {
		return err
	}
	if err := files.Rename(f.position()+".new", f.position()); err != nil {
		return err
	}
	return files.SyncDir(f.dir())
}
