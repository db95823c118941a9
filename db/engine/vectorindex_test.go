package engine

import (
	"strings"
	"testing"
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
				l, e := openAt(t, NewestVersion)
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
		"(libsql_vector_idx(e))":                                                             false,
		"libsql_vector_idx((e))":                                                             false,
		"k, libsql_vector_idx(e)":                                                            false,
	} {
		for _, version := range []uint32{3, NewestVersion} {
			l, e := openAt(t, version)
			l.must(e, "create table t(k, e f32_blob(2))")
			if r := l.run(e, "create index i on t("+terms+")"); (r.Err == nil) != (valid || version == 3) {
				t.Errorf("version %d: an index on %s returns %v", version, terms, r.Err)
			}
		}
	}
}
