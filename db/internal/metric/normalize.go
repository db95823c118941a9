package metric

import (
	"bytes"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Normalize returns a text in which ? replaces each value, and one space replaces white space and comments. Lists of
// values, and of rows of values, are shortened to one. The result has at most MaxStatementBytes bytes.
//
// SQLite can take a name in double quotes for a value, so ? also replaces one wherever a value can stand.
// hasStrictQuotes reports that the text has run under strict quotes. That proves them to be names, except in the
// statements that accept such values regardless.
func Normalize(text string, hasStrictQuotes bool) string {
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
			if after := scanner; token.Text[0] == '"' && !hasStrictQuotes && !at.needsName(after.Next()) {
				token.Text = "?"
			}
		case sqltext.Word:
			hasStrictQuotes = hasStrictQuotes && !token.Is("create", "alter", "pragma", "vacuum", "attach", "detach")
		}
		at = position{token, at.previous}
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
