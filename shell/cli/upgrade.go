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
			back := flags.Bool("back", false, "return to the previous version, so that the previous release can be started again")
			return func(ctx context.Context, e *Environment, _ []string) error {
				o := repl.Call{Name: "upgrade"}
				if *back {
					o.Args = []string{"back"}
				}
				err := e.perform(ctx, t, repl.Options{}, o)
				if err == nil && *back {
					fmt.Fprintf(e.Stderr, "next: start release %s on one node after the other. "+
						"The setting cluster.upgrade is now manual.\n", db.PreviousVersion)
				}
				return err
			}
		},
	}
}
