package nodes_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// rebuilds contains the requests with which migration tools rebuild a table on one connection.
var rebuilds = map[string][]string{
	"gorm": {"PRAGMA foreign_keys", "PRAGMA foreign_keys = OFF", "BEGIN", "CREATE TABLE `p__temp` (`id` integer PRIMARY KEY, `price` decimal(10,2))",
		"INSERT INTO `p__temp` (`id`,`price`) SELECT `id`,`price` FROM `p`", "DROP TABLE `p`", "ALTER TABLE `p__temp` RENAME TO `p`", "COMMIT",
		"PRAGMA foreign_keys = ON"},
	"Django": {"PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys", "BEGIN", `CREATE TABLE "new__p" ("id" integer NOT NULL PRIMARY KEY, "price" real)`,
		`INSERT INTO "new__p" ("id", "price") SELECT "id", "price" FROM "p"`, `DROP TABLE "p"`, `ALTER TABLE "new__p" RENAME TO "p"`, "PRAGMA foreign_key_check",
		"COMMIT", "PRAGMA foreign_keys = ON"},
	// Inside the transaction PRAGMA foreign_keys has no effect, so only the default of a file keeps the rows of c.
	"Rails": {"BEGIN", "PRAGMA foreign_keys", "PRAGMA defer_foreign_keys", "PRAGMA defer_foreign_keys = ON", "PRAGMA foreign_keys = OFF",
		`CREATE TEMPORARY TABLE "ap" ("id" integer PRIMARY KEY, "price" int)`, `INSERT INTO "ap" SELECT * FROM "p"`, `DROP TABLE "p"`,
		`CREATE TABLE "p" ("id" integer PRIMARY KEY, "price" real)`, `INSERT INTO "p" SELECT * FROM "ap"`, `DROP TABLE "ap"`, "PRAGMA defer_foreign_keys = 0",
		"PRAGMA foreign_keys = 1", "COMMIT"},
	"Rails, outside of a transaction": {"PRAGMA defer_foreign_keys = ON", "PRAGMA foreign_keys = OFF", `DROP TABLE "p"`, `CREATE TABLE "p" ("id" integer PRIMARY KEY)`,
		`INSERT INTO "p" VALUES (1), (2)`, "PRAGMA defer_foreign_keys = 0", "PRAGMA foreign_keys = 1"},
	"golang-migrate, a file": {`PRAGMA foreign_keys=off; CREATE TABLE n(id INTEGER PRIMARY KEY, price REAL); INSERT INTO n SELECT * FROM p; DROP TABLE p;
		ALTER TABLE n RENAME TO p; PRAGMA foreign_keys=on;`},
	"Prisma, a file": {`PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF; CREATE TABLE "new_p" ("id" INTEGER NOT NULL PRIMARY KEY, "price" REAL);
		INSERT INTO "new_p" ("id", "price") SELECT "id", "price" FROM "p"; DROP TABLE "p"; ALTER TABLE "new_p" RENAME TO "p";
		PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;`},
}

// beforeRebuild creates the tables, and afterRebuild queries their content.
const (
	beforeRebuild = `DROP TABLE IF EXISTS d; DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS p; CREATE TABLE p(id INTEGER PRIMARY KEY, price INT);
		CREATE TABLE c(p INTEGER REFERENCES p ON DELETE CASCADE); CREATE TABLE d(p INTEGER REFERENCES p);
		INSERT INTO p VALUES(1, 5), (2, 7); INSERT INTO c VALUES(1), (1), (2); INSERT INTO d VALUES(2)`
	afterRebuild = `SELECT (SELECT group_concat(id) FROM p), (SELECT group_concat(p) FROM c), (SELECT group_concat(p) FROM d),
		(SELECT foreign_keys FROM pragma_foreign_keys), (SELECT count(*) FROM pragma_foreign_key_check)`
)

// plainSession is a connection of SQLite, with which a session is compared.
type plainSession struct{ *sqlite.Conn }

