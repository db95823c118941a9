package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

// minSessionPrefix is the minimum number of digits that identify a session.
const minSessionPrefix = 4

// sessionColumns are the columns of the verb sessions. The verb sessions_here adds the column relayed.
var sessionColumns = []string{"id", "client", "address", "node", "level", "state", "age", "statement", "gate"}

// listSessions implements the verb that lists the sessions of the cluster. A relayed session is listed once, with the
// node to which its client is connected.
func (c *caller) listSessions(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	var all [][]any
	for id, rows := range c.queryAll(ctx, c.sessionsHere, "sessions_here") {
		for _, row := range rows {
			if len(row) == len(sessionColumns)+1 {
				all = append(all, append(row[:3:3], append([]any{int64(id)}, row[4:]...)...))
			}
		}
	}
	holder := ""
	for _, row := range all {
		if gate, _ := row[8].(string); gate != "" {
			holder, _ = row[0].(string)
		}
	}
	t := &session.Table{Columns: sessionColumns}
	for _, row := range all {
		if relayed, _ := row[9].(int64); relayed != 0 {
			continue // the client's node lists it
		}
		if id, _ := row[0].(string); id == holder {
			row[8] = "holds"
		}
		t.Rows = append(t.Rows, row[:9])
	}
	slices.SortFunc(t.Rows, func(a, b []any) int {
		return cmp.Or(cmp.Compare(a[3].(int64), b[3].(int64)), strings.Compare(a[0].(string), b[0].(string)))
	})
	return t, nil
}

// queryAll executes a verb on all members and returns the rows of those that answer in time. local executes it on this
// node.
func (c *caller) queryAll(
	ctx context.Context, local func(context.Context, raft.Term, []string) (*session.Table, *fault.Error),
	verb string, args ...string,
) map[raft.ID][][]any {
	ctx, cancel := context.WithTimeout(ctx, c.admin.cluster.AnswerTimeout(cluster.QueryTimeout))
	defer cancel()
	members := c.admin.cluster.Members()
	results := task.InParallel(members, func(m cluster.Member) (rows [][]any) {
		if m.ID != c.admin.self.Node {
			rows, _ = c.admin.cluster.Ask(ctx, m.ID, verb, args...) // there are no rows after an error
		} else if t, failed := local(ctx, 0, args); failed == nil {
			rows = t.Rows
		}
		return rows
	})
	answers := make(map[raft.ID][][]any)
	for i, m := range members {
		answers[m.ID] = results[i]
	}
	return answers
}

// sessionsHere implements the verb that lists the sessions of this node.
func (c *caller) sessionsHere(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return &session.Table{Columns: append(slices.Clone(sessionColumns), "relayed"), Rows: c.admin.sessions.List()}, nil
}

// cancelSession implements the verb that cancels the running request or the open transaction of a session on any node.
func (c *caller) cancelSession(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	if prefix := strings.ToLower(args[0]); len(prefix) < minSessionPrefix || strings.Trim(prefix, "0123456789abcdef") != "" {
		return nil, fault.Protocol("%.64q is not a session: give at least %d digits of its ID, as shown by .sessions", args[0], minSessionPrefix)
	}
	found := make(map[string]bool)
	for _, rows := range c.queryAll(ctx, c.sessionsHere, "sessions_here") {
		for _, row := range rows {
			if id, _ := row[0].(string); strings.HasPrefix(id, strings.ToLower(args[0])) {
				found[id] = true
			}
		}
	}
	switch len(found) {
	case 0:
		return nil, fault.Protocol("there is no session %.64q: .sessions lists them", args[0])
	case 1:
	default:
		return nil, fault.Protocol("%d sessions begin with %.64q: give more digits", len(found), args[0])
	}
	t := &session.Table{Columns: []string{"cancelled"}}
	for id := range found {
		c.queryAll(ctx, c.cancelHere, "cancel_here", id)
		t.Rows = [][]any{{id}}
	}
	return t, nil
}

// cancelHere implements the verb that cancels the request or the transaction of a session on this node.
func (c *caller) cancelHere(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: []string{"cancelled"}}
	for range c.admin.sessions.Cancel(args[0], c.session) {
		t.Rows = append(t.Rows, []any{args[0]})
	}
	return t, nil
}
