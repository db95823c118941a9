package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// maxAcknowledged is the number of incidents that one command acknowledges at most, which is the length of the list.
const maxAcknowledged = 500

func incidentsCommand() command {
	return command{
		name: "incidents", args: "[acknowledge ID…]", most: 1 + maxAcknowledged,
		summary: "list past events such as a replaced disk or a gap in the archive, or end their warnings",
		define: func(flags *pflag.FlagSet) action {
			t := anyMember()
			asJSON := flags.Bool("json", false, "print a JSON array")
			t.flags(flags)
			return func(ctx context.Context, e *Environment, args []string) error {
				if len(args) == 1 || len(args) > 0 && args[0] != "acknowledge" {
					return usageError("usage: rsqld incidents [acknowledge ID…], with ids from the list")
				}
				list := []control.Incident{}
				err := e.atAnyNode(ctx, t.ofCluster(), func(ctx context.Context, c control.Client) (err error) {
					var found []control.Incident
					if len(args) == 0 {
						found, err = c.Incidents(ctx)
					} else {
						found, err = c.Acknowledge(ctx, args[1:]...)
					}
					list = append(list, found...)
					return err
				})
				if err != nil {
					return err
				}
				return printIncidents(e.Stdout, list, *asJSON)
			}
		},
	}
}

func printIncidents(w io.Writer, list []control.Incident, asJSON bool) error {
	if asJSON {
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(list)
	}
	var out bytes.Buffer
	if len(list) == 0 {
		fmt.Fprintln(&out, "no incidents")
	}
	for _, in := range list {
		head, text := fmt.Sprintf("%s  %s  %s", in.ID, in.Time.Format(time.RFC3339), in.Kind), in.Text
		switch {
		case !in.Acknowledged.IsZero():
			head += fmt.Sprintf(", acknowledged by %s at %s", in.AcknowledgedBy, in.Acknowledged.Format(time.RFC3339))
		case in.MayHaveLostData:
			head += ", not acknowledged"
		}
		if in.Node != "" {
			text = in.Node + ": " + text
		}
		fmt.Fprintf(&out, "%s\n  %s\n  %s\n", repl.Visible(head), repl.Visible(text), repl.Visible(in.Remedy))
	}
	_, err := out.WriteTo(w)
	return err
}
