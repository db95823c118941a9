package indexcheck

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// sample is a row of sqlite_stat4, in which ANALYZE has stored an entry of an index.
type sample struct {
	rowID        int64
	table, index string
	// counts are the columns neq, nlt and ndlt.
	counts [3]string
	entry  []byte
}

// DropStaleSamples removes the samples of ANALYZE whose rows were deleted or changed, because they contain the former
// values. It also removes those that it cannot look up. The planner uses the others as before. The connection must have
// PRAGMA secure_delete.
func DropStaleSamples(conn *sqlite.Conn) error {
	exists, err := model.QueryInt(conn, "SELECT count(*) FROM main.sqlite_schema WHERE name = 'sqlite_stat4'")
	if err != nil || exists == 0 {
		return err
	}
	const all = "SELECT rowid, tbl, idx, neq, nlt, ndlt, sample FROM main.sqlite_stat4"
	samples, err := model.QueryAll(conn, all, func(row *sqlite.Stmt) sample {
		counts := [3]string{row.ColumnText(3), row.ColumnText(4), row.ColumnText(5)}
		return sample{row.ColumnInt64(0), row.ColumnText(1), row.ColumnText(2), counts, row.ColumnBytes(6, nil)}
	})
	if err != nil {
		return err
	}
	current, err := currentSamples(conn, samples)
	if err != nil || len(current) == len(samples) {
		return err
	}
	// Deleting single rows would move others between pages, and leave copies of those that are deleted later.
	if err := conn.Exec("BEGIN; DELETE FROM main.sqlite_stat4"); err != nil {
		return err
	}
	const insert = "INSERT INTO main.sqlite_stat4(rowid, tbl, idx, neq, nlt, ndlt, sample) VALUES (?, ?, ?, ?, ?, ?, ?)"
	for _, s := range current {
		if err := model.Exec(conn, insert, s.rowID, s.table, s.index, s.counts[0], s.counts[1], s.counts[2], s.entry); err != nil {
			return err
		}
	}
	return conn.Exec("COMMIT")
}

// currentSamples returns the samples that a row still has.
func currentSamples(conn *sqlite.Conn, samples []sample) (current []sample, err error) {
	tables, err := listTables(conn)
	if err != nil {
		return nil, err
	}
	// The planner goes by the index, because a sample keeps the former name of a renamed table.
	names, err := model.QueryAll(conn, "SELECT name, tbl_name FROM main.sqlite_schema WHERE type = 'index'",
		func(row *sqlite.Stmt) [2]string { return [2]string{row.ColumnText(0), row.ColumnText(1)} })
	if err != nil {
		return nil, err
	}
	tableOf := make(map[string]string)
	for _, pair := range names {
		tableOf[sqltext.FoldName(pair[0])] = pair[1]
	}
	ofTable := make(map[string][]sample)
	for _, s := range samples {
		name := sqltext.FoldName(cmp.Or(tableOf[sqltext.FoldName(s.index)], s.table))
		ofTable[name] = append(ofTable[name], s)
	}
	for _, t := range tables {
		found, err := t.currentSamples(conn, ofTable[sqltext.FoldName(t.name)])
		if err != nil && !errors.Is(err, errUnproven) && !model.Deterministic(err) {
			return nil, err
		}
		current = append(current, found...)
	}
	return current, nil
}

// currentSamples returns the samples of the table that one of its rows has. After an error it lacks the later ones.
func (t *table) currentSamples(conn *sqlite.Conn, samples []sample) (current []sample, err error) {
	if len(samples) == 0 {
		return nil, nil
	}
	if err := t.loadIndexes(conn); err != nil {
		return nil, err
	}
	for _, s := range samples {
		i := slices.IndexFunc(t.indexes, func(x *index) bool {
			name := x.name
			if x.isTable {
				name = t.name
			}
			return sqltext.FoldName(name) == sqltext.FoldName(s.index)
		})
		if i < 0 {
			continue
		}
		has, err := t.hasEntry(conn, t.indexes[i], s.entry)
		if err != nil {
			return current, err
		}
		if has {
			current = append(current, s)
		}
	}
	return current, nil
}

// hasEntry reports whether a row gives an index exactly an entry. The entry contains the row's key, by which SQLite
// finds it. A second comparison excludes what only the collation takes for equal.
func (t *table) hasEntry(conn *sqlite.Conn, x *index, record []byte) (bool, error) {
	values := make([]sqlite.Value, len(x.fields))
	if !decodeRecord(record, values) {
		return false, nil
	}
	var conditions []string
	for _, f := range x.fields {
		conditions = append(conditions, f.expression+" IS ? AND "+f.expression+" IS ? COLLATE BINARY")
	}
	row, err := conn.Internal("SELECT 1 FROM main." + sqltext.QuoteName(t.name) + " WHERE " + strings.Join(conditions, " AND "))
	if err != nil {
		return false, err
	}
	defer row.Release()
	for i, v := range values {
		if err := errors.Join(row.Bind(2*i+1, v), row.Bind(2*i+2, v)); err != nil {
			return false, err
		}
	}
	return row.Step()
}
