package sqlite

import (
	"errors"
	"fmt"

	"modernc.org/libc"
)

// SelfTest checks, on private in-memory databases, the undocumented properties of the library on which
// deterministic execution depends: the clock, the random generator, local time, the reset of the connection's counters,
// step counts, the schema stamp, statement journals, the state of full-text tables in memory and the exclusion of
// extensions. If it returns an error, the program must not apply entries. The first call takes a few milliseconds, and
// later ones return its result.
func (l *Library) SelfTest() error { return l.selfTest() }

func (l *Library) runSelfTest() error {
	// The other tests read structures that another SQLite may not have.
	if err := l.testVersion(); err != nil {
		return fmt.Errorf("%w; %s", err, DescribeBuild())
	}
	var errs []error
	for _, t := range []struct {
		name string
		run  func() error
	}{
		{"source", l.testSource},
		{"clock", l.onConn(testClock)},
		{"random", l.onConn(testRandom)},
		{"standard library", l.onConn(testStandardLibrary)},
		{"local time", l.onConn(testLocaltime)},
		{"state reset", l.onConn(testCounters)},
		{"step count", l.onConn(testSteps)},
		{"schema stamp", l.onConn(testStamp)},
		{"foreign keys", l.onConn(testForeignKeys)},
		{"deferred foreign keys", l.onConn(testDeferred)},
		{"legacy alter table", l.onConn(testLegacyAlterTable)},
		{"statement journal", l.onConn(testJournal)},
		{"factoring", l.onConn(testFactoring)},
		{"full-text tables", l.onConn(testFullText)},
		{"extensions", l.testExtensions},
		{"fingerprint", func() error { _, err := l.samples(); return err }},
		{"rounding", func() error { _, err := l.rounding(); return err }},
	} {
		if err := t.run(); err != nil {
			errs = append(errs, fmt.Errorf("sqlite self-test: %s: %w", t.name, err))
		}
	}
	if errs != nil {
		return fmt.Errorf("%w; %s", errors.Join(errs...), DescribeBuild())
	}
	return nil
}

// onConn returns a function that runs a test on a new connection.
func (l *Library) onConn(test func(*Conn, *Clock) error) func() error {
	return func() (err error) {
		clock := NewClock()
		c, err := Open(":memory:", Options{Library: l, Create: true, Clock: clock})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		return test(c, clock)
	}
}

// expect returns an error if the result of an internal query is not want.
func (c *Conn) expect(sql, want string) error {
	got, err := c.queryText(sql)
	if err != nil {
		return fmt.Errorf("%s: %w", sql, err)
	}
	if got != want {
		return fmt.Errorf("%s: got %q, want %q", sql, got, want)
	}
	return nil
}

// testSource checks that the linked library has the source ID of the imported constants and was built with mutexes.
func (l *Library) testSource() error {
	tls := libc.NewTLS()
	defer tls.Close()
	if got := goString(l.SourceID(tls)); got != l.Revision {
		return fmt.Errorf("the linked source is %q, the constants are of %q", got, l.Revision)
	}
	if l.Threadsafe(tls) == 0 {
		return errors.New("sqlite was built without mutexes")
	}
	return nil
}

// testClock checks that all SQL functions for the current time use the connection's clock.
func testClock(c *Conn, clock *Clock) error {
	clock.SetUnixNano(981173106_789_999_999) // 2001-02-03 04:05:06.789, truncated to milliseconds
	return errors.Join(
		c.expect("SELECT strftime('%Y-%m-%dT%H:%M:%fZ', 'now')", "2001-02-03T04:05:06.789Z"),
		c.expect("SELECT CURRENT_TIMESTAMP", "2001-02-03 04:05:06"),
		c.expect("SELECT CURRENT_DATE || CURRENT_TIME", "2001-02-0304:05:06"),
		c.expect("SELECT unixepoch()", "981173106"),
		c.expect("SELECT round(julianday(), 6)", "2451943.670217"),
	)
}

