package policy

import (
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
