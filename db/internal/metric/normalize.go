package metric

import (
	"bytes"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// HiddenName stands for a word in double quotes that may be a name or a value.
const HiddenName = `"?"`

// Normalize returns a text in which ? replaces each value, and one space replaces white space and comments. The values
// after IN and VALUES, and the rows of VALUES, are shortened to one. The result has at most MaxStatementBytes bytes.
//
// SQLite can take a name in double quotes for a value, so HiddenName replaces one wherever a value can stand.
// hasStrictQuotes reports that the text has run under strict quotes. That proves them to be names, except in the
// statements that accept such values regardless.
func Normalize(text string, hasStrictQuotes bool) string {
	var out []byte
	at := position{clauses: make([]clause, 1)}
	scanner, space := sqltext.NewScanner(text), false
	for len(out) < MaxStatementBytes {
		token := scanner.Token()
		switch token.Kind {
		case sqltext.End:
			return strings.TrimSuffix(string(out), ";")
		case sqltext.Space, sqltext.Comment:
			space = len(out) > 0
			continue
		case sqltext.String, sqltext.Blob, sqltext.Number, sqltext.Parameter, sqltext.Illegal:
			if !at.numbersColumn(token, scanner) {
				token.Text = "?"
			}
		case sqltext.Name:
			if after := scanner; token.Text[0] == '"' && !hasStrictQuotes && !at.needsName(after.Next()) {
				token.Text = HiddenName
			}
		case sqltext.Word:
			hasStrictQuotes = hasStrictQuotes && !token.Is("create", "alter", "pragma", "vacuum", "attach", "detach")
		}
		at.pass(token)
		if space && !bytes.HasSuffix(out, []byte(",")) {
			out = append(out, ' ')
		}
		space = false
		out = append(out, token.Text...)
		for _, repeated := range []string{"?,?", "(?),(?)", `"?","?"`, `("?"),("?")`} {
			if at.clause() == valueList && bytes.HasSuffix(out, []byte(repeated)) {
				out = out[:len(out)-len(repeated)/2-1]
			}
		}
	}
	return strings.ToValidUTF8(string(out[:MaxStatementBytes]), "")
}

// clause is the kind of list in which a token is.
type clause uint8

const (
	otherClause clause = iota
	// valueList follows IN or VALUES. Its length varies between the executions of a statement.
	valueList
	// termList follows ORDER BY or GROUP BY.
	termList
)

// position describes where a token is in a statement.
type position struct {
	// previous is the last token, and earlier the one before it.
	previous, earlier sqltext.Token
	// clauses has an element for the statement, and one for each open parenthesis.
	clauses []clause
}

func (p position) clause() clause { return p.clauses[len(p.clauses)-1] }

// pass moves the position behind a token.
func (p *position) pass(t sqltext.Token) {
	last := len(p.clauses) - 1
	switch {
	case t.Text == "(" && (p.previous.Is("in") || p.clause() == valueList):
		p.clauses = append(p.clauses, valueList)
	case t.Text == "(":
		p.clauses = append(p.clauses, otherClause)
	case t.Text == ")" && last > 0:
		p.clauses = p.clauses[:last]
	case t.Is("values"):
		p.clauses[last] = valueList
	case t.Is("by"):
		p.clauses[last] = termList
	case t.Kind == sqltext.Semicolon, t.Is("select", "limit", "on", "returning"):
		p.clauses[last] = otherClause
	}
	p.earlier = p.previous
	p.previous = t
}

// numbersColumn reports whether a token is no value, but names a result column, as in ORDER BY 2.
func (p position) numbersColumn(t sqltext.Token, after sqltext.Scanner) bool {
	const maxDigits = 2
	if t.Kind != sqltext.Number || len(t.Text) > maxDigits || p.clause() != termList {
		return false
	}
	next := after.Next()
	endsTerm := next.Kind != sqltext.Operator || next.Text == "," || next.Text == ")"
	return endsTerm && (p.previous.Is("by") || p.previous.Text == ",")
}

// needsName reports whether the grammar permits no value between this position and a token.
func (p position) needsName(after sqltext.Token) bool {
	switch {
	case p.previous.Is("from"):
		return !p.earlier.Is("distinct") // IS DISTINCT FROM compares values
	case p.previous.Is("into"):
		return p.earlier.Is("insert", "replace", "ignore", "abort", "fail", "rollback") // VACUUM INTO takes a text
	}
	return p.previous.Text == "." || after.Text == "." || p.previous.Is("join", "update", "table", "set", "as")
}
