package repl

import (
	"context"
	"fmt"
	"strings"
)

const topUsage = "[--since DURATION] [--plans]"

func dotTop(ctx context.Context, s *Shell, args []string) error {
	show := dotControl("statements", "steps", "waited", "longest", "errors", "database")
	var interval []string
	for ; len(args) > 0; args = args[1:] {
		switch value, joined := strings.CutPrefix(args[0], "--since="); {
		case args[0] == "--plans":
			show = dotControl("plans", "count", "database")
		case joined && interval == nil:
			interval = []string{value}
		case args[0] == "--since" && len(args) > 1 && interval == nil:
			interval, args = args[1:2], args[1:]
		default:
			return fmt.Errorf("unexpected argument %q; usage: .top %s", args[0], topUsage)
		}
	}
	return show(ctx, s, interval)
}
