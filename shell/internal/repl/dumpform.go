package repl

import (
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// dumpVerb is the kind of a statement in a dump.
type dumpVerb uint8

const (
	// notDumped is a statement that no dump contains. It may read or change anything.
	notDumped dumpVerb = iota
	// dumpedOther names no object: a PRAGMA, ANALYZE, or a text that is no statement, such as the end of a truncated file.
	dumpedOther
	dumpedCreate
	dumpedDrop // DROP … IF EXISTS
	dumpedRows // INSERT of constants, or DELETE from sqlite_sequence
)

// dumpForm describes a statement as far as it matters for the recognition of a dump. These are the forms that sqlite3,
// rsqld and the exports of graphical tools write:
//
//	CREATE [UNIQUE | VIRTUAL] TABLE | INDEX | VIEW | TRIGGER [IF NOT EXISTS] name …, but not CREATE TABLE … AS
//	DROP TABLE | INDEX | VIEW | TRIGGER IF EXISTS name
//	INSERT [OR IGNORE | OR REPLACE] INTO name [(columns)] VALUES (constants), …
//	DELETE FROM sqlite_sequence [WHERE name = 'table']
//	PRAGMA writable_schema = …; PRAGMA user_version | application_id = a number other than 0
//	ANALYZE [sqlite_schema]
type dumpForm struct {
	verb dumpVerb
	// kind is "table", "index", "view" or "trigger", and name the name of the object.
	kind, name string
	// conditional is set for IF EXISTS and IF NOT EXISTS.
	conditional bool
	// other is a further table that the statement depends on, or empty.
	other string
}

// statementKeywords are the words with which a statement of SQLite begins.
var statementKeywords = strings.Fields(`alter analyze attach begin commit create delete detach drop end explain insert pragma
	reindex release replace rollback savepoint select update vacuum values with`)

// parseDumpForm returns the form of a statement. It does not check the syntax.
func parseDumpForm(text string) dumpForm {
	switch h := sqltext.ParseHead(text); {
	case h.Schema != "", sqltext.First(text).Is("with"):
		return dumpForm{}
	case h.Verb.Is("analyze"):
		return formIf((!h.HasName || isSchemaName(h.Name)) && h.Tail.Rest() == "", dumpForm{verb: dumpedOther})
	case !h.HasName:
		return formIf(!h.Verb.Is(statementKeywords...), dumpForm{verb: dumpedOther})
	case h.Verb.Is("create", "drop"):
		return parseObject(h, text)
	case h.Verb.Is("insert"):
		return parseInsert(h)
	case h.Verb.Is("delete"):
		return parseDelete(h)
	default:
		return formIf(isDumpedPragma(h), dumpForm{verb: dumpedOther})
	}
}

func isSchemaName(name string) bool {
	return sameName(name, "sqlite_schema") || sameName(name, "sqlite_master")
}

func formIf(matches bool, form dumpForm) dumpForm {
	if !matches {
		return dumpForm{}
	}
	return form
}

func parseObject(h sqltext.Head, text string) dumpForm {
	form := dumpForm{dumpedCreate, sqltext.FoldName(h.Object.Text), h.Name, h.IsConditional, h.Table}
	ok := h.Object.Is("table", "index", "view", "trigger") && !h.Modifier.Is("temp", "temporary")
	switch {
	case h.Verb.Is("drop"):
		form.verb, ok = dumpedDrop, ok && h.IsConditional
	case h.Modifier.Is("virtual"):
		form.other = contentTable(text)
	case h.Object.Is("table"):
		ok = ok && !h.Tail.Take("as")
	}
	return formIf(ok, form)
}

// contentTable returns the table that contains the texts of a virtual table, or an empty string.
func contentTable(create string) (table string) {
	_, args := sqltext.Module(create)
	for t := args.Next(); t.Kind != sqltext.End; t = args.Next() {
		if value := args; t.Is("content") && value.Next().Text == "=" {
			table, _ = value.Next().Name()
			return table
		}
	}
	return ""
}

func parseInsert(h sqltext.Head) dumpForm {
	s, name, ok := h.Tail, h.Name, h.Modifier.Text == "" || h.Modifier.Is("ignore", "replace")
	t := s.Next()
	if t.Text == "(" {
		for t.Kind != sqltext.End && t.Text != ")" {
			t = s.Next()
		}
		t = s.Next()
	}
	form := dumpForm{verb: dumpedRows, kind: "table", name: name}
	if first := s; isInternal(name) && first.Next().Text == "(" { // counters and statistics begin with the name of their table
		form.other, _ = first.Next().Name()
	}
	if isSchemaName(name) {
		form.other = ""
	}
	return formIf(ok && t.Is("values") && onlyConstants(s), form)
}

// onlyConstants reports whether the rest of a statement consists of literals, and of the functions with which dumps
// write special characters.
func onlyConstants(s sqltext.Scanner) bool {
	for {
		switch t := s.Next(); t.Kind {
		case sqltext.End:
			return true
		case sqltext.Parameter, sqltext.Name:
			return false
		case sqltext.Word:
			if !t.Is("null", "true", "false", "replace", "char", "unistr", "cast", "as", "text") {
				return false
			}
		}
	}
}

func parseDelete(h sqltext.Head) dumpForm {
	s, name, ok := h.Tail, h.Name, true
	form := dumpForm{verb: dumpedRows, kind: "table", name: name}
	if s.Take("where") {
		ok = s.Take("name") && s.Next().Text == "="
		table := s.Next()
		form.other, _ = table.Name()
		ok = ok && table.Kind == sqltext.String
	}
	return formIf(ok && sqltext.FoldName(name) == "sqlite_sequence" && s.Rest() == "", form)
}

func isDumpedPragma(h sqltext.Head) bool {
	if name := h.Pragma(); name != "user_version" && name != "application_id" {
		return name == "writable_schema" && h.HasValue
	}
	value, err := strconv.ParseInt(h.Value, 10, 32)
	return err == nil && value != 0 // a load sets only values other than zero
}

// isInternal reports whether a name is reserved for the tables of SQLite.
func isInternal(name string) bool { return strings.HasPrefix(sqltext.FoldName(name), "sqlite_") }
