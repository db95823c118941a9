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
			"BEGIN; CREATE TABLE main.other(a); INSERT INTO main.animal VALUES(2,8); COMMIT;",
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

// A script in the form of a dump has its foreign keys checked at its end, unless it turns them off or has an order that
// needs them off.
func TestLoadViolatedKeys(t *testing.T) {
	const (
		keeper  = "CREATE TABLE keeper(id INTEGER PRIMARY KEY, name, boss REFERENCES keeper);"
		animal  = `CREATE TABLE animal(owner, FOREIGN KEY(owner) REFERENCES "Keeper"(id));`
		named   = "CREATE TABLE animal(owner REFERENCES keeper (name));"
		index   = "CREATE UNIQUE INDEX IF NOT EXISTS names ON keeper(name);"
		keepers = "INSERT INTO keeper VALUES(7, 'Ann', 9); INSERT INTO keeper VALUES(9, 'Bob', NULL);"
		owned   = "INSERT INTO animal VALUES(7);"
		orphan  = "INSERT INTO animal VALUES(8);"
	)
	qualified := strings.NewReplacer("TABLE ", "TABLE main.", "INTO ", `INTO "Main".`).Replace
	many := strings.Repeat(owned, 5000)
	api := start(t)
	post := func(path, body string) string { return send(t, api, "POST", path, body).body }
	for name, c := range map[string]struct {
		pragma, statements string
		refused            bool
	}{
		"parents first":       {"", keeper + keepers + animal + owned, false},
		"children first":      {"", animal + keeper + owned + keepers, false},
		"orphan":              {"", keeper + keepers + animal + orphan, true},
		"orphan first":        {"", animal + keeper + orphan + keepers, true},
		"orphan in one table": {"", keeper + animal + "INSERT INTO keeper VALUES(7, 'Ann', 9);", true},
		"orphan, other index": {"", keeper + keepers + animal + orphan + index, true},
		"orphan, deferred":    {"PRAGMA defer_foreign_keys=ON;", keeper + keepers + animal + orphan, true},
		"orphan, off":         {"PRAGMA foreign_keys=OFF;", keeper + keepers + animal + orphan, false},
		"orphan among many":   {"", keeper + "INSERT INTO keeper(id) VALUES(7);" + animal + many + orphan, true},
		"late table":          {"", animal + owned + keeper + keepers, false},
		"qualified, late":     {"", qualified(animal + owned + keeper + keepers), false},
		"qualified, children": {"", qualified(animal + keeper + owned + keepers), false},
		"qualified, orphan":   {"", qualified(keeper + keepers + animal + orphan), true},
		"late index":          {"", keeper + keepers + named + "INSERT INTO animal VALUES('Ann');" + index, false},
		"many children first": {"", animal + keeper + many + orphan + keepers, false},
	} {
		answer, want := post("/db/load", c.pragma+"BEGIN;"+c.statements+"COMMIT;"), "[[2]]"
		if c.refused {
			want = "[[0]]"
		}
		tables := post("/db/query", `["SELECT count(*) FROM sqlite_schema WHERE type = 'table'"]`)
		if strings.Contains(answer, "FOREIGN KEY constraint failed") != c.refused || !strings.Contains(tables, want) {
			t.Errorf("%s: %s, and the tables are %s", name, answer, tables)
		}
		post("/db/execute", `["DROP TABLE IF EXISTS animal", "DROP TABLE IF EXISTS keeper"]`)
	}
}

// The error for a dump with a virtual table names the command that loads it.
func TestLoadVirtualTable(t *testing.T) {
	api := start(t)
	for _, schema := range []string{"sqlite_master", "sqlite_schema"} {
		dump := "BEGIN TRANSACTION;\nPRAGMA writable_schema=ON;\nINSERT INTO " + schema +
			"(type,name,tbl_name,rootpage,sql)VALUES('table','a','a',0,'CREATE VIRTUAL TABLE a using fts5(x)');" +
			"COMMIT;"
		if answer := send(t, api, "POST", "/db/load", dump).body; !strings.Contains(answer, "`rsqld restore FILE`") {
			t.Error(answer)
		}
	}
}
