package cli

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// databaseActions are the values of the first argument.
var databaseActions = []string{"list", "create", "drop", "limit"}

func databaseCommand() command {
	return command{
		name: "database", args: "list | create NAME | drop NAME | limit NAME SIZE|off", most: 3, actions: databaseActions,
		summary: "list, create, copy or drop databases, or limit the size of one",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			var o repl.Database
			var maxSize string
			flags.Var((*nonEmpty)(&maxSize), "max-size", "with create: maximum `SIZE` of the database, like 1GiB (default: the setting databases.max_bytes)")
			flags.Var(single{(*nonEmpty)(&o.From)}, "from", "with create: copy the content, the maximum size and the settings of the database `NAME`")
			withoutVariables(flags, "from")
			onlyWith(flags, "create", "max-size", "from")
			flags.BoolVar(&o.Yes, "yes", false, "with drop: do not ask")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				if err := parseDatabase(&o, args, maxSize); err != nil {
					return err
				}
				if args[0] == "drop" && !o.Yes && !(e.StdinTerminal && e.StderrTerminal) {
					return usageError("a drop deletes the database %s and its users: confirm it with --yes", args[1])
				}
				return e.perform(ctx, t.ofCluster(), repl.Options{Confirm: e.confirm}, o)
			}
		},
	}
}

// parseDatabase checks the arguments and flags, and completes the operation.
func parseDatabase(o *repl.Database, args []string, maxSize string) (err error) {
	if err := checkAction(args, "rsqld database ACTION [NAME]", databaseActions); err != nil {
		return err
	}
	switch o.Action = args[0]; {
	case o.Action == "list" && len(args) > 1:
		return usageError("database list takes no argument")
	case o.Action == "list":
		return nil
	case o.Action == "limit" && len(args) < 3:
		return usageError("a database and a size are required; usage: rsqld database limit NAME SIZE|off")
	case o.Action == "limit":
		o.MaxBytes, err = control.ParseSizeLimit(args[2])
	case len(args) < 2:
		return usageError("no database given; usage: rsqld database %s NAME", o.Action)
	case len(args) > 2:
		return usageError("unexpected argument %q; usage: rsqld database %s NAME", args[2], o.Action)
	case maxSize != "":
		o.MaxBytes, err = control.ParseSizeLimit(maxSize)
	}
	if err == nil && o.From != "" {
		err = repl.CheckDatabaseName(o.From)
	}
	o.Name = args[1]
	if err := cmp.Or(err, repl.CheckDatabaseName(o.Name)); err != nil {
		return asUsage(err)
	}
	return nil
}
