package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

func restoreCommand() command {
	return command{
		name: "restore", args: "FILE|- | --all DIR", most: 1,
		summary: "replace the whole content of a database by a SQLite file or a dump, or restore a backup of all databases",
		define: func(flags *pflag.FlagSet) action {
			t := target{leader: true, restores: true} // no other node should relay the file
			yes := flags.Bool("yes", false, "do not ask")
			var all restoreAll
			all.flags(flags)
			t.databaseFlag(flags, "replace")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				if all.enabled {
					if err := checkAll(&t, args, "restore"); err != nil {
						return err
					}
				}
				switch {
				case !all.enabled && (all.keepTokens || all.match != ""):
					return usageError("--keep-tokens and --match need --all; the restore of one file changes no user")
				case !all.enabled && all.sameOwner:
					return usageError("--same-owner needs --all")
				case len(args) == 0:
					return usageError("no file given; usage: rsqld restore FILE, or - for stdin")
				case args[0] == "-" && e.StdinTerminal:
					return usageError("cannot read a database from a terminal: give a file name, or redirect stdin")
				case !*yes && !(e.StdinTerminal && e.StderrTerminal):
					return usageError("a restore replaces the whole content of a database: confirm it with --yes")
				case all.enabled:
					return all.run(ctx, e, t, args[0], *yes)
				case isDirectory(args[0]):
					return usageError("%s is a directory: give a file, or use --all for the directory of `rsqld backup --all`", args[0])
				}
				return e.restore(ctx, t, repl.Restore{Path: args[0], Yes: *yes})
			}
		},
	}
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// restore replaces a database by a SQLite file.
func (e *Environment) restore(ctx context.Context, t target, o repl.Restore) error {
	options := repl.Options{Confirm: e.confirm, Stdin: e.Stdin}
	if o.FromCluster { // the file is a temporary one
		options.RestoreName = archivedCopy
	}
	err := e.perform(ctx, t, options, o)
	if name, _ := t.selected(); name != "" && errors.Is(err, driver.ErrNoDatabase) {
		return usageError("a restore creates no database, `rsqld database create %s` does: %w", name, err)
	}
	return err
}

// confirm asks the user at the terminal. Any answer except yes means no.
func (e *Environment) confirm(ctx context.Context, question string) (bool, error) {
	fmt.Fprint(e.Stderr, question)
	answers := make(chan string, 1)
	go func() {
		line, _ := e.readAnswer() // the end of the input means no
		answers <- line
	}()
	select {
	case line := <-answers:
		return repl.Agrees(line), nil
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
}
