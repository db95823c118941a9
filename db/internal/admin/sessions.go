package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
)

// minSessionPrefix is the minimum number of digits that identify a session.
const minSessionPrefix = 4

// sessionColumns are the columns of the verb sessions.
var sessionColumns = []string{"id", "client", "address", "node", "level", "state", "age", "statement", "gate", "database"}

// hereColumns are the columns of the verb sessions_here, see session.Server.List.
var hereColumns = slices.Insert(slices.Clone(sessionColumns), 9, "relayed")

// allDatabases is the argument with which sessions_here and top_here add the column database. Earlier programs refuse the argument
// and the column. They are members only while there is no named database.
const allDatabases = "*"

// queryDatabases is queryAll for a verb whose rows have a number of columns, of which database is the last. The argument
// selects the databases.
func (c *caller) queryDatabases(ctx context.Context, local localVerb, verb, arg string, columns int) map[raft.ID][][]any {
	var args []string
	if len(c.admin.databases.Databases()) > 1 {
		args = []string{arg}
	}
	answers := make(map[raft.ID][][]any)
	for id, rows := range c.queryAll(ctx, local, verb, args...) {
		for _, row := range rows {
			if args == nil {
				row = append(row, engine.DefaultDatabase)
			}
			if len(row) == columns {
				answers[id] = append(answers[id], row)
			}
		}
	}
	return answers
}

// withoutDatabase removes the last column of a table.
func withoutDatabase(t *session.Table) *session.Table {
	last := len(t.Columns) - 1
	t.Columns = t.Columns[:last]
	for i, row := range t.Rows {
		t.Rows[i] = row[:last]
	}
	return t
}

// listSessions implements the verb that lists the sessions of all databases. A relayed session is listed once, with the
// node to which its client is connected.
func (c *caller) listSessions(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: sessionColumns}
	holders := make(map[string]bool)
	for node, rows := range c.queryDatabases(ctx, c.sessionsHere, "sessions_here", allDatabases, len(hereColumns)) {
		for _, row := range rows {
			id, _ := row[0].(string)
			if gate, _ := row[8].(string); gate != "" {
				holders[id] = true
			}
			if relayed, _ := row[9].(int64); relayed == 0 { // otherwise the client's node lists it
				row[0], row[3] = id, int64(node)
				t.Rows = append(t.Rows, slices.Delete(row, 9, 10))
			}
		}
	}
	for _, row := range t.Rows {
		if holders[row[0].(string)] {
			row[8] = "holds"
		}
	}
	slices.SortFunc(t.Rows, func(a, b []any) int {
		return cmp.Or(cmp.Compare(a[3].(int64), b[3].(int64)), strings.Compare(a[0].(string), b[0].(string)))
	})
	return t, nil
}

// localVerb executes a verb on this node.
type localVerb func(context.Context, raft.Term, []string) (*session.Table, *fault.Error)

// queryAll executes a verb on all members and returns the rows of those that answer in time.
func (c *caller) queryAll(ctx context.Context, local localVerb, verb string, args ...string) map[raft.ID][][]any {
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
func (c *caller) sessionsHere(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: hereColumns, Rows: c.admin.sessions.List()}
	if len(args) == 0 {
		return withoutDatabase(t), nil
	}
	return t, nil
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