// testRandom checks that random() and randomblob() return the numbers of the seeded generator.
func testRandom(c *Conn, _ *Clock) error {
	const seed = 42
	g := generator{mode: predictable, seed: seed}
	first, second := randomInt64(g.next()), randomInt64(g.next())
	blob := make([]byte, 11)
	g.fill(blob)
	want := fmt.Sprintf("%d %d %X", first, second, blob)
	for range 2 {
		c.SeedRandom(seed)
		if err := c.expect("SELECT random() || ' ' || random() || ' ' || hex(randomblob(11))", want); err != nil {
			return err
		}
	}
	return nil
}

// testLocaltime checks that local time is UTC, and that SQLite uses this package's function to compute it.
func testLocaltime(c *Conn, _ *Clock) error {
	before := c.lib.localtimeCalls.Load()
	err := errors.Join(
		c.expect("SELECT datetime('2024-07-01 12:00', 'localtime')", "2024-07-01 12:00:00"),
		c.expect("SELECT datetime('2024-12-31 23:59:59', 'utc')", "2024-12-31 23:59:59"),
	)
	if err == nil && c.lib.localtimeCalls.Load() < before+2 {
		err = errors.New("sqlite uses the operating system's local time")
	}
	return err
}

// testCounters checks that SetCounters sets the three counters.
func testCounters(c *Conn, _ *Clock) error {
	const counters = "SELECT last_insert_rowid() || ' ' || changes() || ' ' || total_changes()"
	if err := c.Exec("CREATE TABLE t(a); INSERT INTO t VALUES (1), (2), (3); INSERT INTO t VALUES (4)"); err != nil {
		return err
	}
	if err := c.expect(counters, "4 1 4"); err != nil {
		return err
	}
	c.SetCounters(Counters{7, 8, 9})
	return c.expect(counters, "7 8 9")
}

// testSteps checks that the number of progress calls is the same for the same query, and that TopLevel reports true in
// all of them.
func testSteps(c *Conn, _ *Clock) error {
	const query = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000) SELECT sum(i) FROM n"
	var calls, top [2]int
	for run := range calls {
		c.SetProgress(100, func() bool {
			calls[run]++
			if c.TopLevel() {
				top[run]++
			}
			return false
		})
		if err := c.runOnce(query); err != nil {
			return err
		}
	}
	c.SetProgress(0, nil)
	if calls[0] == 0 || calls != top || calls[0] != calls[1] {
		return fmt.Errorf("two runs made %d progress calls, %d of them at the top level", calls, top)
	}
	return nil
}

// runOnce runs a cached statement until it returns no more rows.
func (c *Conn) runOnce(sql string) error {
	s, _, err := c.Cached(sql)
	if err != nil {
		return err
	}
	defer s.Release()
	for {
		if row, err := s.Step(); err != nil || !row {
			return err
		}
	}
}

// testStamp checks that the schema stamp changes if and only if the schema changes.
func testStamp(c *Conn, _ *Clock) error {
	if err := c.Exec("CREATE TABLE t(a)"); err != nil {
		return err
	}
	before := c.SchemaStamp()
	if err := c.Exec("INSERT INTO t VALUES (1)"); err != nil {
		return err
	}
	if c.SchemaStamp() != before {
		return errors.New("an insert changes the schema stamp")
	}
	if err := c.Exec("CREATE INDEX i ON t(a)"); err != nil {
		return err
	}
	if c.SchemaStamp() == before {
		return errors.New("a new index does not change the schema stamp")
	}
	return nil
}

