package rqlite_test

import (
	"os"
	"testing"
)

// The dump and the file of a libSQL database load without the tables of its vector index, and a search has libSQL's result.
func TestLoadLibSQL(t *testing.T) {
	api := start(t)
	for _, name := range []string{"libsql.sql", "libsql.sqlite.gz"} {
		content, err := os.ReadFile("../../../dump/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		query := func(sql, want string) step {
			return step{"POST", "/db/query", `["SELECT group_concat(x) AS x FROM (` + sql + `)"]`, 200,
				`{"results":[{"columns":["x"],"types":["text"],"values":[["` + want + `"]]}]}`}
		}
		run(t, api, []step{
			{"POST", "/db/load", string(content), 200, `{"results":[`},
			query("SELECT name AS x FROM sqlite_schema WHERE name NOT LIKE '%rsqld%'", "movie,movie_idx"),
			query("SELECT id AS x FROM vector_top_k('movie_idx', '[3,0.5]', 3)", "1,2,3"),
			query("SELECT count(*) AS x FROM movie", "4"), // libSQL leaves the index empty, whose entries SQLite counts
			{"POST", "/db/execute", `["DROP TABLE movie"]`, 200, `{"results":[{`},
		})
	}
}
