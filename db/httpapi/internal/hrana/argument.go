package hrana

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// prefixes are the characters with which the name of a parameter begins.
const prefixes = ":@$#?"

// arguments returns the arguments for the driver. text is the SQL of the statement.
func (s *statement) arguments(text string) ([]any, *failure) {
	if slices.ContainsFunc(s.NamedArgs, func(arg namedArg) bool { return strings.IndexAny(arg.Name, prefixes) == 0 }) {
		// For the driver, :a and @a are one name.
		return byPosition(sqltext.Parameters(text), s.NamedArgs)
	}
	args := make([]any, 0, len(s.Args)+len(s.NamedArgs))
	for _, arg := range s.Args {
		args = append(args, arg.any)
	}
	for _, arg := range s.NamedArgs {
		args = append(args, sql.Named(arg.Name, arg.Value.any))
	}
	return args, nil
}

// byPosition returns the value of each parameter: that of the argument with its full name, or else of the one with its name
// without the prefix. The prefix of an argument is ignored if no parameter has its full name.
func byPosition(parameters []string, named []namedArg) ([]any, *failure) {
	exists := make(map[string]bool, len(parameters))
	for _, name := range parameters {
		exists[name] = true
	}
	values := make(map[string]any, len(named))
	for _, arg := range named {
		if bare := strings.TrimLeft(arg.Name, prefixes); !exists[arg.Name] {
			values[bare] = arg.Value.any
		}
	}
	for _, arg := range named {
		values[arg.Name] = arg.Value.any
	}
	args := make([]any, len(parameters))
	for i, name := range parameters {
		if name == "" {
			return nil, &failure{Code: codeRange, Message: fmt.Sprintf("parameter %d has no name: use args instead of named_args", i+1)}
		}
		var given bool
		if args[i], given = values[name]; !given {
			args[i], given = values[name[1:]]
		}
		if !given {
			return nil, &failure{Code: codeRange, Message: fmt.Sprintf("the parameter %.64q has no argument: give one of that name", name)}
		}
	}
	return args, nil
}
