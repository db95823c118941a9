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
	"github.com/rsqld/rsqld/raft"
)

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
