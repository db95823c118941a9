package indexcheck

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// errUnproven ends the check of a table that is damaged, or that this package cannot judge.
var errUnproven = errors.New("SQLite must check the indexes of the table")

// errDiffers ends the check of a table with an index that has other entries than the rows give.
var errDiffers = fmt.Errorf("%w: the entries differ", errUnproven)

// Unproven returns the tables in which PRAGMA integrity_check may find problems that quick_check does not find. The
// connection must have no uncommitted changes.
func Unproven(conn *sqlite.Conn) (names []string, err error) {
	doubts, err := Doubts(conn, func(string) bool { return true })
	for _, d := range doubts {
		names = append(names, d.Table)
	}
	return names, err
}

// Doubt is a table whose indexes are not proven to be correct.
type Doubt struct {
	Table string
	// Differs reports that an index was compared with the rows, and has other entries.
	Differs bool
}

// Doubts is Unproven for the tables that wanted accepts.
func Doubts(conn *sqlite.Conn, wanted func(table string) bool) (doubts []Doubt, err error) {
	if err := conn.Exec("SAVEPOINT doubts"); err != nil {
		return nil, err
	}
	defer func() {
		if !conn.Autocommit() { // some errors end the transaction
			err = errors.Join(err, conn.Exec("RELEASE doubts"))
		}
	}()
	tables, err := listTables(conn)
	if err != nil {
		return nil, err
	}
	file, err := openFile(conn)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		if !wanted(t.name) {
			continue
		}
		err := t.prove(file)
		if errors.Is(err, errUnproven) || model.Deterministic(err) || model.Damaged(err) {
			doubts = append(doubts, Doubt{t.name, errors.Is(err, errDiffers)})
		} else if err != nil {
			return nil, err
		}
	}
	return doubts, nil
}

// prove returns nil if the indexes of the table are correct.
func (t *table) prove(f *file) error {
	if err := t.loadIndexes(f.conn); err != nil || len(t.indexes) == 0 {
		return err
	}
	if !f.isUTF8 { // other encodings have another order
		return errUnproven
	}
	h := &hasher{seed: maphash.MakeSeed()}
	sums, err := t.sumRows(f.conn, h)
	if err != nil {
		return err
	}
	for i, x := range t.indexes {
		if x.isTable {
			continue
		}
		stored, err := x.sumEntries(f, h)
		if err != nil {
			return err
		}
		if stored != sums[i] {
			return errDiffers
		}
	}
	if slices.ContainsFunc(t.indexes, func(x *index) bool { return x.readsTime }) {
		return errUnproven
	}
	return nil
}

// sumRows returns, for each index, the sum of the entries that it must have. It computes the entries of all rows even if
// one is too large, because package likecheck watches these computations.
func (t *table) sumRows(conn *sqlite.Conn, h *hasher) ([]sum, error) {
	sums := make([]sum, len(t.indexes))
	var entry []sqlite.Value
	var stored sequence
	var tooLarge error
	err := model.Query(conn, t.entriesQuery(), func(row *sqlite.Stmt) error {
		column := 0
		for i, x := range t.indexes {
			isIncluded := true
			if x.condition != "" {
				isIncluded = row.ColumnInt64(column) == 1
				column++
			}
			entry = entry[:0]
			size := 0
			for range x.fields {
				v := normalized(row.Column(column))
				entry, size, column = append(entry, v), size+len(v.Bytes), column+1
			}
			switch {
			case !isIncluded:
			case size > maxEntryBytes:
				tooLarge = errUnproven
			case x.isTable && !stored.accept(x, entry):
				return errUnproven
			case !x.isTable:
				sums[i].add(h.hash(entry))
			}
		}
		return nil
	})
	return sums, cmp.Or(err, tooLarge)
}

// sumEntries returns the sum of the stored entries of an index, after it has checked their form and order.
func (x *index) sumEntries(f *file, h *hasher) (s sum, err error) {
	entry := make([]sqlite.Value, len(x.fields))
	var stored sequence
	err = f.walk(x.root, 0, func(record []byte) error {
		if !decodeRecord(record, entry) || x.hasRowID && entry[len(entry)-1].Type != sqlite.Integer {
			return errUnproven
		}
		for i, v := range entry {
			entry[i] = normalized(v)
		}
		if !stored.accept(x, entry) {
			return errUnproven
		}
		s.add(h.hash(entry))
		return nil
	})
	return s, err
}

// sequence checks the order of the entries of an index.
type sequence struct {
	last  []sqlite.Value
	bytes []byte // the texts and blobs of last
}

// accept reports whether an entry may follow the previous one.
func (s *sequence) accept(x *index, entry []sqlite.Value) bool {
	if s.last != nil && !x.precedes(s.last, entry) {
		return false
	}
	s.last, s.bytes = append(s.last[:0], entry...), s.bytes[:0]
	for i, v := range entry {
		s.bytes = append(s.bytes, v.Bytes...)
		s.last[i].Bytes = s.bytes[len(s.bytes)-len(v.Bytes):]
	}
	return true
}

// precedes reports whether the index may contain both entries, and a is the first of them.
func (x *index) precedes(a, b []sqlite.Value) bool {
	for i, f := range x.fields {
		if i == x.keyFields && x.isUnique && !x.hasDistinctNull(a) {
			return false
		}
		if order := compare(a[i], b[i], f.collation); order != 0 {
			return order < 0 != f.isDescending
		}
	}
	return false
}

// hasDistinctNull reports whether the key of an entry has a NULL that permits a repetition in a unique index.
func (x *index) hasDistinctNull(entry []sqlite.Value) bool {
	for i, f := range x.fields[:x.keyFields] {
		if entry[i].Type == sqlite.Null && !f.isNotNull {
			return true
		}
	}
	return false
}
