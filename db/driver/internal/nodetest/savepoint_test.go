package nodetest

import (
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

var seed = flag.Uint64("seed", 1, "the seed of TestSessionsSameAsSQLite")

const allRows = "select coalesce(group_concat(a), '') from t"

// TestSessionsSameAsSQLite draws statements that modernc.org/sqlite accepts, and sends them in texts of up to three.
func TestSessionsSameAsSQLite(t *testing.T) {
	texts := 3000
	if testing.Short() {
		texts = 400
	}
	ways(t, func(t *testing.T, pool *sql.DB) {
		plain, err := sql.Open("sqlite", ":memory:")
		must(t, err)
		defer plain.Close()
		plain.SetMaxOpenConns(1)
		execute(t, plain, "create table t(a)")
		execute(t, pool, "create table t(a)")
		conn, err := pool.Conn(t.Context())
		must(t, err)
		defer conn.Close()
		random := rand.New(rand.NewPCG(*seed, 0))
		var history []string
		for range texts {
			statements, fitsStatements := drawText(t, random, plain)
			history = append(history, fmt.Sprint(statements))
			if fitsStatements && random.IntN(2) == 0 {
				err = executeRequest(t, conn, driver.Request{Statements: statements, Atomic: random.IntN(2) == 0})
			} else {
				text, args := join(statements, random.IntN(3))
				_, err = conn.ExecContext(t.Context(), text, args...)
			}
			var got, want string
			must(t, plain.QueryRow(allRows).Scan(&want))
			err = errors.Join(err, conn.QueryRowContext(t.Context(), allRows).Scan(&got))
			isOpen := hasTransaction(t, conn)
			if err != nil || got != want || isOpen != sqliteHasTransaction(t, plain) {
				t.Fatalf("rows %s, want %s; open: %t; error %v; after\n%s", got, want, isOpen, err, strings.Join(history, "\n"))
			}
			if !isOpen {
				history = nil
			}
		}
	})
}

// drawText executes random statements in SQLite, and returns those that have succeeded. fitsStatements reports that
// Request.Statements permits them.
func drawText(t *testing.T, random *rand.Rand, plain *sql.DB) (statements []driver.Statement, fitsStatements bool) {
	forms := []string{
		"begin", "commit", "rollback", "savepoint a", "savepoint a", "savepoint B", "release a", `release "A"`, "release b",
		"rollback to a", "rollback to b", "insert into t values (?)", "insert into t values (-? /* ?; */)",
		"insert into t select ? where ';?' > ''", "delete from t where abs(a) < ? / 2", "select ?",
	}
	fitsStatements = sqliteHasTransaction(t, plain)
	for count := 1 + random.IntN(3); len(statements) < count; {
		s := driver.Statement{SQL: forms[random.IntN(len(forms))]}
		if strings.Contains(s.SQL, "?") {
			s.Args = []any{random.IntN(100)}
		}
		if _, err := plain.Exec(s.SQL, s.Args...); err == nil {
			statements, fitsStatements = append(statements, s), fitsStatements && strings.Contains(s.SQL, " ")
		}
	}
	return statements, fitsStatements
}

// join returns statements as one text, with one of three styles of parameters.
func join(statements []driver.Statement, style int) (text string, args []any) {
	for _, s := range statements {
		for _, arg := range s.Args {
			name := fmt.Sprint("p", len(args))
			s.SQL = strings.Replace(s.SQL, "?", []string{"?", fmt.Sprint("$", len(args)+1), ":" + name}[style], 1)
			args = append(args, []any{arg, arg, sql.Named(name, arg)}[style])
		}
		text += s.SQL + "; "
	}
	if style == 2 {
		args = append(args, sql.Named("unused", 0))
	}
	return text, args
}

func sqliteHasTransaction(t *testing.T, plain *sql.DB) bool {
	_, err := plain.Exec("begin; commit")
	if err != nil && !strings.Contains(err.Error(), "within a transaction") {
		t.Fatal(err)
	}
	return err != nil
}

func hasTransaction(t *testing.T, conn *sql.Conn) (has bool) {
	must(t, conn.Raw(func(c any) error {
		has = c.(*driver.Conn).Transaction() != driver.TxNone
		return nil
	}))
	return has
}

func executeRequest(t *testing.T, conn *sql.Conn, r driver.Request) error {
	return conn.Raw(func(c any) error {
		results, err := c.(*driver.Conn).Execute(t.Context(), r)
		if err != nil {
			return err
		}
		return results.Close()
	})
}

// TestFailedTextWithSavepoints proves that a text with arguments is undone as a whole, and that the driver then knows
// which RELEASE commits. Each text follows two savepoints named a.
func TestFailedTextWithSavepoints(t *testing.T) {
	const good, bad = "insert into t values (?);", "insert into t values (null);"
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(a not null)")
		conn, err := pool.Conn(t.Context())
		must(t, err)
		defer conn.Close()
		for _, test := range []struct {
			text           string
			atomic         bool
			releases, rows int
		}{
			{good + "savepoint a;" + bad + "release a", true, 2, 0},
			{good + "savepoint a;" + bad + "release a", false, 3, 1},
			{good + "savepoint b; release b;" + bad + "release a; release a", true, 2, 0},
			{"insert or fail into t values (?), (null); release a; release a", true, 2, 0},
			{"release a; savepoint a;" + good + bad, true, 1, 0},
			{"savepoint a; rollback to a;" + good + "syntax error", true, 2, 0},
			{good + "release a; release a;" + good, true, 2, 0}, // an argument is missing
		} {
			must(t, executeRequest(t, conn, driver.Request{SQL: "delete from t; savepoint a; savepoint a"}))
			err := executeRequest(t, conn, driver.Request{SQL: test.text, Args: []any{1}, Atomic: test.atomic})
			releases := 0
			for ; hasTransaction(t, conn); releases++ {
				must(t, executeRequest(t, conn, driver.Request{SQL: "release a"}))
			}
			if rows := number(t, pool, "select count(*) from t"); err == nil || releases != test.releases || rows != test.rows {
				t.Errorf("%+v: %d releases, %d rows, error %v", test, releases, rows, err)
			}
		}
		keyed := driver.Request{SQL: "savepoint a; savepoint b;" + good + "release a", Args: []any{1}, Atomic: true, Key: "k"}
		if err := executeRequest(t, conn, keyed); !errors.Is(err, driver.ErrProtocol) {
			t.Errorf("a key that would have no effect: %v", err)
		}
		must(t, executeRequest(t, conn, driver.Request{SQL: "savepoint a"}))
		texts := []driver.Statement{{SQL: good, Args: []any{1}}, {SQL: "release a"}, {SQL: bad}}
		err = executeRequest(t, conn, driver.Request{Statements: texts})
		if failed, is := errors.AsType[*driver.Error](err); !is || failed.Statement != 2 {
			t.Errorf("the error of the third text is %#v", err)
		}
	})
}

// A text with arguments that fails leaves neither rows nor a transaction for the next user of the pool.
func TestFailedTextLeavesNothing(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(a not null)")
		conn, err := pool.Conn(t.Context())
		must(t, err)
		defer conn.Close()
		for text, atomic := range map[string]bool{
			"begin; savepoint b; insert into t values (?); release b; insert into t values (null); commit": false,

			"insert into t values (?); commit":   true,
			"insert into t values (?); rollback": true,
		} {
			err := executeRequest(t, conn, driver.Request{SQL: text, Args: []any{1}, Atomic: atomic})
			if rows := number(t, pool, "select count(*) from t"); err == nil || rows != 0 || hasTransaction(t, conn) {
				t.Fatalf("%s: %d rows, error %v", text, rows, err)
			}
		}
	})
}
