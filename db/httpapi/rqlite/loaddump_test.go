package rqlite_test

import (
	"strings"
	"testing"
)

// The dumps of other programs load although a table precedes the one that it refers to. Other scripts, and later
// requests, have their foreign keys checked.
func TestLoadOtherDumps(t *testing.T) {
	const tables = `CREATE TABLE IF NOT EXISTS "animal"(id INTEGER PRIMARY KEY AUTOINCREMENT,
			owner REFERENCES keeper(id));
		INSERT INTO "animal" VALUES(1,7); CREATE TABLE keeper(id INTEGER PRIMARY KEY);
		INSERT INTO keeper (id) VALUES(7);
		DELETE FROM "sqlite_sequence"; INSERT INTO "sqlite_sequence" VALUES('animal',5);`
	api := start(t)
	post := func(path, body string) string { return send(t, api, "POST", path, body).body }
	for _, dump := range []string{
		"BEGIN TRANSACTION;\n" + tables + "\nCOMMIT;\n",
		"PRAGMA defer_foreign_keys=TRUE;\n" + tables,
		"BEGIN TRANSACTION;\nDROP TABLE IF EXISTS animal;" + tables + "COMMIT;",
		"-- File\nPRAGMA foreign_keys = off;\nBEGIN TRANSACTION;\n" + tables +
			"COMMIT TRANSACTION;\nPRAGMA foreign_keys = on;\n",
	} {
		if answer := post("/db/load", dump); strings.Contains(answer, "error") {
			t.Fatalf("%.30q: %s", dump, answer)
		}
		const content = `["SELECT owner, seq FROM animal JOIN keeper ON owner = keeper.id, sqlite_sequence"]`
		if answer := post("/db/query", content); !strings.Contains(answer, "[[7,5]]") {
			t.Errorf("%.30q gives %s", dump, answer)
		}
		for _, script := range []string{
			"BEGIN; CREATE TABLE other(a); INSERT INTO animal VALUES(2,8); COMMIT;",
			"BEGIN; CREATE TABLE other(a); DELETE FROM keeper; COMMIT;",
			"CREATE TABLE other(a REFERENCES keeper); INSERT INTO other VALUES(8);",
			"PRAGMA foreign_keys=on; BEGIN; CREATE TABLE other(a REFERENCES keeper); INSERT INTO other VALUES(8); " +
				"COMMIT;",
		} {
			if answer := post("/db/load", script); !strings.Contains(answer, "FOREIGN KEY constraint failed") {
				t.Fatalf("%s: %s", script, answer)
			}
		}
		post("/db/execute", `["DROP TABLE animal", "DROP TABLE keeper"]`)
	}
}
