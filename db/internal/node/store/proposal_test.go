package store_test

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An entry with an unknown outcome is no longer pending, but may still be in the log. The next transaction must wait
// for it, or its results would come from a state that its own entry does not follow.
func TestTransactionFollowsUnknownOutcome(t *testing.T) {
	startLeader(t, func(l *leader) {
		committed := l.commitSlowly()
		partOf[replica.Replica](l.node).CancelPending(cluster.ErrNoQuorum)
		failed := <-committed
		if failed == nil || failed.Class != sqlpb.Class_CLASS_OUTCOME_UNKNOWN {
			l.Fatalf("the commit returns %v, want an unknown outcome", failed)
		}

		tx := l.begin()
		deleted := l.write(tx, "delete from t")
		if deleted != 1 {
			l.Errorf("the next transaction deletes %d rows, want 1", deleted)
		}
		_, failed = tx.Commit(l.Context(), 0)
		l.must(failed)
		l.expectRows(0)
	})
}
