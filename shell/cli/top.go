package cli

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/shell/internal/repl"
)

func topCommand() command {
	return command{
		name: "top", summary: "list the statements that took the most time, with their scanned rows or their query plans",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			var o repl.Top
			var since string
			flags.Var((*nonEmpty)(&since), "since",
				"count only the last `DURATION`, such as 5m (default: since the nodes started)")
			flags.BoolVar(&o.Plans, "plans", false, "show the query plans of the first ten, and foreign keys without an index")
			withoutVariables(flags, "since", "plans")
			t.databaseFlag(flags, "list the statements of")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, _ []string) error {
				if since != "" {
					if _, err := parseTTL("since", since); err != nil {
						return err
					}
					o.Since = []string{since}
				}
				return e.perform(ctx, t, repl.Options{}, o)
			}
		},
	}
}
