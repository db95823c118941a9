package cli

import (
	"context"

	"github.com/spf13/pflag"
)

// localUsage is the description of --local.
const localUsage = "use the state of the node without asking a quorum; it may be outdated"

func backupCommand() command {
	return command{
		name: "backup", args: "FILE|-", most: 1, summary: "write a database to a plain SQLite file, or to stdout",
		define: func(flags *pflag.FlagSet) action {
			var t target
			force := flags.Bool("force", false, "replace FILE if it exists, when the new file is complete")
			quick := flags.Bool("quick", false, "check the copy with quick_check, which does not compare indexes with their tables")
			local := flags.Bool("local", false, localUsage)
			t.databaseFlag(flags, "back up")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				if len(args) == 0 {
					return usageError("no file given; usage: rsqld backup FILE, or - for stdout")
				}
				if args[0] == "-" && e.StdoutTerminal {
					return usageError("cannot write a database to a terminal: give a file name, or redirect stdout")
				}
				tuneCollector() // each piece of the file is garbage at once
				line := []string{".backup"}
				if *force {
					line = append(line, "--force")
				}
				if *quick {
					line = append(line, "--quick")
				}
				return e.runExport(ctx, t, *local, append(line, args[0])...)
			}
		},
	}
}
