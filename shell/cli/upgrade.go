package cli

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

func upgradeCommand() command {
	return command{
		name: "upgrade", summary: "switch to the next execution version after all binaries were replaced, or with --back to the previous one",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			t.flags(flags)
			back := flags.Bool("back", false, "return to the previous execution version, as an old backup may need; "+
				"a downgrade to "+db.PreviousVersion+" does not")
			return func(ctx context.Context, e *Environment, _ []string) error {
				o := repl.Call{Name: "upgrade"}
				if *back {
					o.Args = []string{"back"}
				}
				err := e.perform(ctx, t, repl.Options{}, o)
				if err == nil && *back {
					fmt.Fprintf(e.Stderr, "note: the cluster keeps this execution version until you run "+
						"`rsqld set cluster.upgrade=auto`. A downgrade to %s does not need it.\n", db.PreviousVersion)
				}
				return err
			}
		},
	}
}
