package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/offline"
)

func migrateCommand() command {
	return command{
		name: "migrate", args: "[DIR…]", most: maxCopies,
		summary: "convert the most advanced stopped node of a cluster of the first release; the others then join it",
		define: func(flags *pflag.FlagSet) action {
			data := flags.StringArray("data", nil, "data directory `DIR` of a stopped node; may be repeated (default "+defaultData+")")
			yes := flags.Bool("yes", false, "do not ask")
			look := flags.Bool("look", false, "show the state of the directories and the most advanced one, and change nothing")
			return func(ctx context.Context, e *Environment, args []string) error {
				if *yes && *look {
					return usageError("--look changes nothing, so there is nothing to confirm with --yes: give one of them")
				}
				dirs := slices.Concat(*data, args)
				if len(dirs) == 0 {
					dirs = []string{defaultData}
				}
				for i := range dirs {
					dirs[i] = filepath.Clean(datadir.Locate(dirs[i]))
				}
				slices.Sort(dirs)
				return e.migrate(ctx, slices.Compact(dirs), *yes, *look)
			}
		},
	}
}

// migrate shows the state of the directories and converts the most advanced one.
func (e *Environment) migrate(ctx context.Context, dirs []string, yes, look bool) error {
	errLooked := errors.New("the directories were shown")
	done, err := offline.Migrate(ctx, dirs, func(copies []offline.Copy, c offline.Choice) error {
		if err := printCopies(e.Stdout, copies); err != nil {
			return err
		}
		e.adviseMigration(&c, copies)
		switch {
		case look:
			return errLooked
		case yes:
			return nil
		case !e.StdinTerminal:
			return usageError("a migration cannot be undone: keep a copy of %s, and give --yes as well "+
				"(or --look to change nothing)", c.Dir)
		}
		fmt.Fprintf(e.Stdout, "\nAfter this, node %d is the whole cluster, and the old program cannot open %s. Ensure that no node is running.\n", c.Node, c.Dir)
		return e.requireYes()
	})
	switch {
	case errors.Is(err, errLooked):
		return nil
	case err != nil:
		return err
	case done.Current:
		fmt.Fprintf(e.Stdout, "%s has the formats of this program, so nothing else is converted\n", done.Dir)
	default:
		fmt.Fprintf(e.Stdout, "\nmigrated: node %d is the only member of the cluster, in epoch %v, with all entries up to %d\n", done.Node, done.Epoch, done.Kept)
	}
	e.printNextSteps(done.Recovered, done.Dir, done.Address)
	return nil
}

// adviseMigration describes what a migration from the chosen copy keeps and loses.
func (e *Environment) adviseMigration(c *offline.Choice, copies []offline.Copy) {
	fmt.Fprintf(e.Stdout, "\nmost advanced: %s, whose log ends with entry %d of term %d\n", c.Dir, c.Last.Index, c.Last.Term)
	if v := c.Voters(copies); v.Complete {
		fmt.Fprintln(e.Stdout, "every acknowledged write is in this one, unless a directory is an older copy")
	} else {
		fmt.Fprintf(e.Stdout, "acknowledged writes may be missing if only these nodes have them: %s\n"+
			"give their directories too, or compare what `rsqld migrate --look` prints for each\n", c.Describe(v.Absent))
	}
	if lost := c.Lost(); lost != "" {
		fmt.Fprintf(e.Stdout, "must join again: %s\n", lost)
	}
	fmt.Fprint(e.Stdout, rowsAdvice(c), keyAdvice(c))
}
