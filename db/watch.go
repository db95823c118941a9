package db

import (
	"context"
	"encoding/json"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// watch implements the verb that sends the reports of this node to a peer.
func (c *caller) watch(ctx context.Context, id uint64, _ []string) *sqlpb.ServerFrame {
	out := c.session.NewOutput(id, false)
	err := out.SendColumns("report")
	if err == nil {
		err = c.node.report.ReportTo(ctx, func(r watch.Report) error {
			text, err := json.Marshal(r)
			if err != nil {
				return err
			}
			return out.SendRow(string(text))
		})
	}
	return fault.Frame(id, fault.Protocol("the reports of this node have ended: %v", err))
}
