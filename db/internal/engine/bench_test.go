package engine

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// discard is a Sink that looks at nothing.
type discard struct{}

func (discard) Columns([]model.Column) error { return nil }
func (discard) Row([]byte) error             { return nil }

// BenchmarkApply measures one entry with an insert of one row of three arguments, in batches of a size: into a table
// without a further index, as `rsqld bench` does, into one with an index on a scattered column, and into a full-text
// table, and with the change feed. cpu-ns/entry is what three replicas on one machine share.
func BenchmarkApply(b *testing.B) {
	const plain = "create table t(id integer primary key, a, b)"
	for _, of := range []struct{ name, schema, keep string }{
		{"plain", plain, "off"},
		{"changes", plain, "1h"},
		{"indexed", plain + "; create index t_a on t(a)", "off"},
		{"search", "create virtual table t using fts5(id, a, b)", "off"},
	} {
		for _, size := range []int{1, 10, 100, 1000} {
			b.Run(fmt.Sprintf("%s/batch=%d", of.name, size), func(b *testing.B) { benchmarkApply(b, of.schema, of.keep, size) })
		}
	}
}

// benchSessions is the number of sessions that write.
const benchSessions = 64

func benchmarkApply(b *testing.B, schema, keep string, size int) {
	e := openEngine(b, Config{})
	l := newLog(b)
	l.session = &model.SessionValues{ForeignKeys: true}
	l.bootstrap(map[string]string{model.SettingKeepChanges: keep})
	l.must(e, schema)
	for i := range b.N {
		l.command(&commandpb.Command{Session: binary.BigEndian.AppendUint64(make([]byte, 8), uint64(i%benchSessions)), Seq: uint64(i/benchSessions + 1), Digest: 1,
			Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{
				withArguments("insert into t values(?, ?, ?)", integer(int64(i)), integer(int64(i*7919%1000003)), text("some text of a row"))}}}})
	}
	entries := l.entries[e.Applied():]
	runtime.GC()
	b.ReportAllocs()
	b.ResetTimer()
	before := cpuTime(b)
	for i := 0; i < b.N; i += size {
		if _, err := e.set.Apply(entries[i:min(i+size, b.N)]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/entry")
}

// BenchmarkTransaction measures a transaction of one insert, run for a client and applied, in a database of so many tables.
func BenchmarkTransaction(b *testing.B) {
	for _, tables := range []int{1, 100} {
		b.Run(fmt.Sprintf("tables=%d", tables), func(b *testing.B) {
			e := openEngine(b, Config{})
			l := newLog(b)
			for i := range tables {
				l.script(fmt.Sprintf("create table t%d(a, b, c unique); create index i%[1]d on t%[1]d(a, b)", i))
			}
			l.apply(e)
			for b.Loop() {
				x := l.begin(e)
				x.must("insert into t0(a) values(?)", text("one"))
				x.finish()
				if r := l.one(e); r.Err != nil {
					b.Fatal(r.Err)
				}
			}
		})
	}
}

// BenchmarkPipelinedTransaction is BenchmarkTransaction with 8 to 16 pending entries, of which each batch applies half.
func BenchmarkPipelinedTransaction(b *testing.B) {
	for _, tables := range []int{1, 100} {
		b.Run(fmt.Sprintf("tables=%d", tables), func(b *testing.B) {
			e, l := openWithTable(b, nil)
			for i := range tables {
				l.script(fmt.Sprintf("create table t%d(a, b, c unique); create index i%[1]d on t%[1]d(a, b)", i))
			}
			l.apply(e)
			session := make([]byte, 16)
			for seq := uint64(1); b.Loop(); seq++ {
				x := l.begin(e)
				x.must("insert into t0(a) values(?)", text("one"))
				steps, err := x.Finish(b.Context())
				if err != nil {
					b.Fatal(err)
				}
				session[0] = 0x80 // a key, which does not expire
				l.expect(e, l.command(&commandpb.Command{Session: session, Seq: seq, Body: &commandpb.Command_Transaction{Transaction: steps}}))
				if pending := l.entries[e.Applied():]; len(pending) == 16 {
					if results, err := e.set.Apply(pending[:8]); err != nil || results[0].(*model.Result).Err != nil {
						b.Fatal(err, results)
					}
				}
			}
		})
	}
}

// BenchmarkQuery measures a point select, and a scan of 10,000 rows with what one of them costs.
func BenchmarkQuery(b *testing.B) {
	e := openEngine(b, Config{})
	l := newLog(b)
	l.must(e, "create table t(id integer primary key, a, b)")
	for range 100 { // each within the budget of an entry
		l.must(e, "insert into t(a, b) with recursive n(i) as (select 1 union all select i + 1 from n where i < 1000) select i, 'some text of a row' from n")
	}
	b.Run("point", func(b *testing.B) {
		b.ReportAllocs()
		for i := range b.N {
			if _, err := e.Query(b.Context(), model.SessionValues{}, "select a, b from t where id = ?", row(integer(int64(i%100000))), discard{}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("scan", func(b *testing.B) {
		rows := int64(0)
		for b.Loop() {
			q, err := e.Query(b.Context(), model.SessionValues{}, "select a, b from t limit 10000", nil, discard{})
			if err != nil {
				b.Fatal(err)
			}
			rows += q.Rows
		}
		b.ReportMetric(float64(b.Elapsed())/float64(rows), "ns/row")
	})
	b.Run("classify", func(b *testing.B) {
		for b.Loop() {
			if _, err := e.Classify(b.Context(), "select a, b from t where id = ?"); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkPrepare measures how a short INSERT is prepared: classified for the first time, as one statement that the
// cache of the connection holds, and as the first statement of a text.
func BenchmarkPrepare(b *testing.B) {
	e := openEngine(b, Config{})
	newLog(b).must(e, "create table t(id integer primary key, a, b)")
	const insert = "insert into t values(?, ?, ?)"
	conn := writerOf(e).Preparer
	for name, text := range map[string]string{"one": insert, "semicolon": insert + ";", "two": insert + ";" + insert} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := conn.Classify(text); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkSchema measures changes of the schema in a database of so many tables.
func BenchmarkSchema(b *testing.B) {
	for _, tables := range []int{1, 100} {
		b.Run(fmt.Sprintf("tables=%d", tables), func(b *testing.B) {
			e := openEngine(b, Config{})
			l := newLog(b)
			for i := range tables {
				l.script(fmt.Sprintf("create table t%d(a, b, c unique); create index i%[1]d on t%[1]d(a, b)", i))
			}
			l.apply(e)
			for i := 0; b.Loop(); i++ {
				for _, sql := range []string{"create table x%d(a)", "insert into x%d values(1)", "alter table x%d rename to y%[1]d", "drop table y%d"} {
					l.script(fmt.Sprintf(sql, i))
				}
				for _, r := range l.apply(e) {
					if r != nil && r.Err != nil {
						b.Fatal(r.Err)
					}
				}
			}
		})
	}
}
