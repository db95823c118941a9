package sqltext

import "strings"

// Boundary finds the end of a statement from its tokens. Semicolons within a trigger do not end it. The zero value is
// between two statements.
//
// It differs from https://sqlite.org/c3ref/complete.html in one point: a CREATE TRIGGER without BEGIN ends at its first
// semicolon, where SQLite reports the syntax error, and not after the next "; END;".
type Boundary struct{ state state }

// state is the part of a statement that a Boundary has seen.
//
//	between ─explain→ explain ─create→ create ─temp→ create ─trigger→ head ─begin→ body
//	body ─;→ bodySemicolon ─end→ bodyEnd ─;→ between
//
// In the states explain and create any other word leads to plain, in bodySemicolon and bodyEnd back to body.
type state uint8

const (
	between state = iota
	explain
	create
	plain // the next semicolon ends the statement
	head
	body
	bodySemicolon
	bodyEnd
)

// Begun reports whether a statement has begun and not ended.
func (b *Boundary) Begun() bool { return b.state != between }

// Add processes the next token and reports whether it ends a statement. A semicolon between two statements does not.
func (b *Boundary) Add(t Token) (ends bool) {
	switch t.Kind {
	case End, Space, Comment:
		return false
	case Semicolon:
		switch b.state {
		case between:
			return false
		case body, bodySemicolon:
			b.state = bodySemicolon
			return false
		}
		b.state = between
		return true
	}
	b.state = b.state.after(t)
	return false
}

// after returns the state after a token that is not a semicolon.
func (s state) after(t Token) state {
	switch {
	case s == plain, s == body, s == head && !t.Is("begin"),
		s == explain && t.Is("query", "plan"), s == create && t.Is("temp", "temporary"):
		return s
	case s == between && t.Is("explain"):
		return explain
	case (s == between || s == explain) && t.Is("create"):
		return create
	case s == create && t.Is("trigger"):
		return head
	case s == bodySemicolon && t.Is("end"):
		return bodyEnd
	case s >= head:
		return body
	}
	return plain
}

// Split returns the first statement of text, including everything before it and the semicolon that ends it, and the
// text from the next statement on, which is empty if there is none.
func Split(text string) (statement, rest string) {
	first := strings.IndexByte(text, ';')
	if first < 0 {
		return text, ""
	}
	if span(text, first, filler) == len(text) {
		return text[:first+1], "" // no need to scan, whatever token contains the semicolon
	}
	isSimple := span(text, 0, simple) == first // then this semicolon is a token, and ends any statement but a trigger
	var b Boundary
	for s := NewScanner(text); ; {
		t := s.Token()
		if t.Kind == End {
			return text, ""
		}
		if b.Add(t) {
			return text[:s.pos], Skip(text[s.pos:])
		}
		if isSimple && b.state == plain && s.pos <= first {
			return text[:first+1], Skip(text[first+1:])
		}
	}
}

// Skip returns text without the white space, comments and semicolons before its first statement.
func Skip(text string) string { return text[First(text).Pos:] }

// First returns the first token of the first statement of text, which is its keyword if SQLite accepts the statement.
// The kind is End if text contains no statement.
func First(text string) Token {
	s := NewScanner(text)
	for {
		if t := s.Next(); t.Kind != Semicolon {
			return t
		}
	}
}

// IsSelect reports whether text is one statement whose keyword proves that it only reads. A PRAGMA may also be a write. It
// is harmless to return false for a statement that only reads.
func IsSelect(text string) bool {
	if !ParseHead(text).Verb.Is("select", "values", "explain") {
		return false
	}
	_, rest := Split(text)
	return rest == ""
}

// Verb returns the first keyword of the first statement, or the one after its WITH clause. It mistakes a table of
// that clause for the verb if its name is REPLACE. Results of log entries depend on Verb; other code uses [ParseHead].
func Verb(text string) Token {
	s := NewScanner(Skip(text))
	keyword := s.Next()
	if keyword.Is("with") {
		return afterWith(&s)
	}
	return keyword
}

// afterWith returns the keyword of the statement that follows the common table expressions of a WITH clause.
func afterWith(s *Scanner) Token {
	for depth := 0; ; {
		switch t := s.Next(); {
		case t.Kind == End, depth == 0 && t.Is("select", "values", "insert", "replace", "update", "delete"):
			return t
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
		}
	}
}

// Module returns the module of a CREATE VIRTUAL TABLE statement in lower case, and a Scanner before the parentheses
// around its arguments. For any other statement the name is empty.
func Module(sql string) (name string, args Scanner) {
	s := NewScanner(sql)
	for t := s.Next(); t.Kind != End; t = s.Next() {
		if t.Is("using") {
			name, _ = s.Next().Name()
			break
		}
	}
	return strings.ToLower(name), s
}
