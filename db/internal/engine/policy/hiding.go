package policy

import (
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// CheckHiding refuses the end of a unit, which is a transaction or an atomic request, while a temporary table or view
// hides a real one. In SQLite the temporary one would last, so the later statements that are meant for it would reach
// the real one here. Only the leader checks, before there is an entry.
func (p *Preparer) CheckHiding(unit string) error {
	if !p.Conn.HasTemporary() {
		return nil
	}
	const sql = `SELECT t.type, t.name FROM temp.sqlite_schema AS t CROSS JOIN main.sqlite_schema AS m
		WHERE t.type IN ('table', 'view') AND substr(t.name, 1, 7) <> 'sqlite_'
		AND m.type IN ('table', 'view') AND m.name = t.name COLLATE NOCASE`
	return p.QueryDefinitions(sql, func(row *sqlite.Stmt) error {
		kind, name := row.ColumnText(0), sqltext.QuoteName(row.ColumnText(1))
		return model.NotSupported(
			"a temporary "+kind+" that still hides the real "+name+" at the end of its "+unit,
			"later statements would use the real one, so the "+unit+" was rolled back; repeat it with another name, "+
				"or with DROP "+strings.ToUpper(kind)+" temp."+name+" before its end")
	})
}

// IsTemporary reports whether a CREATE asks for a temporary object.
func IsTemporary(h sqltext.Head) bool {
	return h.Modifier.Is("temp", "temporary") || sqltext.FoldName(h.Schema) == model.TemporarySchema
}

// NeedsLeaderChecks reports whether CheckDefinedNames or CheckHiding could refuse a script with this text.
func NeedsLeaderChecks(text string) bool {
	for statement := range sqltext.Statements(text) {
		if IsTemporary(sqltext.ParseHead(statement)) || probesOf(statement) != nil {
			return true
		}
	}
	return false
}