// testForeignKeys checks that SetForeignKeys also has an effect inside a transaction and on cached statements.
func testForeignKeys(c *Conn, _ *Clock) error {
	if err := c.Exec("CREATE TABLE t(a REFERENCES t(b), b UNIQUE); BEGIN"); err != nil {
		return err
	}
	for _, on := range []bool{false, true, false, true} {
		c.SetForeignKeys(on)
		if err := c.expect("PRAGMA foreign_keys", map[bool]string{false: "0", true: "1"}[on]); err != nil {
			return err
		}
		if err := c.runOnce("INSERT INTO t(a) VALUES (1)"); (err != nil) != on {
			return fmt.Errorf("with foreign keys %t, a row that violates one: %v", on, err)
		}
	}
	return nil
}

// testDeferred checks that DeferredFKs reports violations of deferred foreign keys.
func testDeferred(c *Conn, _ *Clock) error {
	if err := c.Exec(`PRAGMA foreign_keys=1;
		CREATE TABLE p(i INTEGER PRIMARY KEY);
		CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED);
		BEGIN`); err != nil {
		return err
	}
	for _, step := range []struct {
		sql  string
		want bool
	}{
		{"SELECT 1", false},
		{"INSERT INTO c VALUES (7)", true},
		{"INSERT INTO p VALUES (7)", false},
	} {
		if err := c.Exec(step.sql); err != nil {
			return err
		}
		n, err := c.DeferredFKs()
		if err != nil {
			return err
		}
		if (n != 0) != step.want {
			return fmt.Errorf("after %q: status %d", step.sql, n)
		}
	}
	return c.Exec("COMMIT")
}

// testLegacyAlterTable checks that SetLegacyAlterTable sets the flag of the pragma.
func testLegacyAlterTable(c *Conn, _ *Clock) error {
	c.SetLegacyAlterTable(true)
	if err := c.expect("PRAGMA legacy_alter_table", "1"); err != nil {
		return err
	}
	c.SetLegacyAlterTable(false)
	return c.expect("PRAGMA legacy_alter_table", "0")
}

// testJournal checks that HasJournal reports whether SQLite undoes a statement that fails at its second row. The statements
// differ only in a constraint that does not fail, or in Options.WholeStatements, so that no other bit can pass the test.
func testJournal(c *Conn, _ *Clock) error {
	if err := c.Exec("CREATE TABLE plain(a INTEGER) STRICT; CREATE TABLE checked(a INTEGER NOT NULL) STRICT; BEGIN"); err != nil {
		return err
	}
	c.SetAuthorizer("", func(Action) Decision { return Allow })
	for _, t := range []struct {
		table, rows    string
		whole, journal bool
	}{{"plain", "0", true, true}, {"plain", "1", false, false}, {"checked", "0", false, true}} {
		if t.whole && c.basic {
			continue
		}
		c.wholeStatements = t.whole
		s, _, err := c.Prepare("INSERT INTO " + t.table + " VALUES (1), ('text')")
		if err != nil {
			return err
		}
		_, failure := s.Step()
		journal := s.HasJournal()
		s.Release()
		if failure == nil || journal != t.journal {
			return fmt.Errorf("an insert into table %s: journal %t, error %v", t.table, journal, failure)
		}
		if err := c.expect("SELECT count(*) FROM "+t.table, t.rows); err != nil {
			return err
		}
	}
	return nil
}

// testFullText checks that a rollback also restores the options of a full-text table in memory.
func testFullText(c *Conn, _ *Clock) error {
	const best = "SELECT rowid FROM f WHERE f MATCH 'x' ORDER BY rank LIMIT 1"
	err := c.Exec("CREATE VIRTUAL TABLE f USING fts5(a, b); INSERT INTO f VALUES ('x x', ''), ('', 'x x'), ('', '')")
	for _, undo := range []string{"ROLLBACK", "ROLLBACK TO s; PRAGMA integrity_check; COMMIT"} {
		err = errors.Join(err,
			c.Exec("BEGIN; SAVEPOINT s; INSERT INTO f(f, rank) VALUES ('rank', 'bm25(1.0, 9.0)')"), c.expect(best, "2"),
			c.Exec(undo), c.expect(best, "1"))
	}
	return err
}
