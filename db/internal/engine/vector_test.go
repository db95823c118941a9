package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/sqlite"
)

const vectorSchema = `create table t(name text unique, v F32_BLOB(2), w FLOAT32(3));
create index i on t(libsql_vector_idx(v)); create index j on t(libsql_vector_idx(w, 'metric=l2', 'max_neighbors=2'));
insert into t(name, v) values ('east', vector('[1,0]')), ('north', '[0,1]'), ('none', null), ('zero', vector('[0,0]')), ('between', vector32('[3,3]'))`

// answerOf returns the rows of a read as text, or its error.
func answerOf(t *testing.T, e *Engine, sql string) string {
	t.Helper()
	var s rows
	if _, err := e.Query(t.Context(), e.NewSessionValues(), sql, nil, &s); err != nil {
		return "error: " + err.Error()
	}
	return s.String()
}

// The hidden columns of vector_top_k are its arguments. In earlier execution versions they are NULL.
func TestVectorSearchArguments(t *testing.T) {
	t.Parallel()
	for version, isNull := range map[uint32]bool{10: true, 11: false} {
		l, e := openAt(t, version)
		l.must(e, vectorSchema)
		for query, want := range map[string][2]string{
			"count(*) from vector_top_k('i', '[0,1]', 2) where k = 2":                            {"2", "0"},
			"count(*) from vector_top_k('i', '[0,1]', 2) where k = 3":                            {"0", "0"},
			"count(*) from vector_top_k('i', '[0,1]', 2) where k > 1 and idx = 'i'":              {"2", "0"},
			"count(*) from vector_top_k('i', vector('[0,1]'), 2) where vector = vector('[0,1]')": {"2", "0"},
			"quote(idx) || quote(vector) || quote(k) from vector_top_k('I', '[0,1]', 1.0)":       {"'I''[0,1]'1.0", "NULLNULLNULL"},
			"total(s.k) from generate_series(1, 3), vector_top_k('i', '[0,1]', value) as s":      {"14", "0"},
		} {
			want := want[map[bool]int{true: 1}[isNull]]
			if got := answerOf(t, e, "select "+query); got != want {
				t.Errorf("version %d: %s: got %s, want %s", version, query, got, want)
			}
		}
	}
}

// libSQL 0.5.29 has the same rows, with distances rounded to 32 bits, and refuses the same queries. The exceptions are marked.
func TestVectorQueries(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, vectorSchema, `create table k(key text primary key, v F32_BLOB(2)) without rowid;
		create index p on k(libsql_vector_idx(v, 'METRIC=L2')) where key > 'a' -- not all`,
		"insert into k values ('a', '[1,1]'), ('b', '[2,2]'), ('c', '[1,1.5]'); create view near as select id from vector_top_k('i', '[1,0]', 1)")
	for query, want := range map[string]string{
		"vector_distance_cos('[1,0]', '[0,1]'), typeof(vector_distance_cos('[1]', '[2]'))": "1|real",
		"vector_distance_l2('[1,2]', vector('[4,6]')), vector_distance_l2('[]', '[]')":     "5|0",
		"vector_distance_cos('[0,0]', '[1,1]') is null":                                    "1",
		"hex(vector32(x'0000803f01')), quote(vector('[]')), vector_extract('[1, 2.50]')":   "0000803F|X''|[1,2.5]",
		"vector_distance_l2(value, '[0]') from json_each('[[1],[2],[3]]')":                 "1 2 3",

		"id, rowid from vector_top_k('i', '[0,1]', 9)":                                                       "2|2 5|5 1|1 4|4",
		"name from vector_top_k('i', vector('[0,1]'), cast(3 as integer)) as k join t on k.rowid = t.rowid":  "north between east",
		"name from t join vector_top_k('i', vector32('[1,0]'), 2) as k on t.rowid = k.id":                    "east between",
		"name, k.id from t, vector_top_k('i', t.v, 1) as k where name in ('east', 'north') order by t.rowid": "east|1 north|2",
		"* from vector_top_k('p', '[1,1]', 3)":                                                               "c b",
		"* from near":                                                                                        "1",
		"count(*) from vector_top_k('j', '[1,2,3]', 3)":                                                      "0",
		"id from vector_top_k('I', '[0,1]', 1.0)":                                                            "2", // libSQL refuses the name
		"count(*) from vector_top_k('i', '[0,1]', 0)":                                                        "0", // libSQL crashes
	} {
		if got := answerOf(t, e, "select "+query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
	for query, want := range map[string]string{
		"vector(null)":                           "vector: NULL is not a vector",
		"vector32(1.5)":                          "a number is not a vector",
		"vector_extract('[1,')":                  "in brackets",
		"vector(x'0000803f0000')":                "a blob of 6 bytes",
		"vector(zeroblob(4 * 65537))":            "at most 65536 dimensions",
		"vector_distance_cos('[1]', '[1,2]')":    "have 1 and 2 dimensions",
		"libsql_vector_idx()":                    "must be a vector",
		"* from vector_top_k('i', '[0,1,2]', 1)": "dimensions are different: 3 != 2",
		"* from vector_top_k('x', '[0,1]', 1)":   `no vector index "x"`,
		"* from vector_top_k(null, '[0,1]', 1)":  "no vector index",
		"* from vector_top_k('i', '[0,1]')":      "three arguments",
		"* from vector_top_k('i', '[0,1]', '1')": "whole number",
		// libSQL accepts NaN and 64-bit elements.
		"vector(x'0000c07f')":                    "NaN",
		"vector_distance_l2(x'0000807f', '[1]')": "infinity",
		"vector(x'000000000000f03f02')":          "the only supported type",
	} {
		if got := answerOf(t, e, "select "+query); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want an error with %s", query, got, want)
		}
	}
}