func openPlain(t *testing.T) plainSession {
	t.Helper()
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true, Pragmas: []sqlite.Pragma{{Name: "foreign_keys", Value: "on"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return plainSession{conn}
}

// row returns the only row of a query in the form of run.
func (p plainSession) row(t *testing.T, query string) string {
	t.Helper()
	stmt, _, err := p.Prepare(query)
	if err != nil {
		t.Fatal(err)
	}
	defer stmt.Release()
	if row, err := stmt.Step(); err != nil || !row {
		t.Fatal(row, err)
	}
	var values []any
	for i := range stmt.ColumnCount() {
		if values = append(values, stmt.ColumnText(i)); stmt.ColumnType(i) == sqlite.Null {
			values[i] = nil
		}
	}
	return fmt.Sprint([]any{values})
}

// plainRebuild returns the result of the same requests in SQLite.
func plainRebuild(t *testing.T, requests []string) (after string) {
	t.Helper()
	plain := openPlain(t)
	for _, sql := range append([]string{beforeRebuild}, requests...) {
		if err := plain.Exec(sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	return plain.row(t, afterRebuild)
}

// counting contains requests that change or use the counters of a connection. Some of them fail.
var counting = []string{
	"drop table if exists a; drop table if exists b; drop table if exists log",
	"create table a(id integer primary key, x unique); create table b(x); create table log(x, y, z)",
	"create trigger logs after insert on b begin insert into log values(last_insert_rowid(), changes(), total_changes()); end",
	"insert into a(x) values(10), (20)",
	"select * from a",
	"insert into b values(last_insert_rowid())",
	"insert into b select changes() + total_changes()",
	"update a set x = x + 1",
	"insert into a(x) values(11)", // is a duplicate
	"delete from b where false",
	"insert into a(id, x) values(-5, 50)",
	"select absent",
	"create index i on a(x)",
	"insert into a(x) values(7); select last_insert_rowid(); insert into b values(last_insert_rowid())",
	"begin",
	"insert into b values(changes()), (last_insert_rowid())",
	"insert into a(x) values(7)",
	"commit",
	"begin",
	"insert into a(x) values(8), (9)",
	"rollback",
	"insert into b values(last_insert_rowid()), (total_changes())",
}

// testCounters compares last_insert_rowid(), changes() and total_changes() with those of SQLite after each request.
func testCounters(t *testing.T, conn *driver.Conn) {
	const (
		counters = "select last_insert_rowid(), changes(), total_changes()"
		content  = "select (select group_concat(x) from b), (select group_concat(x || ' ' || y || ' ' || z) from log)"
	)
	plain := openPlain(t)
	for _, sql := range counting {
		want := plain.Exec(sql)
		if _, err := run(t, conn, driver.Request{SQL: sql}); (err != nil) != (want != nil) {
			t.Errorf("%s: %v; SQLite: %v", sql, err, want)
		}
		expect(t, conn, driver.Request{SQL: counters}, plain.row(t, counters))
	}
	expect(t, conn, driver.Request{SQL: content}, plain.row(t, content))
}

// A write that fails in its trial on the leader leaves the counters and pragmas that it leaves in SQLite.
func TestSessionAfterFailedTrial(t *testing.T) {
	t.Parallel()
	const (
		tables = "create table t(a unique)"
		before = "pragma foreign_keys=on; pragma legacy_alter_table=off; insert into t values(null), (null)"
		fails  = "insert into t values(1), (1); alter table t add b" // ALTER TABLE needs a trial
		write  = "delete from t where false; "
	)
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		for node := range c.nodes {
			conn, plain := c.open(node), openPlain(t)
			for _, sql := range []string{
				tables,
				before, fails,
				before, write + "pragma foreign_keys=off; pragma legacy_alter_table=on; " + fails,
				before, "pragma foreign_keys=off; " + write + "pragma foreign_keys=on; " + fails,
				before, write + "pragma legacy_alter_table=on; insert into t values(1), (1)", // the same without a trial
				"drop table t",
			} {
				want := plain.Exec(sql)
				if _, err := run(t, conn, driver.Request{SQL: sql, Atomic: true}); (err != nil) != (want != nil) {
					t.Fatalf("%s: %v; SQLite: %v", sql, err, want)
				}
				if want == nil {
					continue
				}
				for _, query := range []string{"select last_insert_rowid(), changes(), total_changes()", "pragma foreign_keys", "pragma legacy_alter_table"} {
					expect(t, conn, driver.Request{SQL: query}, plain.row(t, query))
				}
			}
		}
	})
}

// transacting contains texts that begin and end transactions. Each group ends outside of a transaction.
var transacting = [][]string{
	{"begin; insert into t values(1); insert into t values(2); commit"},
	{"begin; commit", "begin; select 1; commit; -- done"},
	{"begin; insert into t values(1); insert into t values(2); rollback"},
	{"insert into t values(1); begin immediate; insert into t values(2); end; select count(*) from t"},
	{"begin; insert into t values(1)", "insert into t values(2); commit; insert into t values(3)"},
	{"begin; savepoint a; insert into t values(1); rollback to a; insert into t values(2); commit"},
	{"begin; pragma foreign_keys=off; pragma main.foreign_keys(0); delete from parent; commit; pragma foreign_keys"},
	{"savepoint s; insert into t values(1); release S"},
	{"savepoint s", "insert into t values(1)", "release s", "rollback"},
	{"savepoint s", "savepoint s", "insert into t values(1)", "release s", "insert into t values(2)", "rollback to s", "insert into t values(3)", "release s", "commit"},
	{"savepoint a", "savepoint b", "insert into t values(1); release a", "rollback"},
	{"savepoint a", "insert into t values(1)", "commit"},
	{"savepoint a", "insert into t values(1)", "rollback", "release a"},
	{"rollback to a", "release a", "commit", "end; insert into t values(1)"},
	{"begin", "insert into t values(1)", "insert or rollback into t values(1)", "insert into t values(2)", "commit"},
	{"savepoint a", "insert into t values(1)", "insert or rollback into t values(1)", "release a"},
	{"begin", "insert into t values(1)", "begin; insert into t values(2); commit", "commit"},
	{"begin; create temp table x as select 5 as a; insert into t select a from x; drop table x; commit"},
	{"begin", "create temp table t(a); insert into t values(5), (6)", "insert into main.t select a * 10 from t", "drop table t", "commit"},
	{"begin", "savepoint s", "create temp table t(a)", "insert into t values(9)", "rollback to s", "insert into t values(1)", "commit"},
	{"begin", "create temp table t(a)", "insert into t values(9)", "rollback", "insert into t values(1)"},
}

// testTransactionTexts compares the effect of texts with that in SQLite.
func testTransactionTexts(t *testing.T, conn *driver.Conn) {
	const (
		prepare = "drop table if exists child; drop table if exists parent; drop table if exists t; create table t(a unique); create table parent(id integer primary key);" +
			"create table child(p references parent on delete cascade); insert into parent values(1); insert into child values(1)"
		content = "select (select group_concat(a) from t), (select count(*) from child), (select foreign_keys from pragma_foreign_keys)"
	)
	plain := openPlain(t)
	for _, texts := range transacting {
		mustRun(t, conn, prepare)
		if err := plain.Exec(prepare); err != nil {
			t.Fatal(err)
		}
		for _, sql := range texts {
			if _, err := conn.Prepare(sql); err != nil {
				t.Errorf("preparing %s: %v", sql, err)
			}
			want := plain.Exec(sql)
			if _, err := run(t, conn, driver.Request{SQL: sql}); (err != nil) != (want != nil) {
				t.Errorf("%q: %s: %v; SQLite: %v", texts, sql, err, want)
			}
			if open := conn.Transaction() == driver.TxOpen; open == plain.Autocommit() {
				t.Errorf("%q: after %s a transaction is open: %t", texts, sql, open)
			}
			expect(t, conn, driver.Request{SQL: content}, plain.row(t, content))
		}
	}
}

// PRAGMA foreign_keys and last_insert_rowid() apply to a session on whichever node its requests are executed, with the
// same effect as in SQLite. They remain in effect when the session moves to another node.
func TestSessionValues(t *testing.T) {
	long(t)
	t.Parallel()
	part := func(name string, test func(t *testing.T, c *cluster, leader, follower int)) {
		t.Run(name, func(t *testing.T) {
			withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) { test(t, c, c.leader(), (c.leader()+1)%3) })
		})
	}
	part("rebuilt tables", func(t *testing.T, c *cluster, leader, follower int) {
		for name, requests := range rebuilds {
			want := plainRebuild(t, slices.Concat(
				[]string{"PRAGMA foreign_keys=off"}, requests, []string{"PRAGMA foreign_keys=on"}))
			for _, conn := range []*driver.Conn{c.open(leader), c.open(follower)} {
				mustRun(t, conn, beforeRebuild)
				for _, sql := range requests {
					// database/sql sends a text with several statements like this.
					if _, err := run(t, conn, driver.Request{SQL: sql, Atomic: true}); err != nil {
						t.Errorf("%s: %s: %v", name, sql, err)
					}
				}
				expect(t, conn, driver.Request{SQL: afterRebuild}, want)
			}
		}
	})
	part("counters", func(t *testing.T, c *cluster, leader, follower int) {
		testCounters(t, c.open(leader))
		testCounters(t, c.open(follower))
	})
	part("transactions in a text", func(t *testing.T, c *cluster, leader, follower int) {
		testTransactionTexts(t, c.open(leader))
		testTransactionTexts(t, c.open(follower))
	})
	part("requests that fail", func(t *testing.T, c *cluster, leader, follower int) {
		testForeignKeysAfterError(t, c.open(leader), c.open(follower))
	})
	part("the setting is for new sessions", func(t *testing.T, c *cluster, leader, follower int) {
		before := c.open(follower)
		expect(t, before, driver.Request{SQL: "pragma foreign_keys"}, "[[1]]")
		for value, want := range map[string]string{"off": "[[0]]", "on": "[[1]]"} {
			mustControl(t, c.open(leader), "set", "sql.foreign_keys="+value)
			expect(t, before, driver.Request{SQL: "pragma foreign_keys", Level: driver.LevelStrong}, "[[1]]")
			expect(t, c.open(follower), driver.Request{SQL: "pragma foreign_keys", Level: driver.LevelStrong}, want)
			expect(t, c.open(leader), driver.Request{SQL: "create table if not exists s(a); pragma foreign_keys"}, want)
		}
	})
	part("a node fails during the rebuild", func(t *testing.T, c *cluster, leader, follower int) {
		// The session is connected to the leader. Its next requests are sent to another node and executed by another
		// leader.
		conn := c.open(leader)
		mustRun(t, conn, beforeRebuild)
		mustRun(t, conn, "PRAGMA foreign_keys=off")
		mustRun(t, conn, "CREATE TABLE n(id INTEGER PRIMARY KEY); INSERT INTO n SELECT id FROM p")
		counters := fmt.Sprint(mustRun(t, conn, "SELECT last_insert_rowid(), changes()"))
		c.nodes[leader].kill()
		mustRun(t, conn, "DROP TABLE p")
		if conn.Node() == uint64(c.nodes[leader].ID()) {
			t.Error("the session has not moved")
		}
		expect(t, conn, driver.Request{SQL: "SELECT last_insert_rowid(), changes()"}, counters)
		mustRun(t, conn, "ALTER TABLE n RENAME TO p")
		expect(t, conn, driver.Request{SQL: afterRebuild}, "[[1,2 1,1,2 2 0 0]]")
	})
}

