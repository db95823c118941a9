package nodes_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// rowOf returns the row of a session in the list of sessions, or "".
func rowOf(t *testing.T, list []string, session []byte) string {
	t.Helper()
	found := ""
	for _, line := range list {
		if strings.HasPrefix(line, "["+hex.EncodeToString(session[8:12])) {
			if found != "" {
				t.Errorf("listed twice: %s and %s", found, line)
			}
			found = line
		}
	}
	return found
}

// Each node lists the sessions of all nodes with their activity and whether they block writers, and can cancel the
// activity of each session.
func TestSessions(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{RealTime: true}, func(t *testing.T, c *cluster) {
		leader := c.leader()
		mustRun(t, c.open(leader), "create table t(a)")
		for i := range c.nodes {
			asker := c.open((i + 1) % 3)
			r := c.raw(i)
			id := hex.EncodeToString(r.session[8:12])
			// A list lacks the sessions of a node that answers late.
			awaitRow := func(parts ...string) {
				c.Until(fmt.Sprintf("a row with %q", parts), func() error {
					row := rowOf(t, mustControl(t, asker, "sessions"), r.session)
					if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(row, part) }) {
						return fmt.Errorf("listed as %q", row)
					}
					return nil
				})
			}
			awaitRow("tester 127.0.0.1:", fmt.Sprintf(" %d session idle ", c.nodes[i].ID()))
			r.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
			awaitRow("idle in a transaction", " BEGIN holds default ")
			if _, err := control(t, asker, "cancel", id[:6]); err != nil {
				t.Error(err)
			}
			c.Until("the transaction to end", func() error {
				if a := r.in("select 1"); a.err == nil {
					return errors.New("the transaction is still open")
				}
				return nil
			})
			r.rollback().well(t, isNone)
			endless := "with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n"
			r.execute(&sqlpb.Execute{Level: sqlpb.Level_LEVEL_STRONG}, endless)
			awaitRow("running", endless)
			if _, err := control(t, asker, "cancel", id); err != nil {
				t.Error(err)
			}
			if a := r.answer(); a.err == nil || a.err.Class != sqlpb.Class_CLASS_CANCELLED {
				t.Errorf("the statement ended with %v", a)
			}
			r.execute(&sqlpb.Execute{}, "select 1")
			r.answer().well(t, isNone)
			for _, wrong := range []string{"abc", "xyzw", "00000000", ""} {
				if _, err := control(t, asker, "cancel", wrong); err == nil {
					t.Errorf("%q was cancelled", wrong)
				}
			}
		}
	})
}

// The operator's cancel ends a read-only transaction at any node, and it never reads newer rows. The client's own
// cancellation of a read keeps the snapshot.
func TestCancelReadOnlyTransaction(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		const count = "select count(*) from t"
		const endless = "with recursive n(i) as (select 1 union all select i+1 from n) select zeroblob(100000) from n"
		operator := c.open(c.leader())
		mustRun(t, operator, "create table t(a)")
		for i := range c.nodes {
			reader := c.open(i)
			noError(t, reader.BeginTransaction(t.Context(), driver.TxOptions{ReadOnly: true}))
			before := mustRun(t, reader, count)
			mustRun(t, operator, "insert into t values(1)")
			unread, err := reader.Execute(t.Context(), driver.Request{SQL: endless})
			noError(t, err)
			noError(t, unread.Close())
			if got := mustRun(t, reader, count); !slices.Equal(got, before) {
				t.Errorf("after its own cancellation, the client reads %v, want %v", got, before)
			}

			mustControl(t, operator, "cancel", rowWith[listedSession](t, operator, "in a transaction", "sessions").ID)
			for range 2 {
				got, err := run(t, reader, driver.Request{SQL: count})
				if failed, is := errors.AsType[*driver.Error](err); !is || failed.Class != driver.ClassCancelled {
					t.Errorf("after cancel, the client reads %v, %v", got, err)
				}
			}
			noError(t, reader.Rollback(t.Context()))
			time.Sleep(time.Second) // its node applies the insert
			noError(t, reader.BeginTransaction(t.Context(), driver.TxOptions{ReadOnly: true}))
			if got := mustRun(t, reader, count); slices.Equal(got, before) {
				t.Errorf("the next transaction still reads %v", got)
			}
			noError(t, reader.Commit(t.Context()))
		}
	})
}
