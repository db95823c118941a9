package dump

import (
	"strings"
	"testing"
)

// Only the tables that belong to a vector index of a dump are left out, however their names are written.
func TestWithoutVectorGraphs(t *testing.T) {
	const (
		options = "CREATE TABLE IF NOT EXISTS libsql_vector_meta_shadow(name, metadata);INSERT INTO libsql_vector_meta_shadow VALUES('a b', X'01');"
		graph   = `CREATE TABLE "A b_shadow"(k);insert into 'a b_shadow' values(1);CREATE INDEX IF NOT EXISTS i ON [a b_shadow] (k);`
		index   = "CREATE INDEX IF NOT EXISTS `a b` ON t ( LIBSQL_VECTOR_IDX (v));"
		others  = "CREATE TABLE t(v);CREATE TABLE t_shadow(k);INSERT INTO t_shadow VALUES('; CREATE TABLE libsql_vector_meta_shadow(a);');" +
			"CREATE INDEX t2 ON t(libsql_vector_idx);CREATE TABLE t2_shadow(k);"
	)
	for script, want := range map[string]string{
		others + options + graph + index + "COMMIT": others + index + "COMMIT",
		index + graph + options + others:            index + others,
		others + graph + index:                      others + graph + index,
		"DROP TABLE libsql_vector_meta_shadow; -- ": "DROP TABLE libsql_vector_meta_shadow; -- ",
	} {
		if got := WithoutVectorGraphs(script); got != want {
			t.Errorf("%s\n got %s\nwant %s", script, got, want)
		}
	}
}

// Any script loses only whole statements, and none a second time.
func FuzzWithoutVectorGraphs(f *testing.F) {
	f.Add("CREATE INDEX i ON t(libsql_vector_idx(v)); INSERT INTO i_shadow VALUES(1); SELECT ';")
	f.Fuzz(func(t *testing.T, rest string) {
		got := WithoutVectorGraphs("SELECT 1;CREATE TABLE " + graphOptions + "(a);" + rest)
		if !strings.HasPrefix(got, "SELECT 1;") || len(got) > len("SELECT 1;"+rest) || WithoutVectorGraphs(got) != got {
			t.Errorf("%q becomes %q", rest, got)
		}
	})
}
