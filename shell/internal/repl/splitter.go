package repl

import (
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// MaxStatement is the maximum size of a statement that a Splitter accepts, in bytes. A client frame is at most 32 MiB.
const MaxStatement = 24 << 20

// Statement is a complete SQL statement without preceding white space and comments.
type Statement struct {
	Text string // including the semicolon, if there is one
	Line int    // line of the first byte, from 1
}

// Splitter splits text that arrives in parts into statements, as [sqltext.Split] does with a whole text. It scans each
// byte once, however many parts a statement has.
type Splitter struct {
	text string // the last part
	pos  int    // text[:pos] has been scanned
	// closing ends the quote or comment that contains pos. It is empty outside of both.
	closing  string
	boundary sqltext.Boundary
	// held and text[start:pos] are the incomplete statement, which begins at line begun.
	held         []byte
	start, begun int
	line, lined  int // line number of text[lined], from 1
	limit        int // maximum size of a statement in bytes

	hasTerminators bool // \G ends a statement too
}

// NewSplitter returns a Splitter at line 1.
func NewSplitter() *Splitter { return &Splitter{line: 1, limit: MaxStatement} }

// Feed adds a part of the text, which should end at a line end or at the end of the input: a token that is divided
// between two parts counts as two tokens.
func (s *Splitter) Feed(text string) error {
	if !s.boundary.Begun() {
		s.start = s.pos
	}
	if len(s.held)+len(s.text)-s.start+len(text) > s.limit {
		return fmt.Errorf("the statement that begins at line %d is longer than %d MiB: split it, or look for a missing quote or semicolon",
			max(s.begun, 1), s.limit>>20)
	}
	s.held = append(s.held, s.text[s.start:s.pos]...)
	s.line = s.Line()
	s.text, s.pos, s.start, s.lined = s.text[s.pos:]+text, 0, 0, 0
	return nil
}

// Next removes and returns the next complete statement. ok is false if there is none.
func (s *Splitter) Next() (statement Statement, ok bool) {
	for s.pos < len(s.text) {
		if s.scan() {
			return s.cut(), true
		}
	}
	return Statement{}, false
}

// Rest is like Next, at the end of the input. The last statement may lack its semicolon.
func (s *Splitter) Rest() (statement Statement, ok bool) {
	if statement, ok = s.Next(); ok || !s.boundary.Begun() {
		return statement, ok
	}
	return s.cut(), true
}

// Pending reports whether a statement or a block comment is incomplete.
func (s *Splitter) Pending() bool { return s.boundary.Begun() || s.closing == "*/" }

// Line returns the number of the current line.
func (s *Splitter) Line() int {
	s.line += strings.Count(s.text[s.lined:s.pos], "\n")
	s.lined = s.pos
	return s.line
}

// Reset discards an incomplete statement and the text after it.
func (s *Splitter) Reset() {
	*s = Splitter{line: s.Line(), limit: s.limit, hasTerminators: s.hasTerminators}
}

// incomplete returns the beginning of the statement or the block comment that is pending.
func (s *Splitter) incomplete() string {
	switch {
	case s.boundary.Begun():
		return string(s.held) + s.text[s.start:s.pos]
	case s.Pending():
		return "/* "
	}
	return ""
}

// cut removes and returns the statement that ends at pos.
func (s *Splitter) cut() Statement {
	text := s.text[s.start:s.pos]
	if len(s.held) > 0 {
		text = string(append(s.held, text...))
	}
	s.held, s.boundary, s.closing = nil, sqltext.Boundary{}, ""
	return Statement{strings.TrimRight(text, " \t\r\n\f"), s.begun}
}

// scan reads one token, or the rest of one from earlier parts, and reports whether it ends a statement.
func (s *Splitter) scan() (ends bool) {
	rest := s.text[s.pos:]
	if s.closing != "" {
		// A doubled quote closes the token and opens another one, which does not affect the boundaries of statements.
		before, _, closed := strings.Cut(rest, s.closing)
		s.pos += len(before)
		if closed {
			s.pos += len(s.closing)
			s.closing = ""
		}
		return false
	}
	tokens, begun := sqltext.NewScanner(rest), s.boundary.Begun()
	token := tokens.Token()
	ends = s.boundary.Add(token)
	if !begun && s.boundary.Begun() {
		s.start, s.begun = s.pos, s.Line()
	}
	if s.hasTerminators && (ends || rest[0] == '\\') && terminator.MatchString(rest) {
		token.Text, ends = terminator.FindString(rest), true
	}
	s.pos += len(token.Text)
	s.closing = token.Closing()
	return ends
}
