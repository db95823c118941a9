package store_test

import (
	"context"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The tests of this file let a request fail while it holds a lock, which it must release.

// A concurrent transaction stays open if its deadline passes while it aligns the log. It holds no lock between its
// requests, so neither other writers nor its own next request wait for it.
func TestDeadlineDuringAlignment(t *testing.T) {
	startLeader(t, func(l *leader) {
		session := new(owner)
		tx, failed := l.store.Begin(l.Context(), l.term, session, store.BeginOptions{Concurrent: true, Immediate: true})
		l.must(failed)
		committed := l.commitSlowly()
		partOf[replica.Replica](l.node).CancelPending(cluster.ErrNoQuorum)
		<-committed

		ctx, cancel := context.WithTimeout(l.Context(), answerDelay/10)
		defer cancel()
		failed = tx.Run(ctx, request("insert into t values (2)"), new(sink))
		if failed == nil || l.store.HoldsLock(session) {
			l.Fatalf("the write returns %v, and its session holds the lock: %t", failed, l.store.HoldsLock(session))
		}
		l.write(tx, "insert into t values (2)")
		_, failed = tx.Commit(l.Context(), 0)
		l.must(failed)
		l.expectRows(2)
	})
}

// A long write takes the write lock and then waits for the pending entries. Nothing would take the lock from it after
// its deadline.
func TestDeadlineBehindPendingEntry(t *testing.T) {
	startLeader(t, func(l *leader) {
		committed := l.commitSlowly()
		ctx, cancel := context.WithTimeout(l.Context(), answerDelay/10)
		defer cancel()
		script := &commandpb.Script{Statements: request("delete from t").Statements}
		_, failed := l.store.Propose(ctx, l.term, &commandpb.Command{
			Budget: &commandpb.Budget{Steps: 1 << 30}, Body: &commandpb.Command_Script{Script: script},
		})
		if failed == nil || failed.Class != sqlpb.Class_CLASS_BUSY {
			l.Errorf("the long write returns %v, want busy", failed)
		}
		l.must(<-committed)
		l.node.Exec("insert into t values (2)")
		l.expectRows(2)
	})
}

// The removal of a user waits for all commits that have checked their user's rights, but not for a refused one.
func TestRemovalAfterRefusedCommit(t *testing.T) {
	startLeader(t, func(l *leader) {
		session := &owner{refusal: fault.Denied("the user may not write")}
		tx, failed := l.store.Begin(l.Context(), l.term, session, store.BeginOptions{})
		l.must(failed)
		l.write(tx, "insert into t values (1)")
		_, failed = tx.Commit(l.Context(), 0)
		if failed == nil {
			l.Error("the transaction commits")
		}
		for _, args := range [][]string{{"add", "guest", "role=write"}, {"remove", "guest"}} {
			_, err := l.node.Control("user", args...)
			if err != nil {
				l.Errorf("user %v: %v", args, err)
			}
		}
		l.expectRows(0)
	})
}
