package sqlite

import (
	"fmt"
	"testing"
)

// counters are the three functions that remember what the connection did.
const counters = "SELECT last_insert_rowid() || ' ' || changes() || ' ' || total_changes()"

// SetCounters sets the counters for SQL and for Go, also inside a transaction, and later statements continue from there.
func TestSetCounters(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "CREATE TABLE t(a); BEGIN; INSERT INTO t VALUES (1), (2), (3); UPDATE t SET a = 0")
	if got := ask(t, c, counters); got != "3 3 6" {
		t.Fatalf("before: got %s, want 3 3 6", got)
	}
	c.SetCounters(Counters{-1, 2, 10})
	if got := ask(t, c, counters); got != "-1 2 10" {
		t.Errorf("after SetCounters: got %s, want -1 2 10", got)
	}
	if got := fmt.Sprint(c.LastInsertRowID(), c.Changes(), c.TotalChanges(), c.Counters()); got != "-1 2 10 {-1 2 10}" {
		t.Errorf("after SetCounters: got %s, want -1 2 10 {-1 2 10}", got)
	}
	mustExec(t, c, "INSERT INTO t VALUES (4), (5); COMMIT")
	if got := ask(t, c, counters); got != "5 2 12" {
		t.Errorf("after another insert: got %s, want 5 2 12", got)
	}
}

// Autocommit and TxnState follow the transaction, also when a statement ends it by failing.
func TestTransactionState(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES (1)")
	want := func(when string, autocommit bool, state TxnState) {
		t.Helper()
		if c.Autocommit() != autocommit || c.TxnState() != state {
			t.Errorf("%s: got %t %d, want %t %d", when, c.Autocommit(), c.TxnState(), autocommit, state)
		}
	}
	want("at rest", true, TxnNone)
	mustExec(t, c, "BEGIN")
	want("after BEGIN", false, TxnNone)
	mustExec(t, c, "SELECT * FROM t")
	want("after a read", false, TxnRead)
	mustExec(t, c, "INSERT INTO t VALUES (2)")
	want("after a write", false, TxnWrite)
	wantCode(t, "OR ROLLBACK", run(c, "INSERT OR ROLLBACK INTO t VALUES (1)"), CodeConstraint|8<<8)
	want("after OR ROLLBACK", true, TxnNone)
}

// DeferredFKs shows a violation that the end of the transaction would find, and only that.
func TestDeferredFKs(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, `PRAGMA foreign_keys=1; CREATE TABLE p(i INTEGER PRIMARY KEY);
		CREATE TABLE t(p REFERENCES p DEFERRABLE INITIALLY DEFERRED); BEGIN; SAVEPOINT s`)
	for _, step := range []struct {
		sql  string
		want bool
	}{{"INSERT INTO t VALUES (NULL)", false}, {"INSERT INTO t VALUES (1)", true}, {"RELEASE s", true}, {"INSERT INTO p VALUES (1)", false}} {
		mustExec(t, c, step.sql)
		n, err := c.DeferredFKs()
		if err != nil || (n != 0) != step.want {
			t.Errorf("after %s: got %d, %v; want a violation: %t", step.sql, n, err, step.want)
		}
	}
	mustExec(t, c, "COMMIT")
}

// Switches and limits are set and read; a switch that SQLite does not know is an error.
func TestConfigAndLimits(t *testing.T) {
	c := inMemory(t)
	if err := c.Config(ConfigForeignKeys, true); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, c, "PRAGMA foreign_keys"); got != "1" {
		t.Errorf("got foreign_keys %s, want 1", got)
	}
	if err := c.Config(9999, true); err == nil {
		t.Error("switch 9999 was accepted")
	}
	c.Limit(LimitVariableNumber, 10)
	if got := c.Limit(LimitVariableNumber, -1); got != 10 {
		t.Errorf("got limit %d, want 10", got)
	}
	_, _, err := c.Prepare("SELECT ?11")
	wantCode(t, "parameter beyond the limit", err, CodeError)
}

