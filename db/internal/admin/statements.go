package admin

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
)

// maxTopStatements is the maximum number of statements that the verb statements returns for each node.
const maxTopStatements = 50

// statementColumns are the columns of the verb statements. The durations are in seconds.
var statementColumns = []string{"node", "seconds", "count", "longest", "waited", "rows", "steps", "errors", "statement", "database"}

// listStatements implements the verb that lists the statements with the largest total duration since the start of each node.
// A node lists the statements that it has executed: its reads, and all writes while it was the leader. The list concerns the
// session's database, but all databases for an unbound user in the default one.
func (c *caller) listStatements(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	t := &session.Table{Columns: statementColumns}
	selected := strconv.FormatUint(uint64(c.session.Database().ID), 10)
	if !c.bound && c.session.Database().ID == engine.DefaultID {
		selected = allDatabases
	}
	for id, rows := range c.queryDatabases(ctx, c.statementsHere, "top_here", selected, len(statementColumns)-1) {
		for _, row := range rows {
			if _, number := row[0].(float64); number {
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

// statementsHere implements the verb that lists the statements of this node. Its argument is the id of a database, or
// allDatabases. Without one, it lists those of the default database. It omits the statements of dropped databases.
func (c *caller) statementsHere(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	selected := "0"
	if len(args) > 0 {
		selected = args[0]
	}
	id, err := strconv.ParseUint(selected, 10, 63)
	if err != nil && selected != allDatabases {
		return nil, fault.Protocol("%.64q is not the id of a database", selected)
	}
	names := make(map[uint64]string)
	for _, d := range c.admin.databases.Databases() {
		if selected == allDatabases || uint64(d.ID) == id {
			names[uint64(d.ID)] = d.Name
		}
	}
	t := &session.Table{Columns: statementColumns[1:]}
	seconds := func(d time.Duration) float64 { return d.Round(time.Microsecond).Seconds() }
	for _, one := range c.admin.measured.Statements.TopOf(maxTopStatements, func(database uint64) bool { return names[database] != "" }) {
		t.Rows = append(t.Rows, []any{seconds(one.Duration), one.Count, seconds(one.Longest), seconds(one.Waited), one.Rows, one.Steps, one.Failed,
			one.Text, names[one.Database]})
	}
	if len(args) == 0 {
		return withoutDatabase(t), nil
	}
	return t, nil
}
