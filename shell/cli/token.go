package cli

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/shell/internal/repl"
)

func tokenCommand() command {
	return command{
		name: "token", args: "[list | revoke ID]", most: 2, actions: []string{"list", "revoke"},
		summary: "print a token that admits one node, list the join tokens, or revoke one",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			learner := flags.Bool("learner", false, "the token admits learners only")
			ttl := flags.String("ttl", "", "let the token expire after `DURATION`, such as 90m or 7d (default 1h)")
			rotate := flags.Bool("rotate", false, "print a token for any number of nodes, which expires 24h after the third voter has joined, and revoke all other join tokens")
			onlyWith(flags, "", "learner", "ttl", "rotate")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				operation, err := tokenOperation(args, *learner, *rotate, *ttl)
				if err != nil {
					return err
				}
				if *learner && !onCommandLine(flags, "learner") {
					fmt.Fprintln(e.Stderr, "note: RSQLD_LEARNER is set, so the token admits only learners; "+
						"--learner=false admits a voter")
				}
				return e.perform(ctx, t, repl.Options{}, operation)
			}
		},
	}
}

// tokenOperation checks the arguments and flags.
func tokenOperation(args []string, learner, rotate bool, ttl string) (repl.Operation, error) {
	var options repl.Token
	if learner {
		options = append(options, "learner")
	}
	if rotate {
		options = append(options, "rotate")
	}
	if ttl != "" {
		if _, err := parseTTL("ttl", ttl); err != nil {
			return nil, err
		}
		options = append(options, "ttl="+ttl)
	}
	switch {
	case len(args) == 0:
		return options, nil
	case args[0] != "list" && args[0] != "revoke": // the argument may be a secret, so the error does not repeat it
		return nil, usageError("unknown action; usage: rsqld token [list | revoke ID]")
	case args[0] == "revoke" && len(args) < 2:
		return nil, usageError("no token given; usage: rsqld token revoke ID; rsqld token list shows the ids")
	case args[0] == "list" && len(args) > 1:
		return nil, usageError("token list takes no argument")
	}
	return repl.Call{Name: "token", Args: args}, nil
}
