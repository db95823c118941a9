package store_test

import (
	"context"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A follower gets a read index too, but it proves nothing about a transaction from the time when that node led. The
// next leader may have acknowledged writes which the transaction has not seen.
func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	startLeader(t, func(l *leader) {
		l.cutOff()
		tx := l.begin()
		l.write(tx, "insert into t select count(*) from t returning a")
		l.Eventually("new leader", func() bool { return l.Leader() != l.node })
		l.Network.Heal()
		l.Until("a read at the former leader", func() error {
			_, err := l.node.Query(driver.LevelLinearizable, "select * from t")
			return err
		})
		failed := tx.Rollback(l.Context(), context.Canceled)
		if failed == nil || failed.Retry != sqlpb.Retry_RETRY_TRANSACTION {
			l.Errorf("the rollback returns %#v, want an error of the whole transaction", failed)
		}
	})
}

// answerDelay is the delay of the followers' answers to a pending commit. It is too short for an election.
const answerDelay = 50 * time.Millisecond

// commitSlowly commits a row. It returns when the followers have stored the entry, and their answers are on their way.
func (l *leader) commitSlowly() (committed <-chan *fault.Error) {
	tx := l.begin()
	l.write(tx, "insert into t values (1)")
	l.Network.Slow(func(from, to int) bool { return from != 0 && to == l.node.Number() }, answerDelay)
	result := make(chan *fault.Error, 1)
	go func() {
		_, failed := tx.Commit(l.Context(), 0)
		result <- failed
	}()
	time.Sleep(answerDelay / 2)
	return result
}

// The answers to an entry prove only that this node led when the followers sent them. They may arrive after another
// leader has acknowledged writes, so they must not confirm a transaction that has begun after the proposal.
func TestEntryConfirmsNoLaterTransaction(t *testing.T) {
	startLeader(t, func(l *leader) {
		committed := l.commitSlowly()
		l.cutOff()
		tx := l.begin()
		l.must(<-committed)
		failed := tx.Run(l.Context(), request("select * from t"), new(sink))
		if failed == nil {
			l.Error("a read succeeds, although no follower has heard of the leader since the transaction began")
		}
	})
}
