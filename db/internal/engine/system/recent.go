package system

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// A row of _rsqld_sessions for each write would take a third of the time of a small entry. Therefore the results of the
// newest entries are in a ring of records, one for each entry of the database. Most sessions write again before their
// record is overwritten. Otherwise the result moves to _rsqld_sessions at that entry.
//
// The table _rsqld_results contains the ring in groups of records. A batch writes the groups that it has changed, in
// its transaction. All groups always have the same size, so that SQLite overwrites them in place: the layout of the
// file must not depend on the division into batches.
const (
	// RecentEntries is the number of records in the ring.
	RecentEntries = recentGroups * groupRecords
	recentGroups  = 32
	groupRecords  = 16
	recordBytes   = 112
	groupBytes    = groupRecords * recordBytes
)

// record is the result of an entry that is a numbered write:
//
//	0–15   session
//	16–23  number of the request (seq)
//	24–27  number of the write in the request (part)
//	28–35  hash of the request (digest)
//	36–43  index of the entry, 0 if the record is empty
//	44–51  the cluster's age at that entry
//	52     length of the result, or largeResult if the result is in _rsqld_sessions
//	53–    result: command.StoredResult
type record []byte

const (
	resultOffset = 53
	largeResult  = 0xff
)

func (r record) session() [16]byte { return [16]byte(r) }

func (r record) isLarge() bool { return r[resultOffset-1] == largeResult }

func (r record) row() sessionRow {
	row := sessionRow{
		write: newestWrite{
			binary.LittleEndian.Uint64(r[16:]), binary.LittleEndian.Uint32(r[24:]),
			binary.LittleEndian.Uint64(r[28:]),
		},
		entry: raft.Index(binary.LittleEndian.Uint64(r[36:])), age: int64(binary.LittleEndian.Uint64(r[44:])),
	}
	if !r.isLarge() {
		row.result = r[resultOffset:][:r[resultOffset-1]]
	}
	return row
}

// set overwrites the record. The result is omitted if it is too large.
func (r record) set(session []byte, row sessionRow) {
	clear(r)
	copy(r, session)
	binary.LittleEndian.PutUint64(r[16:], row.write.seq)
	binary.LittleEndian.PutUint32(r[24:], row.write.part)
	binary.LittleEndian.PutUint64(r[28:], row.write.digest)
	binary.LittleEndian.PutUint64(r[36:], uint64(row.entry))
	binary.LittleEndian.PutUint64(r[44:], uint64(row.age))
	r[resultOffset-1] = largeResult
	if len(row.result) <= recordBytes-resultOffset {
		r[resultOffset-1] = byte(copy(r[resultOffset:], row.result))
	}
}

// nextPlace returns the place of the next entry in the ring.
func (s *State) nextPlace() int { return int((s.entries + 1) % RecentEntries) }

// recentResults is the ring as of the open transaction.
type recentResults struct {
	find, store *sqlite.Stmt
	// groups is nil before load. changed contains the groups that differ from the table.
	groups  [][]byte
	changed [recentGroups]bool
	// newest contains the place of the newest record of each session.
	newest map[[16]byte]int
	// edits contains what rollBack needs to undo the changes since the last flush. The speculative state is rolled back
	// after each batch, and reading the ring again would take longer than a transaction.
	edits []recordEdit
}

// recordEdit is a change of a record and of the newest place of its session.
type recordEdit struct {
	place   int
	before  [recordBytes]byte
	session [16]byte
	// newest is the earlier place of the session if it had one.
	newest    int
	hadNewest bool
}

const findResults = "SELECT results FROM _rsqld_results ORDER BY id"

