package repl

import (
	"context"
	"fmt"
	"strings"
)

const topUsage = "[--since DURATION] [--plans]"

func dotTop(ctx context.Context, s *Shell, args []string) error {
	var o Top
	for ; len(args) > 0; args = args[1:] {
		switch value, joined := strings.CutPrefix(args[0], "--since="); {
		case args[0] == "--plans":
			o.Plans = true
		case joined && o.Since == nil:
			o.Since = []string{value}
		case args[0] == "--since" && len(args) > 1 && o.Since == nil:
			o.Since, args = args[1:2], args[1:]
		default:
			return fmt.Errorf("unexpected argument %q; usage: .top %s", args[0], topUsage)
		}
	}
	return o.run(ctx, s)
}

// Top is the Operation of .top.
type Top struct {
	Since []string // at most one duration
	Plans bool
}

func (o Top) run(ctx context.Context, s *Shell) error {
	if o.Plans {
		return dotControl("plans", "count", "database")(ctx, s, o.Since)
	}
	return dotControl("statements", optionalOfTop...)(ctx, s, o.Since)
}

// optionalOfTop are the columns that a narrow terminal lacks. The last ones are those that the manual explains.
var optionalOfTop = []string{"steps", "errors", "database", "longest", "waited"}
