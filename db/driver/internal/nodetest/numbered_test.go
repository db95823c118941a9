package nodetest

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/numbered"
	"github.com/rsqld/rsqld/db/sqlite"
)

// manyParameters is enough for the driver to replace their numbers.
const manyParameters = 1200

// A bulk insert with shuffled numbers stores the rows that modernc.org/sqlite stores, although the node gets no names.
func TestManyNumberedParameters(t *testing.T) {
	numbers := rand.New(rand.NewPCG(1, 2)).Perm(manyParameters)
	var rows []string
	var args []any
	for i := 0; i < manyParameters; i += 2 {
		rows = append(rows, fmt.Sprintf("($%d, $%d)", numbers[i]+1, numbers[i+1]+1))
		args = append(args, i, fmt.Sprint("text ", i))
	}
	insert := "insert into t values " + strings.Join(rows, ", ")
	load := func(t *testing.T, pool *sql.DB) (content string) {
		execute(t, pool, "create table t(a unique, b)")
		execute(t, pool, insert, args...)
		must(t, pool.QueryRow("select group_concat(quote(a) || quote(b), ' ' order by rowid) from t").Scan(&content))
		return content
	}
	plain, err := sql.Open("sqlite", ":memory:")
	must(t, err)
	defer plain.Close()
	want := load(t, plain)
	ways(t, func(t *testing.T, pool *sql.DB) {
		if got := load(t, pool); got != want {
			t.Errorf("the rows are %.80s, want %.80s", got, want)
		}
		tx := begin(t, pool, driver.TxLockImmediate, false)
		defer tx.Rollback()
		_, err := tx.Exec("insert or ignore"+strings.TrimPrefix(insert, "insert"), args...)
		must(t, err)
		if shown := listedSessions(t, pool); !strings.Contains(shown, "insert or ignore into t values (? ") {
			t.Errorf("the sessions are %.400s", shown)
		}
	})
}

// listedSessions returns the rows of the verb sessions as text.
func listedSessions(t *testing.T, pool *sql.DB) (text string) {
	conn, err := pool.Conn(t.Context())
	must(t, err)
	defer conn.Close()
	must(t, conn.Raw(func(raw any) error {
		results, err := raw.(*driver.Conn).Control(t.Context(), "sessions")
		must(t, err)
		for results.NextResult(); results.Next(); {
			text += fmt.Sprintln(results.Row()...)
		}
		return errors.Join(results.Err(), results.Close())
	}))
	return text
}

// FuzzPlainParameters proves that SQLite finds as many parameters and the same columns in both forms of a valid
// statement.
func FuzzPlainParameters(f *testing.F) {
	f.Add("insert into t values($2, $1), ($01, $3::text) /* $4 */ returning a")
	f.Add("insert into t values($1, $1)")
	f.Add("insert into t values($1, $2) returning $3")
	f.Add("update t set a = $2 where b in (select $1, '$3')")
	f.Add("delete from t where a = $1 or b = ?1; select $1")
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	if err != nil {
		f.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Exec("create table t(a, b)"); err != nil {
		f.Fatal(err)
	}
	describe := func(text string) (parameters int, columns []string, err error) {
		stmt, _, err := conn.Prepare(text)
		if err != nil {
			return 0, nil, err
		}
		defer stmt.Release()
		for i := range stmt.ColumnCount() {
			columns = append(columns, stmt.ColumnName(i))
		}
		return stmt.ParamCount(), columns, nil
	}
	f.Fuzz(func(t *testing.T, text string) {
		plain := numbered.Plain(text, manyParameters)
		if plain == text {
			return
		}
		wantParameters, wantColumns, err := describe(text)
		if err != nil {
			return
		}
		parameters, columns, err := describe(plain)
		isSame := parameters == wantParameters && slices.Equal(columns, wantColumns)
		if err != nil || !isSame || len(plain) != len(text) {
			t.Errorf("%q becomes %q, with %d parameters and the columns %q: %v", text, plain, parameters, columns, err)
		}
	})
}
