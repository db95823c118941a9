package numbered

import (
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// many is the number of arguments from which Plain saves more time than it takes.
const many = 1000

// Of returns the number of a parameter such as $2, or zero. A cast of PostgreSQL, as in $2::text, is part of the name
// for SQLite.
func Of(parameter string) int {
	digits, dollar := strings.CutPrefix(parameter, "$")
	digits, _, _ = strings.Cut(digits, "::")
	number, err := strconv.Atoi(digits)
	if !dollar || err != nil {
		return 0
	}
	return number
}

// Plain replaces each $N in a write with many arguments by a question mark, and by spaces that keep the offsets of
// errors. The arguments must be positional, in the order in which their parameters appear.
//
// The result must mean the same. So a text remains unchanged if it has several statements or other kinds of parameter,
// if a parameter is repeated, or if one follows SELECT or RETURNING, where it could be the name of a column. After a
// missing comma, it remains so that the syntax error names the parameter.
func Plain(text string, arguments int) string {
	if arguments < many || !strings.Contains(text, "$") || !sqltext.ParseHead(text).ChangesRows() {
		return text
	}
	if _, rest := sqltext.Split(text); rest != "" {
		return text
	}
	plain := []byte(text)
	seen := make(map[string]bool, arguments)
	namesColumns := false
	var previous sqltext.Token
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; previous, t = t, s.Next() {
		namesColumns = namesColumns || t.Is("returning", "select")
		if t.Kind != sqltext.Parameter {
			continue
		}
		if namesColumns || seen[t.Text] || Of(t.Text) <= 0 || !mayPrecedeValue(previous) {
			return text
		}
		seen[t.Text] = true
		copy(plain[t.Pos:], "?"+strings.Repeat(" ", len(t.Text)-1))
	}
	return string(plain)
}

// mayPrecedeValue reports whether a token may be a keyword or an operator that a value can follow.
func mayPrecedeValue(t sqltext.Token) bool {
	return t.Kind == sqltext.Word || (t.Kind == sqltext.Operator && t.Text != ")")
}
