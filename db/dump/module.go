package dump

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// argument is an argument of a full-text module: a column, or an option of the form name=value.
type argument struct {
	text   string // without comments
	option string // in lower case and not abbreviated; empty for a column
	value  string // of the option, or the name of the column; without quotes
}

type arguments []argument

// abbreviated contains the options of FTS5 in the order in which it compares them with an abbreviation.
var abbreviated = strings.Fields("prefix tokenize content contentless_delete contentless_unindexed content_rowid columnsize locale detail")

// moduleArguments returns the arguments of a CREATE VIRTUAL TABLE statement.
func moduleArguments(sql string) (args arguments) {
	_, s := sqltext.Module(sql)
	var tokens []sqltext.Token
	for depth, t := 0, s.Next(); t.Kind != sqltext.End; t = s.Next() {
		switch t.Text {
		case "(":
			depth++
		case ")":
			depth--
		}
		switch {
		case depth == 0, depth == 1 && t.Text == ",":
			if len(tokens) > 0 {
				args, tokens = append(args, newArgument(tokens)), nil
			}
		case depth > 1 || t.Text != "(":
			tokens = append(tokens, t)
		}
	}
	return args
}

func newArgument(tokens []sqltext.Token) argument {
	var words []string
	for _, t := range tokens {
		words = append(words, t.Text)
	}
	a := argument{text: strings.Join(words, " ")}
	if len(tokens) < 2 || tokens[1].Text != "=" {
		a.value = unquoted(tokens[0])
		return a
	}
	a.option = sqltext.FoldName(tokens[0].Text)
	if i := slices.IndexFunc(abbreviated, func(name string) bool { return strings.HasPrefix(name, a.option) }); i >= 0 {
		a.option = abbreviated[i]
	}
	if len(tokens) > 2 {
		a.value = unquoted(tokens[2])
	}
	return a
}

func unquoted(t sqltext.Token) string {
	if name, ok := t.Name(); ok {
		return name
	}
	return t.Text
}

// value returns the value of an option.
func (args arguments) value(option string) (value string, given bool) {
	for _, a := range args {
		if a.option == option {
			return a.value, true
		}
	}
	return "", false
}

// texts returns the arguments with one of the options. The empty option selects the columns.
func (args arguments) texts(options ...string) (texts []string) {
	for _, a := range args {
		if slices.Contains(options, a.option) {
			texts = append(texts, a.text)
		}
	}
	return texts
}
