package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/db/sqlite"
)

const pagedRows = 3000

// The tables of these tests have many leaves, an index, and values on overflow pages. A change of such a value leaves
// its leaf alone, because only its middle differs. In the statements, $A is an id and $B a new number.
var (
	pagedTables = []string{
		"create table t(id integer primary key, k, v); create index k on t(k)",
		"create table big(id integer primary key, v); create table note(id integer primary key, v)",
		`with n(i) as (select 1 union all select i + 1 from n where i < 3000)
			insert into t select i, i * 7 % 3000, format('%0150d', i) from n`,
		"insert into big select id - 1, format('%010000d%010000d', 0, 0) from t where id <= 3",
	}
	pagedReads = []string{
		"select v from t where id = $A", "select id from t where k = $A", "select v from big where id = $A % 3",
		"select sum(k), count(*) from t where id between $A and $A + 60", "select max(id) from t",
		"select id from t where k > $A and id > $A limit 2", "select count(*) from big",
		"with r as materialized (select * from t where id > $A limit 30) select v from r order by k limit 1",
		"select (select v from t where id = value) from generate_series($A, $A + 1)",
	}
	pagedWrites = []string{
		"update t set k = $B where id = $A", "delete from t where id between $A and $A + 80",
		"replace into t select value, $B, format('%0300d', $B) from generate_series($A, $A + 20)",
		"update big set v = format('%010000d%010000d', $B, 0) where id = $A % 3",
		"update t set v = format('%0150d', $B) where id between $A and $A + 900", // more than the cache holds
		"insert into note values($B, 0)",
	}
)

// pagedSearch runs concurrent transactions while everything happens to their pages.
type pagedSearch struct {
	*rand.Rand
	t      *testing.T
	l      *log
	e      *Engine
	open   [4]*interactive
	counts usage.Executions
	// backup is a file for restores, and number the last $B.
	backup            []byte
	number, conflicts int
	// reads counts those of each transaction, and repeatable the occasions to repeat one.
	reads      map[*interactive]uint64
	repeatable uint64
}

func (s *pagedSearch) pick(texts ...string) string {
	s.number++
	values := strings.NewReplacer("$A", strconv.Itoa(s.IntN(pagedRows)), "$B", strconv.Itoa(s.number))
	return values.Replace(texts[s.IntN(len(texts))])
}

