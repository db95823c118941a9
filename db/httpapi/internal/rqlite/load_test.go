package rqlite_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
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

// Another program's ON DELETE actions load only after a setting has decided whether they run. The cluster's own dumps
// and backups need none.
func TestLoadActions(t *testing.T) {
	const schema = `CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE);
		INSERT INTO p VALUES(1); INSERT INTO c VALUES(1);`
	path := filepath.Join(t.TempDir(), "app.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	failed := errors.Join(conn.Exec(schema), conn.Close())
	file, err := os.ReadFile(path)
	if err = errors.Join(failed, err); err != nil {
		t.Fatal(err)
	}
	others := []string{
		string(file), schema, "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n" + schema + "COMMIT;\n",
		strings.Replace(schema, "ON DELETE CASCADE", "on /* gone */ delete\nset null", 1),
	}
	withSites(t, whole.Options{Nodes: 1, RealTime: true}, func(t *testing.T, c *whole.Cluster, sites []site) {
		api := sites[1]
		connector := c.Nodes()[0].DB().Connector()
		defer connector.Close()
		session, err := connector.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		const counted = `{"results":[{"columns":["count(p)"],"types":["integer"],"values":[[`
		loads := func(content, children string) {
			t.Helper()
			run(t, api, []step{
				{"POST", "/db/load", content, 200, `{"results":[`},
				{"POST", "/db/execute", `["REPLACE INTO p VALUES(1)"]`, 200, `{"results":[{"last_insert_id":1`},
				{"POST", "/db/query", `["SELECT count(p) FROM c"]`, 200, counted + children + `]]`},
				{"POST", "/db/execute", `["DROP TABLE c", "DROP TABLE p"]`, 200, `{"results":[{`},
			})
		}
		for _, content := range others {
			got := send(t, api, "POST", "/db/load", content)
			if got.status != 400 || !strings.Contains(got.body, "`rsqld set sql.foreign_keys.default=off`") {
				t.Errorf("%.30q gets %d %s", content, got.status, got.body)
			}
			run(t, api, []step{{"POST", "/db/query", `["SELECT * FROM p"]`, 200, `{"results":[{"error":"no such table`}})
		}
		loads(strings.Replace(schema, "ON DELETE CASCADE", "CHECK (p <> 'on delete cascade')", 1), "1")

		send(t, api, "POST", "/db/execute", schema)
		dump, backup := send(t, api, "GET", "/db/backup?fmt=sql", "").body, send(t, api, "GET", "/db/backup", "").body
		loads(backup, "0")
		loads(dump, "0")
		loads("\ufeff"+strings.ReplaceAll(dump, "\n", "\r\n"), "0")

		for value, children := range map[string]string{"on": "0", "off": "1"} {
			setting := map[string]string{"sql.foreign_keys.default": value}
			if _, err := control.New(session.Control).Set(t.Context(), setting); err != nil {
				t.Fatal(err)
			}
			for _, content := range others {
				loads(content, children)
			}
		}
	})
}
