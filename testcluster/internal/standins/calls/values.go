package main

import (
	"database/sql"
	"math"
	"time"
)

var (
	leap = time.Date(2024, 2, 29, 12, 0, 0, 120_000_000, time.UTC)

	declaredTypes = []string{
		"", "INTEGER", "BIGINT", "TEXT", "VARCHAR(20)", "CLOB", "BLOB", "REAL", "DOUBLE PRECISION", "NUMERIC", "DECIMAL(10,2)",
		"BOOLEAN", "BOOL", "DATE", "DATETIME", "TIMESTAMP", "TIMESTAMP(3)", "TIMESTAMP WITH TIME ZONE", "TIME", "JSON",
	}
	storedValues = []any{
		nil, 0, 1, 2, -1, true, uint8(7), int64(math.MinInt64), 1709208000, 1709208000120, 1.5, float32(0.25), math.NaN(), math.Inf(1),
		"", "text", "a\x00b", "\xff", "12", []byte(nil), []byte{}, []byte{0, 1}, new("pointer"), (*int)(nil), sql.NullString{},
		leap, leap.Truncate(time.Second), leap.In(time.FixedZone("CET", 3600)), leap.In(time.FixedZone("", -5400)), time.Time{},
		leap.AddDate(9000, 0, 0), sql.NullTime{Time: leap, Valid: true},
		"2024-02-29", "2024-02-29 12:00", "2024-02-29T12:00:00", "2024-02-29 12:00:00.5", "2024-02-29T12:00:00Z",
		"2024-02-29 12:00:00+02:00", "2024-02-29 12:00:00 +0100 CET m=+0.5", "2024-02-29 12:00:00+02", "2024-02-30",
		leap.In(time.FixedZone("LMT", 3208)), leap.In(time.FixedZone("LMT", -17762)), leap.AddDate(500, 0, 0).UnixMilli(),
		uint64(math.MaxUint64), struct{}{}, []int{1},
	}
)

// values returns a scenario for each declared type.
func values() (all []scenario) {
	for _, declared := range declaredTypes {
		all = append(all, scenario{name: "values of the type " + declared, run: storing(declared)})
	}
	return append(all,
		scenario{name: "extremes have no type", run: func(p *program) {
			p.exec("CREATE TABLE v(at DATETIME, flag BOOLEAN); INSERT INTO v VALUES ('2024-02-29 12:00:00', 1)")
			const text = "SELECT max(at), min(flag) AS least, (SELECT max(at) FROM v), at, (SELECT at FROM v) FROM v"
			p.query(text)
			p.transact(nil, commit, func() { p.query(text) })
			p.transact(&sql.TxOptions{ReadOnly: true}, commit, func() { p.query(text) })
		}},
		scenario{name: "a type in lower case", run: func(p *program) {
			p.exec("CREATE TABLE v(at datetime, name varchar(5), n integer); INSERT INTO v VALUES ('2024-02-29', 'a', 1)")
			p.query("SELECT * FROM v")
		}},
		scenario{name: "no rows", run: func(p *program) { p.query("SELECT *, 1 FROM t WHERE 0") }},
	)
}

// storing returns a function that stores all values in a column, and reads them with and without its type.
func storing(declared string) func(*program) {
	return func(p *program) {
		p.exec("CREATE TABLE v(x " + declared + ")")
		p.transact(nil, commit, func() {
			for _, value := range storedValues {
				p.exec("INSERT INTO v VALUES (?)", value)
			}
		})
		for i := range storedValues { // the first row determines the types of columns
			p.query("SELECT x, +x FROM v WHERE rowid = ?", i+1)
		}
		p.query("SELECT rowid FROM v WHERE x = ?", leap)
	}
}
