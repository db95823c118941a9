package repl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

const parameterUsage = "set NAME VALUE | unset NAME | clear | list"

func parameterCommands() []Command {
	return []Command{{".parameter", parameterUsage, "set the value of a parameter, such as :id, for all statements", 1, 3, dotParameter}}
}

// dotParameter changes or lists the values of parameters. Their names may begin with :, @ or $.
func dotParameter(_ context.Context, s *Shell, args []string) error {
	name := ""
	if len(args) > 1 {
		name = strings.TrimLeft(args[1], ":@$")
	}
	switch verb := args[0]; {
	case strings.HasPrefix(name, "?"):
		return fmt.Errorf("%q has no name: use a parameter such as :id", name)
	case verb == "set" && len(args) == 3 && name != "":
		s.values[name] = parameterValue(args[2])
	case verb == "unset" && len(args) == 2:
		if _, known := s.values[name]; !known {
			return fmt.Errorf("parameter %q has no value", name)
		}
		delete(s.values, name)
	case verb == "clear" && len(args) == 1:
		clear(s.values)
	case verb == "list" && len(args) == 1:
		for _, name := range slices.Sorted(maps.Keys(s.values)) {
			fmt.Fprintf(s.Out(), "%s = %s\n", name, sqlLiteral(s.values[name]))
		}
	default:
		return errors.New("usage: .parameter " + parameterUsage)
	}
	return nil
}

// parameterValue returns the number or the SQL string that a word contains, or the word as text.
func parameterValue(word string) any {
	if t := sqltext.First(word); t.Kind == sqltext.String && t.Text == word && !t.Open {
		return strings.ReplaceAll(word[1:len(word)-1], "''", "'")
	}
	if !strings.ContainsAny(word, "0123456789") { // ParseFloat accepts names such as Nan and Infinity
		return word
	}
	if n, err := strconv.ParseInt(word, 10, 64); err == nil {
		return n
	}
	if f, err := strconv.ParseFloat(word, 64); err == nil {
		return f
	}
	return word
}

// arguments returns the values of the parameters in a statement.
func (s *Shell) arguments(statement string) (args []any) {
	if len(s.values) == 0 {
		return nil
	}
	used := make(map[string]bool)
	tokens := sqltext.NewScanner(statement)
	for t := tokens.Next(); t.Kind != sqltext.End; t = tokens.Next() {
		if t.Kind != sqltext.Parameter || t.Text[0] == '?' || used[t.Text[1:]] {
			continue
		}
		name := t.Text[1:]
		if value, known := s.values[name]; known {
			args = append(args, sql.Named(name, value))
			used[name] = true
		}
	}
	return args
}
