package store_test

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A client takes a statement with an error for undone. A write whose rows cannot be sent is not, so its transaction
// must end. A read has changed nothing, and its transaction continues.
func TestLostRows(t *testing.T) {
	startLeader(t, func(l *leader) {
		full := &sink{onRows: func() *fault.Error { return fault.Busy("no memory for the rows") }}
		tx := l.begin()
		l.write(tx, "insert into t values (1)")
		failed := tx.Run(l.Context(), request("select a from t"), full)
		if failed == nil || tx.Err() != nil {
			l.Fatalf("the read returns %v, and the transaction has ended with %v", failed, tx.Err())
		}

		failed = tx.Run(l.Context(), request("insert into t values (2) returning a"), full)
		if failed == nil || failed.Retry != sqlpb.Retry_RETRY_TRANSACTION {
			l.Errorf("the write returns %#v, want an error of the whole transaction", failed)
		}
		_, failed = tx.Commit(l.Context(), 0)
		if failed == nil {
			l.Error("the transaction commits")
		}
		l.expectRows(0)
	})
}
