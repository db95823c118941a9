package policy

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqlite"
)

// CheckColumns rejects the table that the statement has created, if it is one with random column names. If the SELECT
// of a CREATE TABLE AS has more than four columns with the same name, SQLite appends a colon and a random number to the
// later ones.
func (p *Preparer) CheckColumns() error {
	if p.Analysis.CreatedTable == "" || !p.Analysis.HasSelect {
		return nil
	}
	sql := `WITH c(name, base) AS (SELECT name, rtrim(name, '0123456789')
			FROM ` + model.Builtin("pragma_table_xinfo", p.Analysis.version) + `(?1, ?2))
		SELECT count(*) FROM c WHERE base LIKE '%:' AND CAST(substr(name, length(base) + 1) AS INTEGER) > 3
			AND rtrim(base, ':') COLLATE NOCASE IN (SELECT name FROM c)`
	count := int64(0)
	err := model.Query(p.Conn, sql, func(stmt *sqlite.Stmt) error {
		count = stmt.ColumnInt64(0)
		return nil
	}, p.Analysis.CreatedTable, p.Analysis.CreatedIn)
	if err != nil {
		return err
	}
	if count > 0 {
		return model.NotSupported("create table as with more than four equal column names",
			"SQLite would name them at random; give each its own name by AS")
	}
	return nil
}

// CheckVectorIndex refuses a CREATE INDEX that looks like a vector index and would not search as its author expects.
func (p *Preparer) CheckVectorIndex(stmt *sqlite.Stmt) error {
	if !p.Analysis.createsIndex || stmt.IsExplain() != 0 || !model.CheckedVectorIndexes.In(p.Analysis.version) {
		return nil
	}
	if err := vector.CheckIndex(stmt.SQL()); err != nil {
		return model.NotSupported("this vector index", err.Error())
	}
	return nil
}

// createdIndex identifies a new index.
type createdIndex struct {
	name      string
	temporary bool
}

// CheckIndexedSubtypes refuses the indexes that the statement has created if one could miss rows, see
// sqlite.Conn.IndexedSubtype. It permits them after PRAGMA foreign_keys=off, with which the dumps of rsqld and sqlite3
// begin.
func (p *Preparer) CheckIndexedSubtypes(stmt *sqlite.Stmt) error {
	f := &p.Analysis
	if !f.createsIndex || stmt.IsExplain() != 0 || !model.UnambiguousIndexes.In(f.version) || p.hasTurnedOffKeys() {
		return nil
	}
	for _, index := range f.createdIndexes {
		if use, found := p.Conn.IndexedSubtype(index.temporary, index.name); found {
			return model.NotSupported(
				fmt.Sprintf("an index that passes the column %s as a value to %s()", use.Column, use.Function),
				fmt.Sprintf("it would miss the rows in which a JSON function has written that column; "+
					"pass json(%[1]s) for JSON, %[1]s || '' for text, or %[1]s + 0 for a number; "+
					"to load a dump as it is, run PRAGMA foreign_keys=OFF first", use.Column))
		}
	}
	return nil
}

// hasTurnedOffKeys reports whether foreign keys are off because the session has asked for that, and not by its default.
func (p *Preparer) hasTurnedOffKeys() bool {
	hasAsked := p.Conn.Switches()&(sqlite.SuspendedKeys|sqlite.DeclinedKeys) != 0
	return !p.Conn.ForeignKeys() && (hasAsked || !model.DeclinedKeys.In(p.Settings().Version))
}
