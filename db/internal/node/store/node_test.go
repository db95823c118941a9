package store_test

import (
	"context"
	"reflect"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// partOf returns the part of a running node that has a type. Package db exports none of them.
func partOf[T any](n *whole.Node) *T {
	for _, field := range reflect.ValueOf(n.DB()).Elem().Fields() {
		if field.Type() == reflect.TypeFor[*T]() {
			return (*T)(field.UnsafePointer())
		}
	}
	panic("a node has no " + reflect.TypeFor[T]().String())
}

// leader is the first leader of a cluster. Tests call its store directly, so that no session repeats what has failed.
type leader struct {
	*whole.Cluster
	node  *whole.Node
	term  raft.Term
	store *store.Store
}

// startLeader runs a test on a leader that has the empty table t. Its log is aligned, so a transaction begins without
// asking a quorum.
func startLeader(t *testing.T, test func(*leader)) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		n := c.Leader()
		n.Exec("create table t(a)")
		l := &leader{Cluster: c, node: n, term: n.DB().Status().Raft.Term, store: partOf[store.Stores](n).Default()}
		l.begin().Abort(context.Canceled)
		test(l)
	})
}

func (l *leader) must(failed *fault.Error) {
	l.Helper()
	if failed != nil {
		l.Fatal(failed)
	}
}

// begin begins an exclusive transaction, and leaves the confirmation of the leader to its first result that needs it.
func (l *leader) begin() *store.Tx {
	l.Helper()
	tx, failed := l.store.Begin(l.Context(), l.term, new(owner), store.BeginOptions{})
	l.must(failed)
	return tx
}

// write executes a statement that must succeed, and returns its provisional number of changed rows.
func (l *leader) write(tx *store.Tx, text string) int64 {
	l.Helper()
	var results sink
	l.must(tx.Run(l.Context(), request(text), &results))
	return results.changed
}

// cutOff separates the leader from the other nodes. Packets that are on their way still arrive.
func (l *leader) cutOff() { l.Network.Cut(whole.Apart(l.node.Number()), 0) }

// expectRows checks the number of the committed rows.
func (l *leader) expectRows(want int) {
	l.Helper()
	rows, err := l.Leader().Query(driver.LevelLinearizable, "select * from t")
	if err != nil || len(rows) != want {
		l.Errorf("the table has %d rows, want %d: %v", len(rows), want, err)
	}
}

// request returns a request whose client accepts provisional results.
func request(text string) store.Request {
	return store.Request{Statements: []*sqlpb.Statement{{Sql: text}}, Provisional: true}
}

// owner is a session that may write unless it has a refusal.
type owner struct {
	id      [16]byte
	refusal *fault.Error
}

func (o *owner) ID() []byte                   { return o.id[:] }
func (o *owner) ShownID() string              { return "test" }
func (o *owner) Database() model.Database     { return model.Database{} }
func (o *owner) Describe() string             { return "the session of a test" }
func (o *owner) Migrates() bool               { return false }
func (o *owner) IsBound() bool                { return false }
func (o *owner) IsConfined() bool             { return false }
func (o *owner) Committed(string, raft.Index) {}
func (o *owner) MayWrite() *fault.Error       { return o.refusal }

// sink counts the changed rows. It answers returned rows with onRows, unless that is nil.
type sink struct {
	changed int64
	onRows  func() *fault.Error
}

func (s *sink) SetValues(*model.SessionValues) {}

func (s *sink) Next() *fault.Error { return nil }

func (s *sink) Rows(context.Context, txn.StepResult, func()) *fault.Error {
	if s.onRows == nil {
		return nil
	}
	return s.onRows()
}

func (s *sink) Done(done *sqlpb.Done) *fault.Error {
	s.changed += done.RowsAffected
	return nil
}
