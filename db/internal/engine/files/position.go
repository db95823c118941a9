package files

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// Position is the place of a node in the log. All databases contain their entries up to it.
type Position struct {
	Base raft.Base
	system.Times
	// Chain is the newest result chain of the node that is known, or zero.
	Chain model.Chain
}

// PositionOf returns the position of a node whose only database has the state.
func PositionOf(s *system.State) Position { return Position{s.Base, s.Times, s.Chain} }

// SetPosition is the position of a node with named databases, and the place of each database. No file of a database can
// store it, because an entry writes only the file of its own database.
//
// Commits of SQLite are not synced, so after a power failure each file lacks another number of entries. The node stores
// the position only after it has synced all files, and begins there again. Each file skips the entries that it has.
type SetPosition struct {
	Position
	// Chains contains the result chain of each database after its newest entry. If a replay has found that a file is
	// ahead of the position, its chain is the end of the file.
	Chains map[model.DatabaseID]model.Chain
	// Skipped contains the newest entry of each database that the position has passed during an outage. The result
	// chain after it is not known, and so that of the node is not.
	Skipped map[model.DatabaseID]raft.Index
	// Doubtful contains the first skipped entry of each database whose outage has begun because that entry failed.
	Doubtful map[model.DatabaseID]raft.Index
	// sum is the sum of the hashes of Chains, and the hash of the node's result chain. newest is their highest index.
	sum    uint64
	newest raft.Index
}

// NewSetPosition returns the position of a node that has only default.
func NewSetPosition(s *system.State) *SetPosition {
	p := &SetPosition{Position: PositionOf(s), Chains: make(map[model.DatabaseID]model.Chain)}
	p.SetChain(model.DefaultID, s.Chain)
	return p
}

func (p *SetPosition) Clone() *SetPosition {
	c := *p
	c.Chains, c.Skipped, c.Doubtful = maps.Clone(p.Chains), maps.Clone(p.Skipped), maps.Clone(p.Doubtful)
	return &c
}

// IDs returns the databases by increasing ID. The first one is default.
func (p *SetPosition) IDs() []model.DatabaseID { return slices.Sorted(maps.Keys(p.Chains)) }

func (p *SetPosition) SetChain(id model.DatabaseID, chain model.Chain) {
	p.sum += chain.Hash - p.Chains[id].Hash
	p.Chains[id], p.newest = chain, max(p.newest, chain.Index)
	delete(p.Skipped, id)
	delete(p.Doubtful, id)
}

// Skip records that the file of a database may lack an entry.
func (p *SetPosition) Skip(id model.DatabaseID, entry raft.Index) {
	if p.Skipped == nil {
		p.Skipped = make(map[model.DatabaseID]raft.Index)
	}
	p.Skipped[id] = max(entry, p.NewestOf(id))
}

// Disown forgets the hash of a database whose results may have been wrong, so that it accepts the file of another node.
func (p *SetPosition) Disown(id model.DatabaseID) {
	newest := p.NewestOf(id)
	p.SetChain(id, model.Chain{Index: p.Chains[id].Index})
	p.Skip(id, newest)
	p.Chain = model.Chain{}
}

// Contradicts reports whether a file ends at the entry of a stored chain with another hash, see Disown.
func Contradicts(file, stored model.Chain) bool {
	return file.Index == stored.Index && stored.Hash != 0 && file != stored
}

// Doubt records that the first skipped entry of a database has failed.
func (p *SetPosition) Doubt(id model.DatabaseID, entry raft.Index) {
	if p.Doubtful == nil {
		p.Doubtful = make(map[model.DatabaseID]raft.Index)
	}
	p.Doubtful[id] = entry
}

// NextAfter returns the first entry that a file of a database may lack if it ends at an index. The log may no longer
// reach back to the end of a database that was idle. p may be nil.
func (p *SetPosition) NextAfter(id model.DatabaseID, end raft.Index) raft.Index {
	if p == nil || end < p.Chains[id].Index {
		return end + 1
	}
	return max(end+1, p.Doubtful[id])
}

// PlaceOf returns the stored chain and the newest entry of a database, and the position of the node. p may be nil.
func (p *SetPosition) PlaceOf(id model.DatabaseID) (stored model.Chain, newest, applied raft.Index, exists bool) {
	if p == nil {
		return stored, 0, 0, false
	}
	stored, exists = p.Chains[id]
	return stored, p.NewestOf(id), p.Base.Applied.Index, exists
}

// NewestOf returns the newest entry of a database.
func (p *SetPosition) NewestOf(id model.DatabaseID) raft.Index {
	return max(p.Chains[id].Index, p.Skipped[id])
}

func (p *SetPosition) RemoveChain(id model.DatabaseID) {
	p.sum -= p.Chains[id].Hash
	delete(p.Chains, id)
	delete(p.Skipped, id)
	delete(p.Doubtful, id)
}

// Advance moves the position behind an entry whose chains are set. It reports whether the result chain is known there.
func (p *SetPosition) Advance(entry model.Entry) (isKnown bool) {
	p.Base.Applied = entry.ID
	if entry.Kind == raft.EntryConfiguration {
		p.Base.Configuration, p.Base.ConfigurationIndex = entry.Configuration, entry.ID.Index
	}
	if c := entry.Command; c != nil {
		p.Pass(c.Time)
		if c.GetSetTime() != nil {
			p.Time = p.Clock
		}
	}
	return p.UpdateChain()
}

