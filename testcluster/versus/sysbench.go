package main

const sysbenchRows = 100_000

// readWrite has the statements of sysbench's oltp_read_write, with one table and uniform keys.
var readWrite = application{
	tables: func(string) []string {
		return []string{
			"CREATE TABLE sbtest(id INTEGER PRIMARY KEY, k INTEGER NOT NULL, c CHAR(120) NOT NULL, pad CHAR(60) NOT NULL)",
			fill("sbtest", sysbenchRows, "i + 1, i * 7919 %% %d, (100000 + i * 10007 %% 899981) || %s, %s",
				sysbenchRows, filler(113), filler(59)),
			"CREATE INDEX sbtest_k ON sbtest(k)",
		}
	},
	operations: cards(1, readAndWrite),
	conditions: func(map[string]int) []condition {
		return []condition{{query: "SELECT count(*) FROM sbtest", want: sysbenchRows}}
	},
}

func readAndWrite(t *terminal) error {
	key := func() int { return t.between(1, sysbenchRows) }
	return t.transact("read_write", func(a *attempt) {
		for range 10 {
			a.one("SELECT c FROM sbtest WHERE id = $1", key())
		}
		const rows = " FROM sbtest WHERE id BETWEEN $1 AND $2"
		for _, query := range []string{
			"SELECT c" + rows, "SELECT sum(k)" + rows, "SELECT c" + rows + " ORDER BY c",
			"SELECT DISTINCT c" + rows + " ORDER BY c",
		} {
			first := key()
			a.all(query, first, first+99)
		}
		a.exec("UPDATE sbtest SET k = k + 1 WHERE id = $1", key())
		a.exec("UPDATE sbtest SET c = $1 WHERE id = $2", t.letters(119, 119), key())
		// At READ COMMITTED, two transactions that replace one row would violate its key, so each client has its own.
		id := t.between(0, sysbenchRows/maxClients-1)*maxClients + t.id + 1
		a.exec("DELETE FROM sbtest WHERE id = $1", id)
		a.exec("INSERT INTO sbtest VALUES ($1, $2, $3, $4)", id, key(), t.letters(119, 119), t.letters(59, 59))
	})
}