// load reads the ring from the database unless it is in memory.
func (s *recentResults) load() error {
	if s.groups != nil {
		return nil
	}
	groups, newest := make([][]byte, 0, recentGroups), make(map[[16]byte]int, RecentEntries)
	for {
		row, err := s.find.Step()
		if err != nil {
			_ = s.find.Reset() // it returns the same error
			return err
		}
		if !row {
			break
		}
		groups = append(groups, s.find.ColumnBytes(0, nil))
		if size := len(groups[len(groups)-1]); size != groupBytes {
			return fmt.Errorf("a row of _rsqld_results has %d bytes instead of %d", size, groupBytes)
		}
	}
	if len(groups) != recentGroups {
		return fmt.Errorf("table _rsqld_results has %d rows instead of %d", len(groups), recentGroups)
	}
	s.groups, s.newest = groups, newest
	for place := range RecentEntries {
		r := s.recordAt(place)
		other, known := newest[r.session()]
		if r.row().entry != 0 && (!known || s.recordAt(other).row().entry < r.row().entry) {
			newest[r.session()] = place
		}
	}
	return s.find.Reset()
}

func (s *recentResults) recordAt(place int) record {
	return recordOf(s.groups[place/groupRecords], place%groupRecords)
}

func recordOf(group []byte, i int) record { return group[i*recordBytes:][:recordBytes] }

// findRecent returns a copy of the newest record of a session, or nil. find is findResults.
func findRecent(find *sqlite.Stmt, session []byte) (newest record, err error) {
	row, err := find.Step()
	for ; row; row, err = find.Step() {
		group := find.ColumnRaw(0)
		for i := range len(group) / recordBytes {
			r := recordOf(group, i)
			if bytes.Equal(r[:len(session)], session) && r.row().entry != 0 &&
				(newest == nil || r.row().entry > newest.row().entry) {
				newest = append(newest[:0], r...)
			}
		}
	}
	return newest, errors.Join(err, find.Reset())
}

// of returns the newest record of a session, or nil. The ring must be loaded.
func (s *recentResults) of(session []byte) record {
	if place, known := s.newest[[16]byte(session)]; known {
		return s.recordAt(place)
	}
	return nil
}

// edit returns a record that the caller changes for a session.
func (s *recentResults) edit(place int, session [16]byte) record {
	newest, hadNewest := s.newest[session]
	s.edits = append(s.edits, recordEdit{place, [recordBytes]byte(s.recordAt(place)), session, newest, hadNewest})
	s.changed[place/groupRecords] = true
	return s.recordAt(place)
}

// put stores the result of an entry, whose record must be empty.
func (s *recentResults) put(place int, session []byte, row sessionRow) record {
	r := s.edit(place, [16]byte(session))
	s.newest[[16]byte(session)] = place
	r.set(session, row)
	return r
}

// remove empties a record.
func (s *recentResults) remove(place int) {
	session := s.recordAt(place).session()
	clear(s.edit(place, session))
	if newest, known := s.newest[session]; known && newest == place {
		delete(s.newest, session)
	}
}

// flush writes the changed groups.
func (s *recentResults) flush() error {
	for i, changed := range s.changed {
		if !changed {
			continue
		}
		if err := s.store.BindBlob(1, s.groups[i]); err != nil {
			return err
		}
		if err := s.store.BindInt64(2, int64(i)); err != nil {
			return err
		}
		if err := model.Once(s.store); err != nil {
			return err
		}
	}
	s.changed, s.edits = [recentGroups]bool{}, s.edits[:0]
	return nil
}

// rollBack discards the changes since the last flush.
func (s *recentResults) rollBack() {
	for _, e := range slices.Backward(s.edits) {
		copy(s.recordAt(e.place), e.before[:])
		if e.hadNewest {
			s.newest[e.session] = e.newest
		} else {
			delete(s.newest, e.session)
		}
	}
	s.changed, s.edits = [recentGroups]bool{}, s.edits[:0]
}

// forget makes load read the ring again.
func (s *recentResults) forget() {
	s.groups, s.newest, s.changed, s.edits = nil, nil, [recentGroups]bool{}, nil
}
