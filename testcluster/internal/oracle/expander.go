package oracle

import (
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// expander makes random statements from templates. In a template, {a|b} is one of its alternatives, and $NAME one of those that
// the rules have for the name. $FRESH is a number that no statement has used, and $ARG a bound argument.
type expander struct {
	*rand.Rand
	rules map[string][]string
	used  int // the last number of $FRESH, or in the name of a parameter
}

// arguments are the values of $ARG. Most of them fit into a column of integers.
var arguments = []any{
	int64(1), int64(2), int64(3), int64(5), int64(8), int64(13), int64(21), int64(34), int64(55), int64(math.MaxInt32) << 22,
	nil, 3.0, 2.5, "7", "Zürich's \"€\"", "", []byte{0, 255},
}

// pick returns a random element of a list.
func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// statement expands a template. Its parameters have one of the three forms ?, ?NNN and :name.
func (e *expander) statement(template string) statement {
	parts := strings.Split(e.expand(template), "?")
	s, form := statement{sql: parts[0]}, e.IntN(3)
	for i, part := range parts[1:] {
		value := pick(e.Rand, arguments...)
		switch {
		case s.is("create"): // the schema cannot contain parameters
			s.sql += formatValue(value)
		case form == 0:
			s.sql, s.args = s.sql+"?", append(s.args, value)
		case form == 1: // numbered from the last to the first
			s.sql, s.args = s.sql+fmt.Sprint("?", len(parts)-1-i), append(s.args, value)
		default:
			name := "p" + e.fresh()
			s.sql, s.args = s.sql+":"+name, append(s.args, sql.Named(name, value))
		}
		s.sql += part
	}
	return s
}

func (e *expander) expand(template string) string {
	at := strings.IndexAny(template, "{$")
	if at < 0 {
		return template
	}
	var chosen, rest string
	if template[at] == '{' {
		var alternatives []string
		alternatives, rest = cutAlternatives(template[at+1:])
		chosen = pick(e.Rand, alternatives...)
	} else {
		rest = strings.TrimLeft(template[at+1:], "ABCDEFGHIJKLMNOPQRSTUVWXYZ")
		chosen = e.rule(template[at+1 : len(template)-len(rest)])
	}
	return template[:at] + e.expand(chosen) + e.expand(rest)
}

// rule returns a template for a name.
func (e *expander) rule(name string) string {
	switch name {
	case "FRESH":
		return e.fresh()
	case "ARG":
		return "?"
	}
	return pick(e.Rand, e.rules[name]...)
}

func (e *expander) fresh() string {
	e.used++
	return strconv.Itoa(100 + 10*e.used)
}

// allow adds alternatives to a name.
func (e *expander) allow(name string, alternatives ...string) {
	e.rules[name] = slices.Concat(e.rules[name], alternatives)
}

// cutAlternatives splits the text after an opening brace into its alternatives and the text after the closing brace.
func cutAlternatives(text string) (alternatives []string, rest string) {
	depth, start := 0, 0
	for i, c := range text {
		switch {
		case c == '{':
			depth++
		case c == '}' && depth > 0:
			depth--
		case c == '}':
			return append(alternatives, text[start:i]), text[i+1:]
		case c == '|' && depth == 0:
			alternatives, start = append(alternatives, text[start:i]), i+1
		}
	}
	panic("a template lacks a closing brace: " + text)
}
