package db

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Each error of a proposal has its class. Only errors of proposals that were certainly not made permit a retry.
func TestProposalErrors(t *testing.T) {
	n := openUnit(t)
	live := t.Context()
	ended, cancel := context.WithCancel(live)
	cancel()
	late, stop := context.WithDeadline(live, time.Now())
	defer stop()
	closing, over := context.WithCancelCause(live)
	over(fault.ErrClosing)
	faster, lost := context.WithCancelCause(live)
	lost(transport.ErrClosed)
	unknown := fmt.Errorf("%w: %w", replica.ErrOutcomeUnknown, context.Canceled)
	never, same := sqlpb.Retry_RETRY_NEVER, sqlpb.Retry_RETRY_SAME
	for _, test := range []struct {
		ctx   context.Context
		err   error
		class sqlpb.Class
		retry sqlpb.Retry
	}{
		{live, raft.ErrNotLeader, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrTermChanged, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrTransferring, sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, fmt.Errorf("at 7: %w", replica.ErrDropped), sqlpb.Class_CLASS_NO_QUORUM, same},
		{live, raft.ErrBusy, sqlpb.Class_CLASS_BUSY, same},
		{live, raft.ErrNotCaughtUp, sqlpb.Class_CLASS_BUSY, same},
		{live, replica.ErrClosed, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{live, replica.ErrTooLarge, sqlpb.Class_CLASS_TOO_LARGE, never},
		{live, raft.ErrLastVoter, sqlpb.Class_CLASS_PROTOCOL, never},
		{live, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{ended, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{live, fmt.Errorf("%w: %w", replica.ErrOutcomeUnknown, cluster.ErrNoQuorum), sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{closing, unknown, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{live, fmt.Errorf("nothing was proposed: %w", cluster.ErrNoQuorum), sqlpb.Class_CLASS_NO_QUORUM, same},
		{ended, context.Canceled, sqlpb.Class_CLASS_CANCELLED, never},
		{late, context.DeadlineExceeded, sqlpb.Class_CLASS_CANCELLED, never},
		{closing, context.Canceled, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{faster, context.Canceled, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{live, errors.New("an unexpected error"), sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
	} {
		e := n.cluster.ProposalError(test.ctx, test.err)
		if e.Class != test.class || e.Retry != test.retry {
			t.Errorf("%v (context: %v) becomes %v, %v: %v; want %v, %v", test.err, context.Cause(test.ctx), e.Class, e.Retry, e, test.class, test.retry)
		}
	}
}

// If a follower that is behind cannot prepare a statement, it forwards the statement to the leader: a table may be
// missing, a limit may have been raised, or a setting may have permitted a pragma. Reads at level local are never
// forwarded.
func TestWhatDoesNotPrepareIsTheLeadersToJudge(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	dir := t.TempDir()
	first := openUnitWith(t, Config{Data: filepath.Join(dir, "n1"), Settings: map[string]string{"sql.max_statement_bytes": "2000"}})
	second := openUnitWith(t, Config{Data: filepath.Join(dir, "n2"), Learner: true,
		Join: []string{first.Address()}, Token: "@" + filepath.Join(dir, "n1", "join-token")})
	if err := second.replica.WaitApplied(ctx, first.databases.Applied()); err != nil {
		t.Fatal(err)
	}
	open := func(n *Node) *driver.Conn {
		connector, err := driver.NewConnector(driver.Config{Addresses: []string{n.Address()}, Credential: filepath.Join(dir, "n1", "admin.pem")})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { connector.Close() })
		conn, err := connector.Open(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	do := func(results *driver.Results, err error) error {
		if err != nil {
			return err
		}
		for results.NextResult() {
			for results.Next() {
			}
		}
		return results.Close()
	}
	leader, follower := open(first), open(second)
	if err := do(leader.Execute(ctx, driver.Request{SQL: "create view hides as select * from _rsqld_tokens"})); err != nil {
		t.Fatal(err)
	}
	if err := second.replica.WaitApplied(ctx, first.databases.Applied()); err != nil {
		t.Fatal(err)
	}

	content := &stuck{began: make(chan struct{}), free: make(chan struct{})}
	over := make(chan struct{})
	go func() { // blocks the second node's engine until the test ends
		defer close(over)
		if err := second.databases.Restore(raft.SnapshotMeta{Size: 1}, content); err == nil {
			t.Error("a snapshot without content was installed")
		}
	}()
	defer func() {
		close(content.free)
		<-over
	}()
	<-content.began
	if err := do(leader.Control(ctx, "set", "sql.max_statement_bytes=4000")); err != nil {
		t.Fatal(err)
	}
	if err := do(leader.Execute(ctx, driver.Request{SQL: "create table late(a); drop view hides; create view hides as select * from late"})); err != nil {
		t.Fatal(err)
	}
	long := "select 1 /*" + strings.Repeat("x", 3000) + "*/"
	for name, sql := range map[string]string{"sql": "select a from late", "too large": long, "denied": "select * from hides"} {
		if err := do(follower.Execute(ctx, driver.Request{SQL: sql})); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := do(follower.Execute(ctx, driver.Request{SQL: sql, Level: driver.LevelLocal, ReadOnly: true})); err == nil {
			t.Errorf("%s: the local read does not fail", name)
		}
	}
	for _, sql := range []string{"attach 'x' as y", "selec 1", "select 1 /*" + strings.Repeat("x", 5000) + "*/"} {
		err := do(follower.Execute(ctx, driver.Request{SQL: sql}))
		if err == nil || strings.Contains(fmt.Sprint(err), "unknown") {
			t.Errorf("%.30s: %v", sql, err)
		}
	}
}

// stuck is the content of a snapshot. Reading it blocks until free is closed, and then fails.
type stuck struct {
	asked sync.Once
	// began is closed when the content is first read.
	began, free chan struct{}
}

func (s *stuck) ReadAt([]byte, int64) (int, error) {
	s.asked.Do(func() { close(s.began) })
	<-s.free
	return 0, errors.New("no content")
}