// Each way to write an indexed column checks the dimensions of this column. The failed statement changes nothing.
func TestVectorIndexChecksWrites(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, vectorSchema, `create table feed(x); create trigger fed after insert on feed begin insert into t(v) values (new.x); end;
		create table k(a, b, v F32_BLOB(2), primary key (a, b)) without rowid; create index p on k(libsql_vector_idx(v)) where a > 0;
		insert into k values (1, 1, '[1,2]'); create table late(v F32_BLOB(2)); insert into late values ('[1,2]'), ('[1,2,3]')`)
	const content = "select name, hex(v), hex(w) from t union all select a, b, v from k"
	before := rowsOf(t, e, content)
	const temporary = "create temp table t(v F32_BLOB(1)); "
	for sql, want := range map[string]string{
		"insert into t(v) values ('[1,2]'), (vector('[1,2,3]'))":                                     "dimensions are different: 3 != 2",
		"insert into t(v, w) values ('[1,2]', '[1,2,3]'), ('[1,2]', '[1,2]')":                        "2 != 3",
		"insert into t(v) select v from late":                                                        "3 != 2",
		"update t set v = '[1]'":                                                                     "1 != 2",
		"update t set name = 'x', w = v where name = 'east'":                                         "2 != 3",
		"replace into t(name, v) values ('east', '[]')":                                              "0 != 2",
		"insert into t(name, v) values ('east', '[1,2]') on conflict do update set v = '[1]'":        "1 != 2",
		"insert into feed values ('[1,2]'), ('[1]')":                                                 "1 != 2",
		"insert into k values (2, 2, '[1]')":                                                         "1 != 2",
		"update k set v = '[1]' where a = 1":                                                         "1 != 2",
		"create index l on late(libsql_vector_idx(v))":                                               "3 != 2",
		"alter table t rename v to u; insert into t(u) values ('[1]')":                               "1 != 2",
		temporary + "create index temp.l on t(libsql_vector_idx(v)); insert into t values ('[1,2]')": "2 != 1",
		temporary + "insert into t values ('[1,2]'); create index temp.l on t(libsql_vector_idx(v))": "2 != 1",
		"insert into t(v) values (5)":                                                                "a number is not a vector",
		"insert into t(v) values (x'0000c07f0000c07f')":                                              "NaN",
		"create index l on t(libsql_vector_idx(v, 'metric=dot'))":                                    "use cosine or l2",
		"insert into feed select id from vector_top_k('i', '[1,2]', 1)":                              "vector_top_k in a write",
		"delete from t where exists (select 1 from vector_top_k(1, 2, 3))":                           "vector_top_k in a write",
	} {
		if r := l.run(e, sql); r.Err == nil || !strings.Contains(r.Err.Error(), want) {
			t.Errorf("%s: got %v, want %s", sql, r.Err, want)
		}
		if after := rowsOf(t, e, content); after != before {
			t.Fatalf("%s has left %s", sql, after)
		}
	}
	l.must(e, "update t set w = '[1,2,3]'", "update t set v = '[5,5]', w = '[3,2,1]'", "replace into t(name, v, w) values ('east', '[1,1]', '[1,1,1]')",
		"reindex", "delete from t where name = 'north'", "create table vector_top_k(a); update vector_top_k set a = a + 1")
	if got := rowsOf(t, e, "pragma integrity_check"); got != "ok" {
		t.Error(got)
	}
}

