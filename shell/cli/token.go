package cli

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"
)

// tokenOptions contains the flags of token.
type tokenOptions struct {
	learner, rotate bool
	ttl             string
}

func tokenCommand() command {
	return command{
		name: "token", args: "[list | revoke ID]", most: 2, actions: []string{"list", "revoke"},
		summary: "print a token that admits one node, list the join tokens, or revoke one",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o tokenOptions
			flags.BoolVar(&o.learner, "learner", false, "the token admits learners only")
			flags.StringVar(&o.ttl, "ttl", "", "lifetime of the token, `DURATION` such as 90m or 7d (default 1h)")
			flags.BoolVar(&o.rotate, "rotate", false, "print a token for any number of nodes, which expires 24h after the third voter has joined, and revoke all other join tokens")
			onlyWith(flags, "", "learner", "ttl", "rotate")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				line, err := o.line(args)
				if err != nil {
					return err
				}
				if o.learner && !onCommandLine(flags, "learner") {
					fmt.Fprintln(e.Stderr, "note: RSQLD_LEARNER is set, so the token admits only learners; "+
						"--learner=false admits a voter")
				}
				return e.runDot(ctx, t, line...)
			}
		},
	}
}

// line returns the dot command for the arguments and flags.
func (o tokenOptions) line(args []string) ([]string, error) {
	var options []string
	if o.learner {
		options = append(options, "--learner")
	}
	if o.rotate {
		options = append(options, "--rotate")
	}
	if o.ttl != "" {
		if _, err := parseTTL("ttl", o.ttl); err != nil {
			return nil, err
		}
		options = append(options, "--ttl="+o.ttl)
	}
	switch {
	case len(args) == 0:
	case args[0] != "list" && args[0] != "revoke": // the argument may be a secret, so the error does not repeat it
		return nil, usageError("unknown action; usage: rsqld token [list | revoke ID]")
	case args[0] == "revoke" && len(args) < 2:
		return nil, usageError("no token given; usage: rsqld token revoke ID; rsqld token list shows the ids")
	case args[0] == "list" && len(args) > 1:
		return nil, usageError("token list takes no argument")
	}
	return append(append([]string{".token"}, args...), options...), nil
}
