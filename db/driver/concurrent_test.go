package driver

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// kinds returns the kinds of the transactions that a node has begun.
func (n *fakeNode) kinds() string {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	type flags struct{ readOnly, immediate, concurrent, provisional bool }
	names := map[flags]string{
		{readOnly: true}: "read", {provisional: true}: "plain",
		{immediate: true, provisional: true}: "immediate", {concurrent: true, provisional: true}: "concurrent",
	}
	var kinds []string
	for _, frame := range n.requests {
		if b := frame.GetBegin(); b != nil {
			kinds = append(kinds, names[flags{b.ReadOnly, b.Immediate, b.Concurrent, b.Provisional}])
		}
	}
	return strings.Join(kinds, " ")
}

// A statement, an option or a context that names a kind of transaction takes precedence over the key txlock.
func TestTxLock(t *testing.T) {
	for key, usual := range map[string]string{"": "plain", "deferred": "plain", "immediate": "immediate", "concurrent": "concurrent"} {
		config, err := ParseDSN("n1:1?txlock=" + key)
		if err != nil {
			t.Fatal(err)
		}
		f := newFake(1)
		c := f.open(t, config)
		for _, begin := range []string{"begin", "savepoint s", "begin concurrent transaction", "begin exclusive"} {
			run(t, c, begin+"; insert; rollback")
		}
		run(t, c, "begin concurrent; insert; commit") // an atomic request
		db := sql.OpenDB(f.connector(t, config))
		for _, lock := range []TxLock{"", TxLockDeferred, TxLockConcurrent} {
			for _, readOnly := range []bool{false, true} {
				if err := RunTx(WithTxLock(t.Context(), lock), db, &sql.TxOptions{ReadOnly: readOnly}, insertOnce); err != nil {
					t.Fatal(err)
				}
			}
		}
		want := strings.ReplaceAll("* * concurrent immediate * read plain read concurrent read", "*", usual)
		if got := f.nodes[0].kinds(); got != want {
			t.Errorf("txlock=%s begins %s, want %s", key, got, want)
		}
		_, unknown := db.BeginTx(WithTxLock(t.Context(), "optimistic"), nil)
		both := c.BeginTransaction(t.Context(), TxOptions{Immediate: true, Concurrent: true})
		if err := db.Close(); err != nil || !errors.Is(unknown, ErrProtocol) || !errors.Is(both, ErrProtocol) {
			t.Errorf("an unknown kind: %v; two kinds: %v; closing: %v", unknown, both, err)
		}
	}
	if _, err := ParseDSN("n1?txlock=optimistic"); !errors.Is(err, ErrConfig) ||
		!strings.Contains(err.Error(), "use deferred, lazy, exclusive, immediate or concurrent") {
		t.Errorf("an unknown kind: %v", err)
	}
}

func insertOnce(tx *sql.Tx) error {
	_, err := tx.Exec("insert")
	return err
}

// RunTx repeats conflicts of statements and of commits, and takes the lock after two.
func TestRunTxTakesLock(t *testing.T) {
	f, attempts := newFake(1), 0
	conflict := func(id uint64, state sqlpb.Transaction) *sqlpb.ServerFrame {
		frame := failed(id, sqlpb.Class_CLASS_BUSY, sqlpb.Retry_RETRY_TRANSACTION, "conflict")
		frame.GetError().Code, frame.GetError().ExtendedCode, frame.GetError().Transaction = 5, 517, state
		return frame
	}
	f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
		if frame.GetBegin() != nil {
			attempts++
		}
		switch {
		case attempts == 1 && frame.GetExecute() != nil:
			s.send(conflict(frame.GetExecute().Id, sqlpb.Transaction_TRANSACTION_FAILED))
		case attempts == 2 && frame.GetCommit() != nil:
			s.send(conflict(frame.GetCommit().Id, sqlpb.Transaction_TRANSACTION_NONE))
		default:
			s.answer(frame)
		}
	}
	db := sql.OpenDB(f.connector(t, Config{TxLock: TxLockConcurrent}))
	defer db.Close()
	err := errors.Join(RunTx(t.Context(), db, nil, insertOnce), RunTx(t.Context(), db, nil, insertOnce))
	if got, want := f.nodes[0].kinds(), "concurrent concurrent immediate concurrent"; got != want || err != nil {
		t.Errorf("it begins %s, %v; want %s", got, err, want)
	}
}

// RunTx returns the error of its function only if the rollback has confirmed the results that the function has seen.
func TestUnconfirmedRollback(t *testing.T) {
	refuse := func(s *fakeSession, id uint64) {
		s.send(failed(id, sqlpb.Class_CLASS_NO_QUORUM, sqlpb.Retry_RETRY_TRANSACTION, "not confirmed"))
	}
	cut := func(s *fakeSession, _ uint64) { s.cut() }
	for name, test := range map[string]struct {
		statement string
		rollback  func(*fakeSession, uint64) // nil if the node is lost before
		calls     int
	}{
		"refused":                  {"insert", refuse, 2},
		"lost answer":              {"insert", cut, 2},
		"no answer":                {"insert", func(*fakeSession, uint64) {}, 2},
		"lost node":                {"insert", nil, 2},
		"lost answer after a read": {"select", cut, 1},
		"lost node after a read":   {"select", nil, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, calls, own := newFake(1), 0, errors.New("sold out")
			f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
				if r := frame.GetRollback(); r != nil && strings.Count(s.node.trace(), "begin") == 1 {
					test.rollback(s, r.Id)
				} else {
					s.answer(frame)
				}
			}
			db := sql.OpenDB(f.connector(t, Config{}))
			defer db.Close()
			err := RunTx(context.Background(), db, nil, func(tx *sql.Tx) error {
				_, err := tx.Exec(test.statement)
				if calls++; calls == 1 && test.rollback == nil {
					f.each(func(s *fakeSession) { s.cut() })
				}
				return errors.Join(err, own)
			})
			if !errors.Is(err, own) || calls != test.calls {
				t.Errorf("%s: %v after %d calls, want %d", name, err, calls, test.calls)
			}
		})
	}
}