// The dimensions count as steps, on a new connection as on one that has run the statement before.
func TestVectorSearchEndsAtMaxSteps(t *testing.T) {
	t.Parallel()
	l, e := newLog(t), openEngine(t, Config{})
	l.bootstrap(map[string]string{model.SettingMaxSteps: "200000"})
	l.budget = model.UnlimitedBudget()
	l.must(e, `create table t(v, d); with recursive n(i) as (select 1 union all select i + 1 from n where i < 50)
		insert into t(v) select zeroblob(4 * 4096) from n`)
	l.must(e, "update t set d = (select min(length(o.v) + length(t.v)) from t o)") // the same loops without distances
	search := "update t set d = (select min(vector_distance_l2(o.v, t.v) + vector_distance_l2(o.v, '[" + strings.Repeat("1,", 4095) + "1]')) from t o)"
	var steps []int64
	for i := range 3 {
		if i == 2 {
			e = openEngine(t, copyFiles(t, e))
			l.apply(e)
		}
		l.must(e, search+" where rowid = 1")
		steps = append(steps, writerOf(e).Work().Steps)
		if limit, ok := errors.AsType[*model.LimitError](l.run(e, search).Err); !ok || limit.Setting != model.SettingMaxSteps {
			t.Fatalf("the search has ended with %v", limit)
		}
	}
	// The upper limit is exceeded if the constant text is parsed for each row.
	if compared := int64(50 * 2 * 4096 / 8); slices.Min(steps) != slices.Max(steps) || steps[0] < compared || steps[0] > 2*compared {
		t.Errorf("the search for one row has taken %v steps", steps)
	}
}

func TestVersion2HasNoVectors(t *testing.T) {
	t.Parallel()
	version2 := model.Version{Number: 2, Library: sqlite.Newest}
	library := sqlite.Newest.Fingerprint()
	if released := sha256.Sum256(append(library[:], 0, 0, 0, 2)); string(version2.Execution().Fingerprint) != string(released[:]) {
		t.Error("the fingerprint of version 2 has changed")
	}
	l, e := openAt(t, 2)
	l.must(e, "create table t(v F32_BLOB(1))")
	for sql, want := range map[string]string{
		"select vector('[1]')": "no such function: vector", "select * from vector_top_k('i', '[1]', 1)": "no such table: vector_top_k",
	} {
		if read, write := answerOf(t, e, sql), l.run(e, "insert into t "+sql).Err; !strings.Contains(read, want) || !strings.Contains(fmt.Sprint(write), want) {
			t.Errorf("%s: the read has %s, and the write %v", sql, read, write)
		}
	}
	l.setExecution(model.Version{Number: uint32(model.VectorSearch), Library: sqlite.Newest})
	l.must(e, "insert into t values (vector('[1]')); create table vector(vector vector(3))")
	if err := e.CheckSchema(t.Context(), version2); err != nil || answerOf(t, e, "select vector_extract(v) from t") != "[1]" {
		t.Fatalf("after the upgrade: %v", err)
	}
	for _, create := range []string{
		"index x on t(libsql_vector_idx(v))", "index x on t(v) where vector_distance_l2(v, '[1]') > 1", "view x as select vector_extract(v) from t",
		"view x as select * from vector_top_k('i', '[1]', 1)", "table x(v default (vector('[1]')))", "table x(v check (vector(v) = v))",
		"table x(v, w as (vector(v)))", "trigger x after delete on t begin select vector(old.v); end",
	} {
		l.must(e, "create "+create)
		if err := e.CheckSchema(t.Context(), version2); !errors.Is(err, ErrIncompatible) {
			t.Errorf("%s: %v", create, err)
		}
		l.must(e, "drop "+strings.Fields(create)[0]+" x")
	}
}

// A trial, a backup with its integrity check, a restore and a verification work with a vector index.
func TestVectorIndexInCopies(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, vectorSchema)
	if pieces, err := e.Classify(t.Context(), "select * from vector_top_k('i', '[0,1]', 2)"); err != nil || fmt.Sprint(pieces[0].Class) != "read" {
		t.Errorf("classifying: %v, %v", pieces, err)
	}
	trial, err := l.try(t.Context(), e, "update t set v = '[1,2]'", "update t set v = '[1]'")
	if err != nil || !strings.Contains(fmt.Sprint(trial.Result.Err), "1 != 2") {
		t.Errorf("trying: %+v, %v", trial, err)
	}
	path := backupFile(t, e)
	l.must(e, "drop table t")
	prepared, err := restorefile.PrepareRestore(t.Context(), path, path+".prepared")
	if err != nil {
		t.Fatal(err)
	}
	if err := restorefile.CheckRestorable(t.Context(), prepared.Path, model.Newest()); err != nil {
		t.Error(err)
	}
	if err := restorefile.CheckRestorable(t.Context(), prepared.Path, model.Version{Number: 2, Library: sqlite.Newest}); !errors.Is(err, model.ErrNotRestorable) {
		t.Errorf("version 2: %v", err)
	}
	l.restore(prepare(t, path))
	if r := l.one(e); r.Err != nil {
		t.Fatal(r.Err)
	}
	l.verify("verify 1")
	l.apply(e)
	verified(t, e, "verify 1")
	if got := rowsOf(t, e, "select id from vector_top_k('i', '[0,1]', 2)"); got != "2 5" {
		t.Errorf("the search finds %s", got)
	}
	if err := checkFiles(copyFiles(t, e).Dir); err != nil {
		t.Error(err)
	}
}

