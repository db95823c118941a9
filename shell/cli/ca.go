package cli

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/shell/internal/repl"
)

func caCommand() command {
	return command{
		name: "ca", args: "rotate", most: 1, actions: []string{"rotate"},
		summary: "replace the key that signs all certificates, in two steps; --finish is the second one",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			var o repl.Rotation
			t.flags(flags)
			flags.BoolVar(&o.Finish, "finish", false, "stop accepting the old key: certificates and tokens issued before the first step become invalid")
			flags.BoolVar(&o.Force, "force", false, "with --finish: continue even if users have no credential that remains valid")
			return func(ctx context.Context, e *Environment, args []string) error {
				if len(args) == 0 || args[0] != "rotate" {
					return usageError("no action given; usage: rsqld ca rotate [--finish [--force]]")
				}
				return e.perform(ctx, t, repl.Options{}, o)
			}
		},
	}
}
