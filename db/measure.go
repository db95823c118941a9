package db

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/measure"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// measure counts the current request, of which last is the last frame.
func (s *session) measure(last *sqlpb.ServerFrame, took time.Duration) {
	if last.GetDone().GetWrote() {
		s.kind = measure.WriteRequest // a statement in a transaction, for example
	}
	s.node.measured.Count(s.relayed, s.kind, s.requestLevel, last.GetError().GetClass(), took)
	s.traceRequest(last.GetDone(), took)
}

// measureStatement counts the statements of a request that this node has executed, and logs them if they were slow.
func (s *session) measureStatement(x *sqlpb.Execute, use metric.Use) {
	if len(x.Statements) == 0 {
		return
	}
	n, text := s.node, x.Statements[0].Sql
	n.measured.Statements.Add(text, use)
	if n.config.SlowStatement == 0 || use.Duration < n.config.SlowStatement {
		return
	}
	n.measured.Slow.Add(1)
	text = metric.Normalize(text) // without values, which may be secret
	if len(text) > maxShownSQL {
		text = strings.ToValidUTF8(text[:maxShownSQL], "")
	}
	n.log.Info("slow statement", "node", n.self.Node, "user", s.account.Name, "session", shownID(s.id), "dur", use.Duration.Round(time.Microsecond),
		"waited", use.Waited.Round(time.Microsecond), "rows", use.Rows, "steps", use.Steps, "statements", len(x.Statements), "sql", text)
}

// maxTopStatements is the maximum number of statements that the verb statements returns for each node.
const maxTopStatements = 50

// statementColumns are the columns of the verb statements. The durations are in seconds.
var statementColumns = []string{"node", "seconds", "count", "longest", "waited", "rows", "steps", "errors", "statement"}

// listStatements implements the verb that lists the statements with the largest total duration since the start of each node.
// A node lists the statements that it has executed: its reads, and all writes while it was the leader.
func (s *session) listStatements(ctx context.Context, _ raft.Term, _ []string) (*table, *fault.Error) {
	t := &table{columns: statementColumns}
	for id, rows := range s.queryAll(ctx, s.statementsHere, "top_here") {
		for _, row := range rows {
			if _, number := row[0].(float64); number && len(row) == len(statementColumns)-1 {
				t.rows = append(t.rows, append([]any{s.node.cluster.MemberName(id)}, row...))
			}
		}
	}
	slices.SortFunc(t.rows, func(a, b []any) int {
		return cmp.Or(cmp.Compare(b[1].(float64), a[1].(float64)), strings.Compare(a[0].(string), b[0].(string)))
	})
	t.rows = t.rows[:min(len(t.rows), maxTopStatements)]
	return t, nil
}

// statementsHere implements the verb that lists the statements of this node.
func (s *session) statementsHere(context.Context, raft.Term, []string) (*table, *fault.Error) {
	t := &table{columns: statementColumns[1:]}
	seconds := func(d time.Duration) float64 { return d.Round(time.Microsecond).Seconds() }
	for _, one := range s.node.measured.Statements.Top(maxTopStatements) {
		t.rows = append(t.rows, []any{seconds(one.Duration), one.Count, seconds(one.Longest), seconds(one.Waited), one.Rows, one.Steps, one.Failed, one.Text})
	}
	return t, nil
}

// whoami implements the verb that returns the user and the role of the session.
func (s *session) whoami(context.Context, raft.Term, []string) (*table, *fault.Error) {
	return &table{columns: []string{"user", "role"}, rows: [][]any{{s.account.Name, s.role().String()}}}, nil
}
