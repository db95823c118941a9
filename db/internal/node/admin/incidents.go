package admin

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

func incidentRows(list []control.Incident) *rows.Table {
	var all []control.IncidentRow
	for _, in := range list {
		all = append(all, control.IncidentRow{Incident: in})
	}
	return rows.Encode(all...)
}

// listIncidents implements the verb incident_list.
func (c *caller) listIncidents(context.Context, raft.Term, []string) (*rows.Table, *fault.Error) {
	return incidentRows(c.admin.incidents.List.Listed()), nil
}

// acknowledge implements the verb that ends the warnings of incidents. The connected members know it before it returns.
func (c *caller) acknowledge(ctx context.Context, _ raft.Term, ids []string) (*rows.Table, *fault.Error) {
	ended, err := c.admin.incidents.List.Acknowledge(ids, c.session.Account.Name)
	if err != nil {
		return nil, fault.Protocol("%v", err)
	}
	c.admin.incidents.Share(ctx)
	return incidentRows(ended), nil
}

// mergeIncidents implements the verb by which a member sends its list. A learner may be in a less trusted place, so it
// can only report new incidents of its own.
func (c *caller) mergeIncidents(_ context.Context, _ raft.Term, args []string) (*rows.Table, *fault.Error) {
	var list []control.Incident
	if err := json.Unmarshal([]byte(args[0]), &list); err != nil {
		return nil, fault.Protocol("decoding a list of incidents: %v", err)
	}
	if c.session.Role() < identity.RoleAdmin {
		name := c.admin.cluster.MemberName(c.session.Account.Member)
		c.admin.incidents.List.Add(slices.DeleteFunc(list, func(in control.Incident) bool {
			return in.Node != name || !in.Acknowledged.IsZero()
		}))
	} else {
		c.admin.incidents.List.Merge(list)
	}
	return new(rows.Table), nil
}