func (s *pagedSearch) check(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// disturb does something outside of the transactions.
func (s *pagedSearch) disturb() {
	switch n := s.IntN(200); {
	case n < 70:
		s.l.expect(s.e, s.l.script(s.pick(pagedWrites...)))
		return
	case n < 120:
		s.l.must(s.e, s.pick(pagedWrites...))
	case n < 135:
		s.l.must(s.e, "pragma incremental_vacuum")
	case n < 140:
		s.l.must(s.e, s.pick("analyze", "analyze; update sqlite_stat1 set stat = '9 9'; delete from sqlite_stat4"))
	case n < 150:
		abandon(s.e)
		s.l.must(s.e, s.pick(pagedWrites...))
	case n < 151:
		s.l.restore(s.backup)
		s.l.must(s.e, "analyze")
	default: // after a checkpoint, SQLite reads overflow pages directly
		s.l.apply(s.e)
		_, err := s.e.set.Durable()
		s.check(err)
	}
	h := s.e.txns.Lock(txn.Repeat)
	defer h.Unlock()
	s.check(model.Exec(h.Writer().Conn, "pragma cache_size = 20"))
}

// advance lets a transaction take a step.
func (s *pagedSearch) advance(x *interactive) (err error) {
	s.repeatable += s.reads[x]
	switch n := s.IntN(40); {
	case n < 26:
		s.reads[x]++
		if _, err = x.try(s.pick(pagedReads...)); err == nil {
			s.repeatable += s.reads[x]
			x.IsCommitted()
		}
	case n < 31:
		_, err = x.try(s.pick(pagedWrites...))
	case n < 34:
		_, err = x.try("savepoint s;" + s.pick(pagedWrites...) + ";" + s.pick(pagedReads...) + "; rollback to s")
	case n < 38:
		err = validateInterrupted(x)
	default:
		if err = x.Validate(s.t.Context()); err == nil && x.Writes() {
			x.queue()
		}
		x.Kill(context.Canceled)
	}
	return err
}

// validateInterrupted validates a transaction, and cancels that at the first inserted row.
func validateInterrupted(x *interactive) error {
	ctx, cancel := context.WithCancel(x.t.Context())
	defer cancel()
	config := writerOf(x.engine).Config()
	inserted := config.Inserted
	defer func() { config.Inserted = inserted }()
	config.Inserted = func(u sqlite.Update) {
		inserted(u)
		cancel()
	}
	if err := x.Validate(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// Each read that a transaction skips has the result that SQLite gives when it runs anyway.
func TestSkippedReads(t *testing.T) {
	t.Parallel()
	s := pagedSearch{Rand: rand.New(rand.NewPCG(*workloadSeed, 0)), t: t, reads: make(map[*interactive]uint64)}
	s.l, s.e = openAt(t, model.NewestVersion)
	s.l.must(s.e, append(pagedTables, "analyze")...)
	s.backup = prepare(t, foreign(t, nil, pagedTables...))
	txn.CheckSkips(s.e.txns, func(sql string) { t.Errorf("statement %d: %s has another result", s.number, sql) })
	for i := range sized(1500, 20_000) {
		txn.SetViewAfter(s.e.txns, []int{0, 8}[i/250%2])
		if s.IntN(4) == 0 {
			s.disturb()
		}
		x := s.open[i%len(s.open)]
		if x == nil || x.Err() != nil {
			x = s.l.beginConcurrent(s.e)
			s.open[i%len(s.open)] = x
			x.CountIn(&s.counts)
			x.SetRequest(txn.Request{Provisional: s.IntN(2) == 0})
		}
		if err := s.advance(x); errors.Is(err, txn.ErrConflict) {
			s.conflicts++
		} else {
			s.check(err)
		}
		if x.KeepsLock() {
			x.Kill(context.Canceled)
		}
	}
	repeated := s.counts.Reads.Executed.Load() - s.counts.Reads.Sent.Load()
	if s.conflicts < 20 || repeated > s.repeatable/2 {
		t.Errorf("%d conflicts, and %d of %d reads were repeated", s.conflicts, repeated, s.repeatable)
	}
}

// Beside writers of other pages, each read runs once, however long its transaction is.
func TestReadsRunOnce(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, pagedTables...)
	for _, first := range []string{"", "insert into note values(1, 1)"} {
		for _, reads := range []uint64{5, 25, 100} {
			var counts usage.Executions
			x := l.beginConcurrent(e)
			x.CountIn(&counts)
			x.must(first)
			for i := range reads {
				l.expect(e, l.script("update t set k = k + 1 where id = 3000"))
				x.must(fmt.Sprint("select v from t where id = ", 20*i))
				if x.IsCommitted() != (first == "" || txn.IsOnView(x.Transaction)) || x.KeepsLock() {
					t.Fatalf("read %d: committed %t, keeps the lock %t", i, x.IsCommitted(), x.KeepsLock())
				}
				l.apply(e)
			}
			sent, executed := counts.Reads.Sent.Load(), counts.Reads.Executed.Load()
			if sent != reads || executed != reads {
				t.Errorf("after %q, %d reads count as %d, with %d executions", first, reads, sent, executed)
			}
			x.Kill(context.Canceled)
		}
	}
}

// A conflict that an interrupted validation has found is found again.
func TestInterruptedValidation(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, pagedTables...)
	for range 20 { // the interrupt may reach SQLite before the read has ended
		x := l.beginConcurrent(e)
		x.must("insert into note values(1, 1); select k from t where id = 1")
		l.must(e, "update t set k = k + 1 where id = 1")
		if err := validateInterrupted(x); err != nil {
			t.Fatal(err)
		}
		if _, err := x.Finish(t.Context()); !errors.Is(err, txn.ErrConflict) {
			t.Fatalf("the commit returns %v", err)
		}
	}
}
