package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// INSERT … SELECT * has the result of the same INSERT with a list of columns, also in a trigger.
func TestCopiedVectors(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		from, rows string
		fits       bool
	}{
		{"f32_blob(3)", "(1, vector('[1,2,3]'))", false},
		{"blob", "(1, vector('[1,2]')), (2, vector('[1,2,3]'))", false},
		{"blob", "(1, vector('[1,2]'))", true},
		{"f32_blob(2)", "(1, vector('[1,2]'))", true},
		{"f32_blob(3)", "(1, null)", true},
	} {
		for _, suffix := range []string{"", " without rowid"} {
			for _, copying := range []string{"insert into b select id, e from a", "insert into b select * from a", "insert into go values(1)"} {
				l, e := openAt(t, model.NewestVersion)
				l.must(e, "create table a(id integer primary key, e "+test.from+")"+suffix, "create index ae on a(libsql_vector_idx(e))",
					"create table b(id integer primary key, e f32_blob(2))"+suffix, "create index be on b(libsql_vector_idx(e))",
					"create table go(x); create trigger g after insert on go begin insert into b select * from a; end",
					"insert into a values "+test.rows)
				r := l.run(e, copying)
				refused := r.Err != nil && strings.Contains(r.Err.Error(), "dimensions are different: 3 != 2")
				if empty := rowsOf(t, e, "select count(*) from b") == "0"; refused == test.fits || empty == test.fits {
					t.Errorf("%+v%s: %s returns %v, and the table is empty: %t", test, suffix, copying, r.Err, empty)
				}
			}
		}
	}
}

// Since version 4, an index that libSQL refuses or reads differently is refused.
func TestMisspelledVectorIndex(t *testing.T) {
	t.Parallel()
	for terms, valid := range map[string]bool{
		"libsql_vector_idx(e, 'metric=l2', 'compress_neighbors=float8', 'MAX_NEIGHBORS=20')": true,
		"libsql_vector_idx(e, 'metric = l2')":                                                false,
		"libsql_vector_idx(e, 'metrik=l2')":                                                  false,
		"libsql_vector_idx(e, 'compress_neighbors=float8,metric=l2')":                        false,
		"libsql_vector_idx(e, 'metric= l2')":                                                 false,
		"(libsql_vector_idx(e))":                                                             false,
		"libsql_vector_idx((e))":                                                             false,
		"k, libsql_vector_idx(e)":                                                            false,
	} {
		for _, version := range []uint32{3, model.NewestVersion} {
			l, e := openAt(t, version)
			l.must(e, "create table t(k, e f32_blob(2))")
			if r := l.run(e, "create index i on t("+terms+")"); (r.Err == nil) != (valid || version == 3) {
				t.Errorf("version %d: an index on %s returns %v", version, terms, r.Err)
			}
		}
	}
}

// RAISE(FAIL) does not keep vectors that a trigger has copied without a check. Version 3 keeps them.
func TestCopiedVectorsBeforeFail(t *testing.T) {
	t.Parallel()
	const schema = `create table a(id integer primary key, e f32_blob(3)); create index ae on a(libsql_vector_idx(e));
		create table b(id integer primary key, e f32_blob(2)); create index be on b(libsql_vector_idx(e));
		insert into a values(1, '[1,2,3]'); create table go(x);
		create trigger g after insert on go begin insert into b select * from a; select raise(fail, 'stop'); end`
	for version, want := range map[uint32]string{3: "1", model.NewestVersion: "0"} {
		l, e := openAt(t, version)
		l.must(e, schema)
		x := l.begin(e)
		if _, err := x.try("insert into go values(1)"); !errors.Is(err, model.ErrTransactionOver) {
			x.finish()
		}
		l.must(e, "select 1")
		inTransaction := rowsOf(t, e, "select count(*) from b")
		l.must(e, "delete from b")
		r := l.run(e, "insert into go values(1)")
		if got := rowsOf(t, e, "select count(*) from b"); got != want || inTransaction != want || r.Err == nil {
			t.Errorf("version %d keeps %s rows of a transaction, and %s after %v", version, inTransaction, got, r.Err)
		}
	}
}

// The rowid of a search is the rank if its table has none, and no column hides that of the table.
func TestSearchedIDs(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table k(key primary key, v) without rowid;
		create index ki on k(libsql_vector_idx(v, 'metric=l2'));
		insert into k values ('a', '[3]'), ('b', '[2]'), ('c', '[1]');
		create table r(_rowid_, v); create index ri on r(libsql_vector_idx(v)); insert into r values (7, '[1]')`)
	for query, want := range map[string]string{
		"rowid, id from vector_top_k('ki', '[0]', 3) order by rowid": "1|c 2|b 3|a",
		"id from vector_top_k('Main.ki', '[0]', 1)":                  "c",
		"id from vector_top_k('ri', '[1]', 1)":                       "1",
	} {
		if got := answerOf(t, e, "select "+query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
