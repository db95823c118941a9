package sqltext

import (
	"strconv"
	"strings"
)

// Head is the beginning of a statement, which says what it does and to what. A part that the statement lacks is zero.
// Names have no quotes, and keep their case.
//
//	[WITH …] INSERT | REPLACE | UPDATE | DELETE [OR Modifier] [INTO | FROM] [Schema.]Name
//	CREATE [Modifier] Object [IF NOT EXISTS] [Schema.]Name [… ON Table]
//	DROP Object [IF EXISTS] [Schema.]Name
//	ALTER Object [Schema.]Name [RENAME TO NewName]
//	ANALYZE | REINDEX [[Schema.]Name]
//	PRAGMA [Schema.]Name [= Value | (Value)]
//
// Other statements have only a Verb. That includes EXPLAIN, which does not execute what follows it.
type Head struct {
	// Verb is the first keyword, or the one after the WITH clause. Object is TABLE, INDEX, VIEW or TRIGGER.
	Verb, Modifier, Object Token
	// Table is the table or view to which a new index or trigger belongs.
	Schema, Name, Table, NewName, Value string
	// A name and a value can be empty, so these fields report whether the statement has them.
	HasName, HasNewName, HasValue bool
	// IsConditional is set for IF EXISTS and IF NOT EXISTS.
	IsConditional bool
	// Tail reads the tokens after the head.
	Tail Scanner
}

// ParseHead returns the head of the first statement of a text. It reads no further, and does not check the syntax.
func ParseHead(text string) Head {
	h := Head{Verb: First(text)}
	h.Tail = Scanner{text, h.Verb.Pos + len(h.Verb.Text)}
	s := &h.Tail
	if h.Verb.Is("with") {
		h.Verb = s.skipWith()
	}
	switch {
	case h.ChangesRows():
		if s.Take("or") {
			h.Modifier = s.Next()
		}
		s.Take("into", "from")
		h.Schema, h.Name, h.HasName = s.takeQualified()
	case h.ChangesSchema():
		h.parseObject()
	case h.Verb.Is("analyze", "reindex"):
		h.Schema, h.Name, h.HasName = s.takeQualified()
	case h.Verb.Is("pragma"):
		h.Schema, h.Name, h.HasName = s.takeQualified()
		h.Value, h.HasValue = s.takeValue()
	}
	return h
}

// Inserts reports whether the statement is an INSERT or REPLACE.
func (h Head) Inserts() bool { return h.Verb.Is("insert", "replace") }

// ChangesRows reports whether the statement is an INSERT, REPLACE, UPDATE or DELETE.
func (h Head) ChangesRows() bool { return h.Inserts() || h.Verb.Is("update", "delete") }

// ChangesSchema reports whether the statement is a CREATE, ALTER or DROP.
func (h Head) ChangesSchema() bool { return h.Verb.Is("create", "alter", "drop") }

// Pragma returns the name of a PRAGMA in lower case, or "" for another statement.
func (h Head) Pragma() string {
	if !h.Verb.Is("pragma") {
		return ""
	}
	return FoldName(h.Name)
}

// TurnsOn reports whether a boolean pragma takes the value for true. Of a number, SQLite reads the integer at its
// beginning, or 0 if that exceeds 32 bits.
func (h Head) TurnsOn() bool {
	value := FoldName(h.Value)
	number, err := strconv.ParseInt(value[:span(value, 0, digit)], 10, 32)
	if strings.HasPrefix(value, "0x") {
		number, err = strconv.ParseInt(value[2:span(value, 2, hexDigit)], 16, 32)
	}
	return err == nil && number != 0 || value == "on" || value == "true" || value == "yes"
}

// parseObject continues after CREATE, ALTER or DROP.
func (h *Head) parseObject() {
	s := &h.Tail
	h.Object = s.Next()
	if h.Object.Is("temp", "temporary", "unique", "virtual") {
		h.Modifier, h.Object = h.Object, s.Next()
	}
	if !h.Verb.Is("alter") && s.Take("if") { // after ALTER TABLE it is a name
		s.Take("not")
		h.IsConditional = s.Take("exists")
	}
	h.Schema, h.Name, h.HasName = s.takeQualified()
	switch after := *s; {
	case h.Verb.Is("create") && h.Object.Is("index", "trigger"):
		for t := s.Next(); t.Kind != End && !t.Is("on"); {
			t = s.Next()
		}
		_, h.Table, _ = s.takeQualified()
	case h.Verb.Is("alter") && after.Take("rename") && after.Take("to"): // a column named TO needs quotes
		*s = after
		h.NewName, h.HasNewName = s.Next().Name()
	}
}

// skipWith returns the token after the tables of a WITH clause. Keywords cannot find it, because a table may be named
// REPLACE. But within the clause, only AS or a comma follows the outermost parentheses.
func (s *Scanner) skipWith() Token {
	for depth := 0; ; {
		switch t := s.Next(); {
		case t.Kind == End, t.Kind == Semicolon:
			return t
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
			if depth == 0 && !s.Take("as") && !s.takeOperator(",") {
				return s.Next()
			}
		}
	}
}

// takeQualified reads a name, which may follow the name of a schema.
func (s *Scanner) takeQualified() (schema, name string, ok bool) {
	name, ok = s.Next().Name()
	if ok && s.takeOperator(".") {
		schema = name
		name, ok = s.Next().Name()
	}
	return schema, name, ok
}

// takeValue reads what follows the name of a pragma.
func (s *Scanner) takeValue() (value string, ok bool) {
	isEnclosed := s.takeOperator("(")
	if !isEnclosed && !s.takeOperator("=") && !s.takeOperator("==") {
		return "", false
	}
	t := s.Next()
	value, isName := t.Name()
	if t.Text == "+" || t.Text == "-" {
		value = strings.TrimPrefix(t.Text, "+") + s.Next().Text
	} else if !isName {
		value = t.Text
	}
	return value, !isEnclosed || s.takeOperator(")")
}
