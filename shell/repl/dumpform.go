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
	s := sqltext.NewScanner(text)
	switch first := s.Next(); {
	case first.Is("create"):
		return parseCreate(s, text)
	case first.Is("drop"):
		return parseDrop(s)
	case first.Is("insert"):
		return parseInsert(s)
	case first.Is("delete"):
		return parseDelete(s)
	case first.Is("pragma"):
		return parsePragma(s)
	case first.Is("analyze"):
		if after := s; isSchemaTable(after.Next()) {
			s = after
		}
		return formIf(s.Rest() == "", dumpForm{verb: dumpedOther})
	default:
		return formIf(!first.Is(statementKeywords...), dumpForm{verb: dumpedOther})
	}
}

func isSchemaTable(t sqltext.Token) bool {
	name, _ := t.Name()
	return isSchemaName(name)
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

// takeName reads a name. ok is false if there is none, or if it is that of a schema.
func takeName(s *sqltext.Scanner) (name string, ok bool) {
	name, ok = s.Next().Name()
	after := *s
	return name, ok && after.Next().Text != "."
}

// takeObject reads the kind and the name of the object that a CREATE or DROP concerns.
func takeObject(s *sqltext.Scanner, verb dumpVerb) (form dumpForm, ok bool) {
	kind := s.Next()
	form = dumpForm{verb: verb, kind: sqltext.FoldName(kind.Text)}
	if s.Take("if") {
		s.Take("not")
		form.conditional = s.Take("exists")
	}
	form.name, ok = takeName(s)
	return form, ok && kind.Is("table", "index", "view", "trigger")
}

func parseCreate(s sqltext.Scanner, text string) dumpForm {
	virtual := s.Take("virtual")
	s.Take("unique")
	form, ok := takeObject(&s, dumpedCreate)
	switch {
	case !ok:
	case virtual:
		form.other = contentTable(text)
	case form.kind == "table":
		ok = !s.Take("as")
	case form.kind == "index", form.kind == "trigger":
		for t := s.Next(); t.Kind != sqltext.End && !t.Is("on"); {
			t = s.Next()
		}
		if form.other, ok = s.Next().Name(); s.Next().Text == "." {
			form.other, ok = s.Next().Name()
		}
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

func parseDrop(s sqltext.Scanner) dumpForm {
	form, ok := takeObject(&s, dumpedDrop)
	return formIf(ok && form.conditional, form)
}

func parseInsert(s sqltext.Scanner) dumpForm {
	if s.Take("or") && !s.Take("ignore", "replace") || !s.Take("into") {
		return dumpForm{}
	}
	name, ok := takeName(&s)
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

func parseDelete(s sqltext.Scanner) dumpForm {
	if !s.Take("from") {
		return dumpForm{}
	}
	name, ok := takeName(&s)
	form := dumpForm{verb: dumpedRows, kind: "table", name: name}
	if s.Take("where") {
		ok = ok && s.Take("name") && s.Next().Text == "="
		table := s.Next()
		form.other, _ = table.Name()
		ok = ok && table.Kind == sqltext.String
	}
	return formIf(ok && sqltext.FoldName(name) == "sqlite_sequence" && s.Rest() == "", form)
}

func parsePragma(s sqltext.Scanner) dumpForm {
	if s.Take("writable_schema") {
		return formIf(s.Rest() != "", dumpForm{verb: dumpedOther})
	}
	if !s.Take("user_version", "application_id") || s.Next().Text != "=" {
		return dumpForm{}
	}
	number := s.Next().Text
	if number == "-" {
		number += s.Next().Text
	}
	// A load sets only values other than zero.
	value, err := strconv.ParseInt(number, 10, 32)
	return formIf(err == nil && value != 0, dumpForm{verb: dumpedOther})
}

// isInternal reports whether a name is reserved for the tables of SQLite.
func isInternal(name string) bool { return strings.HasPrefix(sqltext.FoldName(name), "sqlite_") }