// SchemaVersion changes with the schema, is the same for all connections, and is not the authorizer's business.
func TestSchemaVersion(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	reader := mustOpen(t, path, ReaderOptions())
	reader.SetAuthorizer("user", func(Action) Decision { return Deny("no") })
	version := func(c *Conn) int64 {
		v, err := c.SchemaVersion()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	before := version(reader)
	mustExec(t, writer, "CREATE TABLE t(a)")
	after := version(reader)
	if after == before || version(writer) != after {
		t.Errorf("got %d, then %d on the reader and %d on the writer", before, after, version(writer))
	}
	mustExec(t, writer, "INSERT INTO t VALUES (1)")
	if got := version(reader); got != after {
		t.Errorf("an insert makes it %d, want %d", got, after)
	}
}

// DeferredFKs is not zero when COMMIT would fail because more violations were mended than made, and ClearDeferredFKs
// makes the next statement begin at none.
func TestDeferredFKsOfOldRows(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, `PRAGMA foreign_keys=0; CREATE TABLE p(i INTEGER PRIMARY KEY);
		CREATE TABLE t(p REFERENCES p DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES (9), (9), (9); PRAGMA foreign_keys=1;
		BEGIN; INSERT INTO t VALUES (9); INSERT INTO p VALUES (9)`)
	if n, err := c.DeferredFKs(); err != nil || n >= 0 {
		t.Errorf("got %d, %v, want less than 0", n, err)
	}
	wantCode(t, "COMMIT", run(c, "COMMIT"), CodeConstraint|3<<8)
	c.ClearDeferredFKs()
	if n, _ := c.DeferredFKs(); n != 0 {
		t.Errorf("after ClearDeferredFKs: %d", n)
	}
	mustExec(t, c, "COMMIT")
}

// After DropTemporary a connection is like a new one: statements return the same rows in the same number of steps.
func TestDropTemporary(t *testing.T) {
	used, unused := inMemory(t), inMemory(t)
	for _, c := range []*Conn{used, unused} {
		mustExec(t, c, "CREATE TABLE t(a); INSERT INTO t VALUES ('main')")
	}
	mustExec(t, used, `CREATE TEMP TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a); INSERT INTO t(a) VALUES ('temporary');
		CREATE TEMP TRIGGER r AFTER INSERT ON main.t BEGIN DELETE FROM main.t; END; BEGIN`)
	if got := ask(t, used, "SELECT a FROM t"); got != "temporary" || !used.HasTemporary() {
		t.Errorf("the table contains %q", got)
	}
	if used.DropTemporary() == nil {
		t.Error("the temporary database was removed within a transaction")
	}
	mustExec(t, used, "ROLLBACK")
	if err := used.DropTemporary(); err != nil || used.HasTemporary() {
		t.Fatalf("the temporary database exists: %v", err)
	}
	for _, sql := range []string{
		"INSERT INTO t VALUES (2)", "SELECT group_concat(a) FROM t", "PRAGMA database_list", "CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT, a)",
		"INSERT INTO x(a) VALUES (1)", "SELECT max(id), (SELECT count(*) FROM sqlite_temp_schema) FROM x", "PRAGMA temp.schema_version",
	} {
		if got, want := trace(t, used, sql), trace(t, unused, sql); got != want {
			t.Errorf("%s:\n got %s\nwant %s", sql, got, want)
		}
	}
}

// trace returns the last row of a statement and the number of its steps.
func trace(t *testing.T, c *Conn, sql string) (last string) {
	t.Helper()
	s, _, err := c.Prepare(sql)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	for {
		row, err := s.Step()
		if err != nil {
			t.Fatal(err)
		}
		if !row {
			return fmt.Sprintf("%s: %d steps", last, s.Steps())
		}
		last = ""
		for i := range s.ColumnCount() {
			last += s.ColumnText(i) + "|"
		}
	}
}
