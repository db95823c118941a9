package main

// keys returns scenarios for data source names. Each driver also gets the keys of the other one.
func keys() (all []scenario) {
	for _, keys := range []string{
		"_loc=auto", "_loc=Asia/Tokyo", "_timezone=Asia/Tokyo", "_time_format=sqlite", "_time_format=datetime&_timezone=Local",
		"_time_format=string_no_monotonic", "_inttotime=1", "_texttotime=1", "_time_integer_format=unix&_inttotime=1",
		"_time_integer_format=unix_milli", "_time_integer_format=unix_micro&_inttotime=1", "_time_integer_format=unix_nano&_inttotime=1",
	} {
		all = append(all, scenario{name: keys, keys: "?" + keys, run: storing("DATETIME")})
	}
	for _, keys := range []string{
		"", "_fk=1", "_foreign_keys=true", "_foreign_keys=on&_fk=off", "_pragma=foreign_keys(1)", "_pragma=foreign_keys%3DON&_txlock=exclusive",
		"_sync=OFF&_cache_size=10&_mutex=no&cache=private&mode=rwc&unknown=1", "_pragma=busy_timeout(900)&_pragma=synchronous(0)",
		"_cslike=0&_rt=0", "mode=ro", "_query_only=1", "_pragma=query_only(true)",
		"_cslike=1", "_rt=1", "_secure_delete=1", "_defer_fk=1", "_pragma=case_sensitive_like(1)", "_dqs=0", "_txlock=never", "mode=memory",
	} {
		all = append(all, scenario{name: "the keys " + keys, keys: "?" + keys, run: func(p *program) {
			p.query("PRAGMA foreign_keys")
			p.query("PRAGMA query_only")
			p.exec("DELETE FROM t WHERE id = 1")
			p.transact(nil, commit, func() { p.query("SELECT count(*) FROM child") })
		}})
	}
	for _, name := range []string{":memory:", "", "unmapped.db"} {
		all = append(all, scenario{name: "the name " + name, run: func(p *program) {
			p.use(drivers[p.driver], name)
			p.query("SELECT 1")
		}})
	}
	return append(all, scenario{name: "other forms of the name", run: func(p *program) {
		for _, name := range []string{p.driver + ".db", "./" + p.driver + ".db?mode=ro", "file:./" + p.driver + "%2Edb"} {
			p.use(drivers[p.driver], name)
			p.exec("UPDATE t SET n = n + 1")
		}
	}}, scenario{name: "keys that are deferred before BEGIN", keys: "?_pragma=foreign_keys(1)&_fk=1", run: func(p *program) {
		p.exec("CREATE TABLE late(id REFERENCES t)")
		for _, between := range []string{"PRAGMA foreign_keys", "DELETE FROM late"} {
			p.exec("PRAGMA defer_foreign_keys=on")
			p.exec(between)
			p.transact(nil, commit, func() { p.exec("INSERT INTO late VALUES (77)") })
		}
	}}, scenario{name: "the pragma busy_timeout", run: func(p *program) {
		p.query("PRAGMA busy_timeout = 1500")
		p.query("PRAGMA busy_timeout")
	}})
}
