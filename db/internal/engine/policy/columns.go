package policy

import (
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/ucd"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Columns describes the columns of a statement. It returns nil if the statement returns no rows.
func Columns(stmt *sqlite.Stmt) []model.Column {
	count := stmt.ColumnCount()
	if count == 0 {
		return nil
	}
	list := make([]model.Column, count)
	for i := range list {
		list[i] = model.Column{Name: resultName(stmt, i), DeclaredType: ucd.ToUpper(stmt.ColumnDeclType(i))}
	}
	return list
}

// resultName returns a name in UTF-8, which frames and stored results require. A restored file can have other bytes.
// Each becomes U+FFFD, as it does in ucd.ToUpper.
func resultName(stmt *sqlite.Stmt, i int) string {
	name := stmt.ColumnName(i)
	if !utf8.ValidString(name) {
		return string([]rune(name))
	}
	return name
}

// TypedColumns is like Columns, but max(a) and min(a) have the declared type of a, because they return one of its
// values. SQLite does not report a type for them. Therefore TypedColumns also compiles the statement without these
// functions.
func TypedColumns(conn *sqlite.Conn, stmt *sqlite.Stmt) []model.Column {
	list := Columns(stmt)
	if !slices.ContainsFunc(list, func(c model.Column) bool { return c.DeclaredType == "" }) {
		return list
	}
	text := stmt.SQL()
	if len(text) > ShortText { // its compilation may take long
		return list
	}
	bare := removeExtremes(text)
	if bare == text {
		return list
	}
	plain, err := conn.Internal(bare)
	if err != nil { // the columns remain without a type
		return list
	}
	defer plain.Release()
	for i := range list {
		if list[i].DeclaredType == "" {
			list[i].DeclaredType = ucd.ToUpper(plain.ColumnDeclType(i))
			list[i].Inferred = list[i].DeclaredType != ""
		}
	}
	return list
}

// removeExtremes replaces the names of the aggregate functions max and min by spaces: max(a) becomes (a). With several
// arguments they are other functions, and with DISTINCT, FILTER or OVER the rest would not be valid.
func removeExtremes(text string) string {
	type call struct {
		name    int // offset of max or min, or -1
		several bool
	}
	var open []call
	s, name := sqltext.NewScanner(text), -1
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		switch last := len(open) - 1; {
		case t.Text == "(":
			open = append(open, call{name: name})
		case last < 0:
		case t.Text == ",", t.Is("distinct"):
			open[last].several = true
		case t.Text == ")":
			if after := s; open[last].name >= 0 && !open[last].several && !after.Next().Is("over", "filter") {
				text = text[:open[last].name] + "   " + text[open[last].name+3:]
			}
			open = open[:last]
		}
		name = -1
		if t.Is("max", "min") {
			name = t.Pos
		}
	}
	return text
}
