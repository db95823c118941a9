package txn_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// database gives a Manager its files, and applies entries.
type database struct {
	*txn.Manager
	t      *testing.T
	engine *engine.Engine
}

func execution(version uint32) *sqlpb.Execution {
	return model.Version{Number: version, Library: sqlite.Newest}.Execution()
}

// open returns a database with the tables t, child and other.
func open(t *testing.T, version uint32) *database {
	d := openEmpty(t, version)
	d.script("create table t(a primary key); create table child(a references t); create table other(a)")
	return d
}

func openEmpty(t *testing.T, version uint32) *database {
	e, err := engine.Open(engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	d := &database{e.Transactions(), t, e}
	t.Cleanup(func() { d.check(e.Close()) })
	d.apply(&commandpb.Command{Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster:   []byte("0123456789abcdef"),
		Member:    &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte("key")},
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")},
		Execution: execution(version),
	}}})
	return d
}

func (d *database) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *database) apply(c *commandpb.Command) *model.Result {
	d.t.Helper()
	c.Version = command.LeastVersion(c)
	data, err := command.Encode(c)
	d.check(err)
	id := raft.EntryID{Term: 1, Index: d.engine.Applied() + 1}
	results, err := d.engine.Apply([]raft.Entry{{ID: id, Kind: raft.EntryCommand, Data: data}})
	d.check(err)
	r := results[0].(*model.Result)
	d.check(r.Err)
	return r
}

func (d *database) script(sql string) model.StatementResult {
	d.t.Helper()
	s := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}
	return d.apply(&commandpb.Command{Body: &commandpb.Command_Script{Script: s}}).Statements[0]
}

func (d *database) setVersion(version uint32) {
	change := &commandpb.SetExecution{Execution: execution(version)}
	d.apply(&commandpb.Command{Body: &commandpb.Command_SetExecution{SetExecution: change}})
}

func (d *database) begin(concurrent bool, v model.SessionValues) *txn.Transaction {
	first := txn.StepOptions{Key: model.RandomKey{1, 2}}
	if concurrent {
		return d.BeginConcurrent(v, first)
	}
	x, err := d.Begin(v, first)
	d.check(err)
	return x
}

// chacha8 returns the first number for the key of begin.
func chacha8(seed byte) int64 { return int64(rand.NewChaCha8([32]byte{0: 1, 8: 2, 16: seed}).Uint64()) }

func (d *database) number(packed []byte) int64 {
	rows, err := wire.DecodeRows(packed, 1, 1)
	d.check(err)
	return rows[0][0].(int64)
}

// expect runs a statement that returns one number.
func (d *database) expect(x *txn.Transaction, seed uint64, sql string, want int64) txn.StepResult {
	d.t.Helper()
	r, _, err := x.Run(d.t.Context(), txn.StepOptions{Seed: seed}, sql, new(model.Arguments))
	d.check(err)
	var got int64
	d.check(errors.Join(r.Rows.Each(func(row []byte) error { got = d.number(row); return nil }), r.Rows.Close()))
	if got != want {
		d.t.Errorf("%s: got %d, want %d", sql, got, want)
	}
	return r
}

// repeat makes the open transaction execute its statements again.
func (d *database) repeat(concurrent bool) {
	if concurrent {
		d.script("insert into other values(1)")
	} else {
		d.Lock(txn.Repeat).Unlock()
	}
}

func (d *database) finish(x *txn.Transaction, v model.SessionValues) *commandpb.Command {
	d.t.Helper()
	steps, err := x.Finish(d.t.Context())
	d.check(err)
	return &commandpb.Command{SessionValues: v.Message(), Body: &commandpb.Command_Transaction{Transaction: steps}}
}