// The examples of the manual return the rows in their last line.
func TestVectorManual(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../../docs/vectors.md")
	if err != nil {
		t.Fatal(err)
	}
	l, e := openAt(t, model.NewestVersion)
	examples := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(manual), -1)
	if len(examples) < 4 {
		t.Fatalf("the manual has %d examples", len(examples))
	}
	for _, example := range examples {
		sql, want, isQuery := strings.Cut(example[1], "-- returns ")
		if !isQuery {
			l.must(e, sql)
		} else if got := rowsOf(t, e, sql); got != strings.ReplaceAll(strings.TrimSpace(want), ",", "") {
			t.Errorf("%s returns %s", sql, got)
		}
	}
}

// BenchmarkVectorSearch finds the nearest 10 of vectors with 768 dimensions. It reports the processor time, and the memory of
// SQLite during the search. This is the page cache of the reader, as in the scan without distances.
func BenchmarkVectorSearch(b *testing.B) {
	for _, count := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			state := uint32(1)
			random := func() argument {
				var v []byte
				for range 768 {
					state = state*1664525 + 1013904223
					v = binary.LittleEndian.AppendUint32(v, math.Float32bits(float32(int32(state)>>8)/(1<<23)))
				}
				return argument{value: v}
			}
			l, e := newLog(b), openEngine(b, Config{})
			l.bootstrap(nil)
			l.must(e, "create table t(v F32_BLOB(768)); create index i on t(libsql_vector_idx(v))")
			for range count / 200 {
				args := make([]argument, 200)
				for i := range args {
					args[i] = random()
				}
				l.statement("insert into t values (?)"+strings.Repeat(", (?)", len(args)-1), args...)
				if err := l.apply(e)[0].Err; err != nil {
					b.Fatal(err)
				}
				l.entries[len(l.entries)-1].Data = nil
			}
			wanted := random()
			for _, query := range [][2]string{
				{"scan", "select count(*) from t where v = ?"},
				{"order", "select rowid from t order by vector_distance_cos(v, ?) limit 10"}, {"top_k", "select id from vector_top_k('i', ?, 10)"},
			} {
				b.Run(query[0], func(b *testing.B) {
					var peak int64
					nearest := rows{onRow: func() error { peak = max(peak, e.config.Memory.Requests.Used()); return nil }}
					search := func() {
						nearest.rows = nil
						if _, err := e.Query(b.Context(), e.NewSessionValues(), query[1], row(wanted), &nearest); err != nil {
							b.Fatal(err)
						}
					}
					search() // maps the pages
					began := cpuTime(b)
					for b.Loop() {
						search()
					}
					b.ReportMetric((cpuTime(b)-began).Seconds()*1000/float64(b.N), "cpu-ms/op")
					b.ReportMetric(float64(peak>>10), "sqlite-KiB")
					b.Log(nearest.String())
				})
			}
		})
	}
}

// vectors returns a write of the random workload that stores vectors and distances. Some have the wrong dimensions. It has its
// own random numbers.
func vectors(serial int) string {
	w := &workload{Rand: rand.New(rand.NewPCG(*workloadSeed, uint64(serial)))}
	v := fmt.Sprintf("json_array(random() / 1e18, %g, %s)", w.NormFloat64(), w.pick("0", "1e-40", "random()", "3e38", "1, 2"))
	return "create table if not exists ve(id integer primary key, v F32_BLOB(3), d); create index if not exists vi on ve(libsql_vector_idx(v));" +
		fmt.Sprintf("replace into ve(id, v) values (%d, vector(%s)), (%d, '[1, 2, 3]');", w.IntN(8), v, w.IntN(8)) + w.pick(
		"update ve set d = vector_distance_cos(v, '[0.1, -0.2, 0.3]') returning d, vector_extract(v)",
		"update ve set d = (select sum(vector_distance_l2(o.v, ve.v)) from ve o)")
}
