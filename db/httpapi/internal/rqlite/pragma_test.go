package rqlite_test

import "testing"

// After a pragma has ended with its request, a drop or a renaming that needs it fails.
func TestEndedPragmas(t *testing.T) {
	const (
		done    = `{"results":[{`
		failed  = `{"results":[{"error":"`
		drop    = failed + `FOREIGN KEY constraint failed: rows of \"c\" have lost their parents`
		rename  = failed + `renaming the table \"q\" may change views and triggers, because PRAGMA legacy_alter_table`
		oneRow  = `{"results":[{"columns":["x"],"types":["integer"],"values":[[1]]}]}`
		execute = "/db/execute"
	)
	run(t, start(t), []step{
		{"POST", execute, `["CREATE TABLE p(x PRIMARY KEY)", "CREATE TABLE c(x REFERENCES p ON DELETE CASCADE)",
			"INSERT INTO p VALUES(1)", "INSERT INTO c VALUES(1)"]`, 200, `{"results":[{},{},{"last_insert_id":1`},
		{"POST", execute, `["PRAGMA foreign_keys=off", "PRAGMA legacy_alter_table=on", "CREATE TABLE q(x)"]`, 200, done + "},{},{"},
		{"POST", execute, `["DROP TABLE p"]`, 200, drop},
		{"POST", execute, `["CREATE VIEW v AS SELECT * FROM q", "ALTER TABLE q RENAME TO r"]`, 400, rename},
		{"POST", "/db/query", `["SELECT x FROM c"]`, 200, oneRow},
		{"POST", execute, `["PRAGMA legacy_alter_table=off"]`, 200, done + "}]}"},
		{"POST", execute, `["ALTER TABLE q RENAME TO r"]`, 200, done + "}]}"},
		{"POST", execute, `["DROP TABLE r"]`, 200, done + "}]}"},
		{"POST", execute, `["PRAGMA foreign_keys=off", "DROP TABLE p"]`, 200, done + "},{}]}"},
		{"POST", "/db/query", `["SELECT x FROM c"]`, 200, oneRow},
	})
}

// A deferral applies to the next write of its request, and to no later request.
func TestDeferral(t *testing.T) {
	const execute, on = "/db/execute", `"PRAGMA defer_foreign_keys=on"`
	run(t, start(t), []step{
		{"POST", execute, `["CREATE TABLE p(x PRIMARY KEY)", "CREATE TABLE c(x REFERENCES p)"]`, 200,
			`{"results":[{},{}]}`},
		{"POST", execute, "[" + on + "]", 200, `{"results":[{}]}`},
		{"POST", execute, `["INSERT INTO c VALUES(1); INSERT INTO p VALUES(1)"]`, 200,
			`{"results":[{"error":"FOREIGN KEY constraint failed`},
		{"POST", execute, `["PRAGMA defer_foreign_keys=off"]`, 200, `{"results":[{}]}`},
		{"POST", execute, "[" + on + `, "INSERT INTO c VALUES(1); INSERT INTO p VALUES(1)"]`, 200,
			`{"results":[{},{"last_insert_id":1`},
	})
}

// As in rqlite, a string may have double quotes at every path.
func TestQuotedStrings(t *testing.T) {
	const inserted = `{"results":[{"last_insert_id":`
	run(t, start(t), []step{
		{"POST", "/db/execute", `["CREATE TABLE foo(name)"]`, 200, `{"results":[{}]}`},
		{"POST", "/db/execute", `["INSERT INTO foo VALUES(\"fiona\")"]`, 200, inserted + "1"},
		{"POST", "/db/execute?transaction", `["INSERT INTO foo VALUES(\"fiona\")"]`, 200, inserted + "2"},
		{"POST", "/db/request", `[["INSERT INTO foo SELECT \"fiona\" WHERE ?", 1]]`, 200, inserted + "3"},
		{"POST", "/db/execute?queue", `["INSERT INTO foo VALUES(\"fiona\")"]`, 200, `{"results":[`},
		{"POST", "/db/load", `INSERT INTO foo VALUES("fiona");`, 200, `{"results":[{`},
		{"POST", "/db/query?level=strong", `["SELECT count(*) n FROM foo WHERE name = \"fiona\""]`, 200,
			`{"results":[{"columns":["n"],"types":["integer"],"values":[[5]]}]}`},
	})
}
