package db

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/metric"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// requestKind is the kind of a request for the metrics.
type requestKind int

const (
	readRequest requestKind = iota
	writeRequest
	transactionRequest // Begin, Commit or Rollback
	controlRequest
	requestKinds
)

var requestNames = [requestKinds]string{"read", "write", "transaction", "control"}

const (
	levelCount  = int(sqlpb.Level_LEVEL_STRONG) + 1
	resultCount = int(sqlpb.Class_CLASS_GONE) + 1
)

// measurements counts and measures the work of a node since its start.
type measurements struct {
	// results contains the number of requests by kind, level and class of error, and 0 for success.
	results [requestKinds][levelCount][resultCount]atomic.Uint64
	// durations contains the durations of requests by kind.
	durations [requestKinds]metric.Histogram
	// waits are the times that writes waited for transactions and other writers. commits are the times from the proposal of
	// an entry until this node has applied it.
	waits, commits metric.Histogram
	// applies are the durations of batches of entries in the database, and batches their numbers of entries. syncs are the
	// durations of making the log durable.
	applies, batches, syncs metric.Histogram
	leaderChanges           atomic.Uint64
	slow                    atomic.Uint64
	statements              metric.Statements
}

// count counts a request of a client that is connected to this node.
func (m *measurements) count(s *session, kind requestKind, level sqlpb.Level, class sqlpb.Class, took time.Duration) {
	if s.relayed {
		return // the client's node counts it
	}
	if int(level) < levelCount && int(class) < resultCount {
		m.results[kind][level][class].Add(1)
	}
	m.durations[kind].AddTime(took)
}

// total returns the number of requests of a kind.
func (m *measurements) total(kind requestKind) (count uint64) {
	for level := range levelCount {
		for result := range resultCount {
			count += m.results[kind][level][result].Load()
		}
	}
	return count
}

// measure counts the current request, of which last is the last frame.
func (s *session) measure(last *sqlpb.ServerFrame, took time.Duration) {
	if last.GetDone().GetWrote() {
		s.kind = writeRequest // a statement in a transaction, for example
	}
	s.node.measured.count(s, s.kind, s.requestLevel, last.GetError().GetClass(), took)
	s.traceRequest(last.GetDone(), took)
}

// measureStatement counts the statements of a request that this node has executed, and logs them if they were slow.
func (s *session) measureStatement(x *sqlpb.Execute, use metric.Use) {
	if len(x.Statements) == 0 {
		return
	}
	n, text := s.node, x.Statements[0].Sql
	n.measured.statements.Add(text, use)
	if n.config.SlowStatement == 0 || use.Duration < n.config.SlowStatement {
		return
	}
	n.measured.slow.Add(1)
	text = metric.Normalize(text) // without values, which may be secret
	if len(text) > maxShownSQL {
		text = strings.ToValidUTF8(text[:maxShownSQL], "")
	}
	n.log.Info("slow statement", "node", n.self.Node, "user", s.account.name, "session", shownID(s.id), "dur", use.Duration.Round(time.Microsecond),
		"waited", use.Waited.Round(time.Microsecond), "rows", use.Rows, "steps", use.Steps, "statements", len(x.Statements), "sql", text)
}

// measuredMachine measures how long the engine applies entries.
type measuredMachine struct {
	*engine.Engine
	measured *measurements
}

// Apply implements raft.Machine.
func (m measuredMachine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	began := time.Now()
	results, err := m.Engine.Apply(entries)
	m.measured.applies.Since(began)
	m.measured.batches.Add(len(results))
	return results, err
}

// measuredFiles measures the syncs of the log.
type measuredFiles struct {
	wal.Files
	syncs *metric.Histogram
}

// Open implements wal.Files.
func (f measuredFiles) Open(name string, flag int) (wal.File, error) {
	file, err := f.Files.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return measuredFile{file, f.syncs}, nil
}

type measuredFile struct {
	wal.File
	syncs *metric.Histogram
}

// Sync implements wal.File.
func (f measuredFile) Sync() error {
	defer f.syncs.Since(time.Now())
	return f.File.Sync()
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
				t.rows = append(t.rows, append([]any{s.node.memberName(id)}, row...))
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
	for _, one := range s.node.measured.statements.Top(maxTopStatements) {
		t.rows = append(t.rows, []any{seconds(one.Duration), one.Count, seconds(one.Longest), seconds(one.Waited), one.Rows, one.Steps, one.Failed, one.Text})
	}
	return t, nil
}

// whoami implements the verb that returns the user and the role of the session.
func (s *session) whoami(context.Context, raft.Term, []string) (*table, *fault.Error) {
	return &table{columns: []string{"user", "role"}, rows: [][]any{{s.account.name, s.role().String()}}}, nil
}