// UpdateChain sets the result chain of the position, unless a file is known to be ahead of it or to lack entries.
func (p *SetPosition) UpdateChain() (isKnown bool) {
	isKnown = p.newest <= p.Base.Applied.Index && len(p.Skipped) == 0
	if isKnown {
		p.Chain = model.Chain{Index: p.Base.Applied.Index, Hash: p.sum}
	}
	return isKnown
}

// The versions of commandpb.StoredPosition. The lowest one that suffices is written, so that earlier programs read it.
const (
	positionVersion = 1
	SkippedVersion  = 2
	doubtfulVersion = 3
)

// Message returns the stored form of the position.
func (p *SetPosition) Message() (m *commandpb.StoredPosition, err error) {
	m = &commandpb.StoredPosition{
		Version: positionVersion, AppliedIndex: uint64(p.Base.Applied.Index), AppliedTerm: uint64(p.Base.Applied.Term),
		ConfigurationIndex: uint64(p.Base.ConfigurationIndex), Time: p.Time, Clock: p.Clock, Age: p.Age,
	}
	if m.ConfigurationIndex != 0 {
		m.Configuration, err = p.Base.Configuration.AppendBinary(nil)
	}
	if len(p.Skipped) > 0 {
		m.Version = SkippedVersion
	}
	if len(p.Doubtful) > 0 {
		m.Version = doubtfulVersion
	}
	for _, id := range p.IDs() {
		m.Databases = append(m.Databases, &commandpb.StoredDatabase{
			Id: uint64(id), Index: uint64(p.Chains[id].Index), Chain: p.Chains[id].Hash, Skipped: uint64(p.Skipped[id]),
			Doubtful: uint64(p.Doubtful[id]),
		})
	}
	return m, err
}

// setPositionOf is the inverse of Message.
func setPositionOf(m *commandpb.StoredPosition) (p *SetPosition, err error) {
	if m.Version < positionVersion || m.Version > doubtfulVersion {
		return nil, fmt.Errorf("it has version %d, and this program reads up to version %d: start a newer rsqld",
			m.Version, doubtfulVersion)
	}
	p = &SetPosition{Chains: make(map[model.DatabaseID]model.Chain, len(m.Databases))}
	p.Base.Applied = raft.EntryID{Index: raft.Index(m.AppliedIndex), Term: raft.Term(m.AppliedTerm)}
	p.Base.ConfigurationIndex = raft.Index(m.ConfigurationIndex)
	p.Times = system.Times{Time: m.Time, Clock: m.Clock, Age: m.Age}
	if m.ConfigurationIndex != 0 {
		p.Base.Configuration, err = raft.DecodeConfiguration(m.Configuration)
		if err != nil {
			return nil, err
		}
	}
	for i, d := range m.Databases {
		if i > 0 && d.Id <= m.Databases[i-1].Id {
			return nil, errors.New("its databases are not in order")
		}
		p.SetChain(model.DatabaseID(d.Id), model.Chain{Index: raft.Index(d.Index), Hash: d.Chain})
		if d.Skipped != 0 && d.Id != uint64(model.DefaultID) {
			p.Skip(model.DatabaseID(d.Id), raft.Index(d.Skipped))
			if d.Doubtful != 0 {
				p.Doubt(model.DatabaseID(d.Id), raft.Index(d.Doubtful))
			}
		}
	}
	if _, has := p.Chains[model.DefaultID]; !has {
		return nil, errors.New("it lacks the database default")
	}
	p.UpdateChain()
	return p, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodePosition returns the message, followed by its CRC-32C in little-endian order.
func encodePosition(m *commandpb.StoredPosition) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), err
}

// decodePosition is the inverse of encodePosition, and also returns the position in the message.
func decodePosition(b []byte) (*commandpb.StoredPosition, *SetPosition, error) {
	end := len(b) - crc32.Size
	if end < 0 || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return nil, nil, errors.New("its checksum is wrong")
	}
	m := new(commandpb.StoredPosition)
	if err := proto.Unmarshal(b[:end], m); err != nil {
		return nil, nil, err
	}
	p, err := setPositionOf(m)
	return m, p, err
}

// ReadPosition reads the file "position".
func (f Named) ReadPosition() (p *SetPosition, err error) {
	b, err := os.ReadFile(f.PositionFile())
	if err == nil {
		_, p, err = decodePosition(b)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the position of the databases in %s: %w", f.PositionFile(), err)
	}
	return p, nil
}

// WritePosition replaces the file "position" durably.
func (f Named) WritePosition(files wal.Files, p *SetPosition) error {
	m, err := p.Message()
	if err != nil {
		return err
	}
	b, err := encodePosition(m)
	if err != nil {
		return err
	}
	if err := f.root.CheckDir(); err != nil {
		return err
	}
	if err := durable.Replace(files, f.PositionFile(), b); err != nil {
		return err
	}
	return files.SyncDir(f.dir())
}