// testForeignKeysAfterError proves that a PRAGMA takes effect if a later statement of the same request fails. Otherwise
// a program that ignores the error would lose rows.
func testForeignKeysAfterError(t *testing.T, sessions ...*driver.Conn) {
	mustRun(t, sessions[0], "drop table if exists u; create table u(a unique); insert into u values(1)")
	for _, conn := range sessions {
		for _, sql := range []string{
			"pragma foreign_keys=off; create table u(a)",                                 // fails before it is proposed
			"pragma foreign_keys=off; create table v(a); insert into u values(1)",        // fails as an entry
			"pragma foreign_keys=off; selec 1",                                           // a syntax error
			"pragma foreign_keys=off; pragma case_sensitive_like=1",                      // refused
			"pragma foreign_keys=off; select abs(-9223372036854775807 - 1)",              // fails while it is executed
			"create table v(a); pragma foreign_keys=off; insert into u values(1)",        // after a write
			"insert or ignore into u values(1); pragma foreign_keys=off; select nothing", // with a later statement that was not prepared
		} {
			for _, atomic := range []bool{true, false} {
				mustRun(t, conn, "drop table if exists v; pragma foreign_keys=on")
				if _, err := run(t, conn, driver.Request{SQL: sql, Atomic: atomic}); err == nil {
					t.Errorf("%s: no error", sql)
				}
				if got := mustRun(t, conn, "pragma foreign_keys"); fmt.Sprint(got) != "[[0]]" {
					t.Errorf("%s (atomic: %t): foreign keys are still on", sql, atomic)
				}
			}
		}
		mustRun(t, conn, "drop table if exists v; pragma foreign_keys=on")
		if _, err := run(t, conn, driver.Request{SQL: "insert into u values(1); pragma foreign_keys=off", Atomic: true}); err == nil {
			t.Error("no error")
		}
		expect(t, conn, driver.Request{SQL: "pragma foreign_keys"}, "[[1]]")
	}
}
