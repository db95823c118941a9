package cli

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/shell/internal/repl"
)

// localUsage is the description of --local.
const localUsage = "use the state of the node without asking a quorum; it may be outdated"

// exportOptions returns the options of the shell for the flag --local.
func exportOptions(local bool) repl.Options {
	if local {
		return repl.Options{Level: "local"}
	}
	return repl.Options{}
}

func backupCommand() command {
	return command{
		name: "backup", args: "FILE|- | --all DIR", most: 1,
		summary: "write a database to a plain SQLite file or to stdout, or all of them to a directory",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o repl.Backup
			all := flags.Bool("all", false, "write all databases to the directory DIR, with their limits, the settings and the users")
			withoutVariables(flags, "all")
			flags.BoolVar(&o.Force, "force", false, "replace FILE or the backup in DIR if it exists, when the new one is complete")
			flags.BoolVar(&o.Quick, "quick", false, "check the copy with quick_check, which does not compare indexes with their tables")
			local := flags.Bool("local", false, localUsage)
			t.databaseFlag(flags, "back up")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				if *all {
					if err := checkAll(&t, args, "backup"); err != nil {
						return err
					}
					if *local {
						return usageError("--all excludes --local, because the users need a quorum: back up each database with --database")
					}
					tuneCollector()
					return e.backUpAll(ctx, t, args[0], o.Force, o.Quick)
				}
				if len(args) == 0 {
					return usageError("no file given; usage: rsqld backup FILE, or - for stdout")
				}
				if args[0] == "-" && e.StdoutTerminal {
					return usageError("cannot write a database to a terminal: give a file name, or redirect stdout")
				}
				tuneCollector() // each piece of the file is garbage at once
				o.Path = args[0]
				return e.perform(ctx, t, exportOptions(*local), o)
			}
		},
	}
}

// checkAll checks the arguments of backup or restore with --all.
func checkAll(t *target, args []string, command string) error {
	if len(args) == 0 || args[0] == "-" || args[0] == "" {
		return usageError("no directory given; usage: rsqld %s --all DIR", command)
	}
	t.dropInherited()
	if selected, err := t.selected(); err != nil || selected != "" {
		return usageError("--all excludes a selected database, also one in RSQLD_DATABASE or the address")
	}
	return nil
}
