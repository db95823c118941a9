package metric

import (
	"bytes"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Normalize returns a text in which ? replaces each value, and one space replaces white space and comments. Lists of
// values, and of rows of values, are shortened to one. The result has at most MaxStatementBytes bytes.
func Normalize(text string) string {
	var out []byte
	var at position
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
			token.Text = "?"
		case sqltext.Name:
			if after := scanner; token.Text[0] == '"' && at.mayBeText(token, after.Next()) {
				token.Text = "?"
			}
		}
		at.pass(token)
		if space && !bytes.HasSuffix(out, []byte(",")) {
			out = append(out, ' ')
		}
		space = false
		out = append(out, token.Text...)
		for _, repeated := range []string{"?,?", "(?),(?)"} {
			if bytes.HasSuffix(out, []byte(repeated)) {
				out = out[:len(out)-len(repeated)/2-1]
			}
		}
	}
	return strings.ToValidUTF8(string(out[:MaxStatementBytes]), "")
}

// position describes where a token is in a statement.
type position struct {
	// previous is the last token, and earlier the one before it.
	previous, earlier sqltext.Token
	// depth is the number of open parentheses, and list that within the parentheses after VALUES or IN, or 0.
	depth, list int
}

// mayBeText reports whether a name in double quotes is probably a text. SQLite takes it for one if no column has this name.
func (p *position) mayBeText(name, after sqltext.Token) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
	switch {
	case p.previous.Is("from"):
		return p.earlier.Is("distinct") // IS DISTINCT FROM compares values
	case p.previous.Is("into"):
		return !p.earlier.Is("insert", "replace", "ignore", "abort", "fail", "rollback") // VACUUM INTO takes a text
	case p.previous.Text == "." || after.Text == "." || p.previous.Is("join", "update", "table", "set", "as"):
		return false
	case strings.Trim(name.Text, letters+`"`) != "":
		return true
	case p.previous.Kind == sqltext.Operator:
		return !strings.Contains("(),", p.previous.Text) || p.list > 0 && p.depth >= p.list
	}
	return p.previous.Is("like", "glob", "regexp", "match", "is", "not", "between", "then", "else")
}

// pass moves the position behind a token.
func (p *position) pass(t sqltext.Token) {
	switch {
	case t.Text == "(":
		p.depth++
	case t.Text == ")":
		p.depth--
	case t.Is("values", "in"):
		p.list = p.depth + 1
	case t.Is("select"), t.Kind == sqltext.Word && p.depth < p.list:
		p.list = 0
	}
	p.earlier, p.previous = p.previous, t
}
