package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// maxTopStatements is the maximum number of statements that the verb statements returns for each node.
const maxTopStatements = 50

// statementColumns are the columns of the verb statements. The durations are in seconds.
var statementColumns = []string{"node", "seconds", "count", "longest", "waited", "rows", "steps", "errors", "statement"}

// listStatements implements the verb that lists the statements with the largest total duration since the start of each node.
// A node lists the statements that it has executed: its reads, and all writes while it was the leader.
func (c *caller) listStatements(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: statementColumns}
	for id, rows := range c.queryAll(ctx, c.statementsHere, "top_here") {
		for _, row := range rows {
			if _, number := row[0].(float64); number && len(row) == len(statementColumns)-1 {
				t.Rows = append(t.Rows, append([]any{c.admin.cluster.MemberName(id)}, row...))
			}
		}
	}
	slices.SortFunc(t.Rows, func(a, b []any) int {
		return cmp.Or(cmp.Compare(b[1].(float64), a[1].(float64)), strings.Compare(a[0].(string), b[0].(string)))
	})
	t.Rows = t.Rows[:min(len(t.Rows), maxTopStatements)]
	return t, nil
}

// statementsHere implements the verb that lists the statements of this node.
func (c *caller) statementsHere(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: statementColumns[1:]}
	seconds := func(d time.Duration) float64 { return d.Round(time.Microsecond).Seconds() }
	for _, one := range c.admin.measured.Statements.Top(maxTopStatements) {
		t.Rows = append(t.Rows, []any{seconds(one.Duration), one.Count, seconds(one.Longest), seconds(one.Waited), one.Rows, one.Steps, one.Failed, one.Text})
	}
	return t, nil
}
