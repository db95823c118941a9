package migrate

import "github.com/rsqld/rsqld/db/sqlite"

// arguments are those of a text. A named one is the value of all parameters with its name. The other parameters use up the
// positional ones in order.
type arguments struct {
	named      map[string]sqlite.Value
	positional []sqlite.Value
}

func newArguments(list []argument) *arguments {
	args := &arguments{named: map[string]sqlite.Value{}}
	for _, a := range list {
		if a.name == "" {
			args.positional = append(args.positional, a.value)
		} else {
			args.named[a.name] = a.value
		}
	}
	return args
}

func (a *arguments) bind(stmt *sqlite.Stmt) error {
	values := make([]sqlite.Value, stmt.ParamCount())
	for i, name := range stmt.ParamNames() {
		named := false
		if name != "" && name[0] != '?' {
			values[i], named = a.named[name[1:]]
		}
		switch {
		case named:
		case len(a.positional) == 0:
			return errRefused
		default:
			values[i], a.positional = a.positional[0], a.positional[1:]
		}
	}
	return bind(stmt, values)
}
