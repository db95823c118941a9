package cli

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/shell/repl"
)

// databaseActions are the values of the first argument.
var databaseActions = []string{"list", "create", "drop", "limit"}

// databaseOptions contains the flags of database.
type databaseOptions struct {
	maxSize, from string
	yes           bool
}

func databaseCommand() command {
	return command{
		name: "database", args: "list | create NAME | drop NAME | limit NAME SIZE|off", most: 3, actions: databaseActions,
		summary: "list, create, copy or drop databases, or limit the size of one",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o databaseOptions
			flags.Var((*nonEmpty)(&o.maxSize), "max-size", "with create: maximum `SIZE` of the database, like 1GiB (default: the setting databases.max_bytes)")
			flags.Var(single{(*nonEmpty)(&o.from)}, "from", "with create: copy the content, the maximum size and the settings of the database `NAME`")
			withoutVariables(flags, "from")
			onlyWith(flags, "create", "max-size", "from")
			flags.BoolVar(&o.yes, "yes", false, "with drop: do not ask")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				line, err := o.line(args)
				if err != nil {
					return err
				}
				if args[0] == "drop" && !o.yes && !(e.StdinTerminal && e.StderrTerminal) {
					return usageError("a drop deletes the database %s and its users: confirm it with --yes", args[1])
				}
				return e.runLine(ctx, t.ofCluster(), repl.Options{Confirm: e.confirm}, line)
			}
		},
	}
}

// line checks the arguments and flags, and returns the dot command for them.
func (o databaseOptions) line(args []string) ([]string, error) {
	if err := checkAction(args, "rsqld database ACTION [NAME]", databaseActions); err != nil {
		return nil, err
	}
	line := append([]string{".database"}, args...)
	var err error
	switch action := args[0]; {
	case action == "list" && len(args) > 1:
		return nil, usageError("database list takes no argument")
	case action == "list":
		return line, nil
	case action == "limit" && len(args) < 3:
		return nil, usageError("a database and a size are required; usage: rsqld database limit NAME SIZE|off")
	case action == "limit":
		_, err = engine.ParseSizeLimit(args[2])
	case len(args) < 2:
		return nil, usageError("no database given; usage: rsqld database %s NAME", action)
	case len(args) > 2:
		return nil, usageError("unexpected argument %q; usage: rsqld database %s NAME", args[2], action)
	case action == "drop" && o.yes:
		line = append(line, "--yes")
	case o.maxSize != "":
		_, err = engine.ParseSizeLimit(o.maxSize)
		line = append(line, "--max-size", o.maxSize)
	}
	if err == nil && o.from != "" {
		line, err = append(line, "--from", o.from), repl.CheckDatabaseName(o.from)
	}
	if err == nil {
		err = repl.CheckDatabaseName(args[1])
	}
	if err != nil {
		return nil, asUsage(err)
	}
	return line, nil
}
