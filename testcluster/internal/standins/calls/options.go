package main

// options are scenarios that depend on how SQLite was compiled, and on its process.
var options = []scenario{
	{name: "compile options", run: func(p *program) {
		var list string
		check(p.db.QueryRow("SELECT group_concat(compile_options, ' ') FROM pragma_compile_options").Scan(&list))
		p.print(list)
	}},
	{name: "defaults", run: func(p *program) {
		for _, name := range []string{"foreign_keys", "recursive_triggers", "busy_timeout", "secure_delete"} {
			p.query("PRAGMA " + name)
		}
	}},
	{name: "a new database", run: func(p *program) {
		p.use(drivers[p.driver], "empty.db")
		p.query("PRAGMA schema_version")
	}},
	{name: "patterns and blobs", run: func(p *program) {
		p.exec("CREATE TABLE v(x TEXT); CREATE INDEX plain ON v(x); CREATE INDEX folded ON v(x COLLATE NOCASE)")
		p.exec("CREATE TRIGGER r AFTER INSERT ON v WHEN new.x GLOB 'a*' BEGIN UPDATE t SET n = n + 1; END")
		for _, value := range []any{"ab", []byte("ab"), []byte("AB"), []byte("a\x00b"), []byte{}, []byte("é"), nil} {
			p.exec("INSERT INTO v VALUES (?)", value)
		}
		search := func() {
			for _, pattern := range []any{"a%", "a*", "_", "", []byte("%b"), nil} {
				for _, test := range []string{"LIKE ?", "NOT LIKE ?", "GLOB ?", "LIKE ? ESCAPE 'a'"} {
					p.query("SELECT sum(1 << rowid) FROM v WHERE x "+test, pattern)
				}
			}
		}
		search()
		p.transact(nil, commit, search)
		p.exec("DELETE FROM v WHERE x NOT LIKE '%b'")
		p.transact(nil, commit, func() { p.exec("UPDATE v SET x = x WHERE x LIKE 'a%'") })
		p.query("SELECT x, n FROM v, t ORDER BY 1, 2")
	}},
	{name: "a blob in a partial index", run: func(p *program) {
		p.exec("CREATE TABLE v(x); CREATE INDEX part ON v(x) WHERE x LIKE 'a%'; INSERT INTO v VALUES (x'61')")
	}},
	{name: "recursive triggers", keys: "?_rt=1&_pragma=recursive_triggers(1)", run: func(p *program) {
		p.exec("CREATE TRIGGER r AFTER DELETE ON t BEGIN INSERT INTO child VALUES (NULL); END")
		const replace = "REPLACE INTO t VALUES (2, 'b', 2); SELECT count(*) FROM child"
		p.query(replace)
		p.transact(nil, commit, func() { p.query(replace + "; PRAGMA recursive_triggers=off; " + replace) })
		p.query(replace)
		p.transact(nil, rollback, func() { p.exec("PRAGMA recursive_triggers=on") })
		p.query(replace)
	}},
	{name: "local time", run: func(p *program) { p.query("SELECT datetime(0, 'unixepoch', 'localtime')") }},
	{name: "texts in double quotes", run: func(p *program) {
		p.exec(`CREATE TABLE v(x); INSERT INTO v VALUES ("one")`)
		p.transact(nil, commit, func() { p.exec(`UPDATE v SET x = x || "two" WHERE x = "one"`) })
		p.query(`SELECT "x", "three" FROM v`)
	}},
	{name: "fast secure deletion", run: func(p *program) { p.exec("PRAGMA secure_delete=fast") }},
}