// Reads have the numbers of ChaCha8 in each version, and writes from version 5 on. They stay the same when the
// transaction is repeated and applied, even in the other version.
func TestRandomNumbers(t *testing.T) {
	const splitmix64OfZero = 0xe220a8397b1dcdaf - 1<<64
	for _, test := range []struct {
		version, applied, format uint32
		written                  int64
	}{{4, 4, 1, splitmix64OfZero}, {4, 5, 1, splitmix64OfZero}, {5, 5, 4, chacha8(0)}, {5, 4, 4, chacha8(0)}} {
		for _, concurrent := range []bool{false, true} {
			t.Run(fmt.Sprint(test.version, test.applied, concurrent), func(t *testing.T) {
				d := open(t, test.version)
				x := d.begin(concurrent, model.SessionValues{})
				d.expect(x, 7, "select random()", chacha8(7))
				d.expect(x, 0, "insert into t values(random()) returning a", test.written)
				d.repeat(concurrent)
				d.expect(x, 8, "select a from t", test.written)
				c := d.finish(x, model.SessionValues{})
				if test.applied != test.version {
					d.setVersion(test.applied)
				}
				d.apply(c)
				if got := d.number(d.script("select a from t").Rows); got != test.written || c.Version != test.format {
					t.Errorf("format %d stores %d, want format %d and %d", c.Version, got, test.format, test.written)
				}
			})
		}
	}
}

// A transaction takes the version of its first statement, and makes no entry in another one.
func TestChangeOfVersion(t *testing.T) {
	for before, after := range map[uint32]uint32{4: 5, 5: 4} {
		d := open(t, before)
		used, unused := d.begin(true, model.SessionValues{}), d.begin(true, model.SessionValues{})
		d.expect(used, 1, "insert into t values(1) returning a", 1)
		d.setVersion(after)
		if _, err := used.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
			t.Errorf("the commit of version %d in version %d: %v", before, after, err)
		}
		d.expect(unused, 1, "insert into t values(1) returning a", 1)
		if key := d.finish(unused, model.SessionValues{}).GetTransaction().KeyLow; (key != 0) != (after == 5) {
			t.Errorf("the key of version %d is %d", after, key)
		}
	}
}

// A transaction takes the deferral of its session, and keeps it when it is repeated and applied.
func TestDeferral(t *testing.T) {
	for _, concurrent := range []bool{false, true} {
		d, v := open(t, 5), model.SessionValues{ForeignKeys: true, DeferForeignKeys: true}
		x := d.begin(concurrent, v)
		if r := d.expect(x, 1, "pragma defer_foreign_keys", 1); r.Session == nil || r.Session.DeferForeignKeys {
			t.Errorf("the session keeps its deferral: %v", r.Session)
		}
		d.expect(x, 2, "insert into child values(5) returning a", 5)
		d.repeat(concurrent)
		d.expect(x, 3, "insert into t values(5) returning a", 5)
		d.apply(d.finish(x, v))
	}
}

func TestOnlyConcurrentTransactionsScanWrites(t *testing.T) {
	d := open(t, model.NewestVersion)
	for _, isConcurrent := range []bool{true, false} {
		x := d.begin(isConcurrent, model.SessionValues{})
		if found := x.FindsQuery("insert into t values(1), ((select a from other))"); found != isConcurrent {
			t.Errorf("concurrent: %t, and the query is found: %t", isConcurrent, found)
		}
		x.Kill(errors.New("the test has ended it"))
	}
}

// A violated invariant ends its transaction, and neither the database nor another transaction.
func TestViolatedInvariant(t *testing.T) {
	d := open(t, model.NewestVersion)
	broken, other := d.begin(true, model.SessionValues{}), d.begin(true, model.SessionValues{})
	d.expect(broken, 1, "insert into t values (1) returning a", 1)
	d.expect(other, 1, "insert into t values (2) returning a", 2)
	broken.ForgetResults()
	steps, err := broken.Finish(t.Context())
	if steps != nil || !errors.Is(err, model.ErrTransactionOver) || !strings.Contains(err.Error(), "invariant 1") {
		t.Errorf("the commit returns %v, %v", steps, err)
	}
	d.apply(d.finish(other, model.SessionValues{}))
	d.expect(d.begin(true, model.SessionValues{}), 1, "select sum(a) from t", 2)
}

// A statement of an R-tree that rolls its transaction back leaves no read open, which would refuse the next long write.
func TestRollbackInRTreeEndsRead(t *testing.T) {
	d := open(t, model.NewestVersion)
	d.script("create virtual table r using rtree(id, a, b); insert into r values (1, 1, 2)")
	x := d.begin(false, model.SessionValues{})
	for _, sql := range []string{"insert into r values (2, 1, 2)", "insert or rollback into r values (3, 2, 1)"} {
		if _, _, err := x.Run(t.Context(), txn.StepOptions{}, sql, new(model.Arguments)); (err != nil) != x.RolledBack() {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	h := d.Lock(txn.Repeat)
	defer h.Unlock()
	d.check(h.Writer().TruncateLog())
}
