package policy

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Classify prepares the first statement of text and returns the text after it.
func (p *Preparer) Classify(text string) (model.Piece, string, error) {
	stmt, rest, err := p.Prepare(text)
	if err != nil {
		return model.Piece{}, "", err
	}
	if stmt == nil {
		return model.Piece{SQL: text, Class: model.Empty}, "", nil
	}
	defer p.Done(stmt)
	isExplain := stmt.IsExplain() != 0
	piece := model.Piece{
		SQL: text[:len(text)-len(rest)], Class: ClassOf(text, stmt, &p.Analysis),
		Parameters: model.Parameters(stmt), ForeignKeys: p.Analysis.ForeignKeys, KeySwitches: p.Analysis.KeySwitches(),
		LegacyAlterTable: p.Analysis.LegacyAlterTable, Switches: p.Analysis.Switches,
		Vacuum: sqltext.First(text).Is("vacuum"), Columns: Columns(stmt), IsExplain: isExplain,
		ChangesSchema: p.Analysis.Schema && !isExplain, UsesDatabase: stmt.UsesDatabase() && !isExplain,
	}
	if piece.Class == model.Write {
		piece.Optional = p.Analysis.Optimize != 0
		// An INSERT of values may scan sqlite_sequence, which does not count.
		piece.Scans = stmt.Scans() && !p.Analysis.Uncacheable() && sqltext.ParseInsert(piece.SQL) == nil
		if refusal := p.Analysis.Verdict(); refusal != nil {
			return model.Piece{}, "", refusal
		}
		if err := checkTokens(piece.SQL, MaxWriteTokens, p.Analysis.version); err != nil {
			return model.Piece{}, "", err
		}
	}
	return piece, rest, nil
}

// ClassOf returns the class of a prepared statement. The result of sqlite3_stmt_readonly is not sufficient: it is true
// for DROP TRIGGER IF EXISTS if there is no such trigger on this node, and false for EXPLAIN INSERT. A statement
// without result columns is a write, except a PRAGMA that only reads.
func ClassOf(text string, stmt *sqlite.Stmt, f *Analysis) model.Class {
	switch {
	case stmt.IsExplain() != 0:
		return model.Read
	case sqltext.First(text).Is("pragma"):
		if f.pragma == pragmaReads {
			return model.Read
		}
		return model.Write
	case stmt.ColumnCount() == 0, !stmt.ReadOnly():
		return model.Write
	}
	return model.Read
}
