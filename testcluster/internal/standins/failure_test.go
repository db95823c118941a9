package standins

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// plain is a stand-in without arguments and conversions. It calls stop before a statement that has a parameter.
type plain struct {
	standin.Dialect
	driver.Connector
	name *standin.Name
	stop func()
}

func (p plain) Connect(ctx context.Context) (driver.Conn, error) {
	return standin.Open(ctx, p.name, p, []string{"busy_timeout=50"})
}

func (p plain) Bind(parameters []string, _ []driver.NamedValue, _ int) ([]any, error) {
	if len(parameters) > 0 {
		p.stop()
	}
	return make([]any, len(parameters)), nil
}

func (plain) Prepared(text string) (string, int) { return text, -1 }
func (plain) Converter(string) func(any) any     { return nil }
func (plain) Rows(r *standin.Rows) driver.Rows   { return r }
func (plain) Error(e *rsqld.Error) error         { return e }

// TestOutageLeavesNoTransaction stops the node during the last text of a transaction, and restarts it afterwards.
func TestOutageLeavesNoTransaction(t *testing.T) {
	const insert, fatal = "INSERT INTO t VALUES (0);", "INSERT INTO t VALUES (?);"
	must := func(_ any, err error) {
		t.Helper()
		harness.Must(t, err)
	}
	node := startNode(t)
	pool := sql.OpenDB(plain{name: node.name(""), stop: node.abort})
	defer pool.Close()
	must(pool.Exec("CREATE TABLE t(n)"))
	for i, test := range []struct {
		before, text, after string
		code                int
	}{
		{"", fatal, "", 5},
		{"", "BEGIN;" + fatal + "COMMIT", "", 5},
		{"", "SAVEPOINT s;" + insert + fatal + "RELEASE s", "", 5},
		{"", "BEGIN IMMEDIATE;" + insert + fatal + "COMMIT", "ROLLBACK", 5},
		{"BEGIN", fatal, "", 517},
		{"BEGIN;" + insert, fatal, "ROLLBACK", 517},
	} {
		must(pool.Exec(test.before))
		_, err := pool.Exec(test.text)
		failed, is := errors.AsType[*rsqld.Error](err)
		if !is || failed.ExtendedCode != test.code || !strings.HasPrefix(failed.Message, "database is locked") {
			t.Errorf("%+v: %#v", test, err)
		}
		node.start()
		other := sql.OpenDB(node.Connector())
		must(other.Exec("DELETE FROM t WHERE false")) // waits for the election
		if test.before != "" {
			_, err := pool.Exec(test.text)
			if failed, is := errors.AsType[*rsqld.Error](err); !is || failed.ExtendedCode != 516 {
				t.Fatalf("%+v: the retry outside of its transaction returns %v", test, err)
			}
		}
		must(pool.Exec(test.after + "; INSERT INTO t VALUES (1)"))
		var count, sum int
		must(nil, errors.Join(other.QueryRow("SELECT count(*), sum(n) FROM t").Scan(&count, &sum), other.Close()))
		if count != i+1 || sum != count {
			t.Errorf("%+v leaves %d rows with the sum %d", test, count, sum)
		}
	}
}

// A failed text rolls back a transaction of which it contains both the beginning and the end, and keeps any other.
func TestFailedTextWithItsOwnEnd(t *testing.T) {
	const failing, later = "INSERT INTO t(n) VALUES (1); INSERT INTO t(n) VALUES (1);", "INSERT INTO t(n) VALUES (2)"
	node := startNode(t)
	pool, other := sql.OpenDB(plain{name: node.name("")}), sql.OpenDB(node.Connector())
	defer pool.Close()
	defer other.Close()
	execute := func(text string) {
		t.Helper()
		_, err := pool.Exec(text)
		harness.Must(t, err)
	}
	execute("PRAGMA foreign_keys=on; CREATE TABLE t(n UNIQUE, up REFERENCES t(n) DEFERRABLE INITIALLY DEFERRED)")
	for _, test := range []struct{ before, text, after, want string }{
		{"", "BEGIN;" + failing + "COMMIT", later, "2"},
		{"", "BEGIN;" + failing + "COMMIT", "ROLLBACK;" + later, "2"},
		{"", "BEGIN; COMMIT; BEGIN;" + failing + "END; BEGIN", later, "2"},
		{"", "SAVEPOINT a; SAVEPOINT b;" + failing + "RELEASE b; RELEASE a", later, "2"},
		{"", "BEGIN; INSERT INTO t VALUES (1, 9); COMMIT", later, "2"},
		{"", "BEGIN; SELECT abs(-9223372036854775806 - value) FROM generate_series(1, 2); COMMIT", later, "2"},
		{"", "BEGIN;" + failing, later + "; COMMIT", "1,2"},
		{"", "BEGIN; COMMIT; BEGIN;" + failing, later + "; ROLLBACK", ""},
		{"", "SAVEPOINT a; SAVEPOINT b;" + failing + "RELEASE b", later + "; RELEASE a", "1,2"},
		{"BEGIN", failing + "COMMIT", later + "; COMMIT", "1,2"},
	} {
		execute("DELETE FROM t;" + test.before)
		_, err := pool.Exec(test.text)
		if failed, is := errors.AsType[*rsqld.Error](err); !is || failed.Class != rsqld.ClassSQL {
			t.Fatalf("%+v: %v", test, err)
		}
		execute(test.after)
		var got string
		harness.Must(t, other.QueryRow("SELECT coalesce(group_concat(n), '') FROM t").Scan(&got))
		if got != test.want {
			t.Fatalf("%+v leaves the rows %q", test, got)
		}
	}
}
