package nodetest

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// A bulk insert with shuffled numbers stores the rows that modernc.org/sqlite stores, although the node gets no names.
func TestManyNumberedParameters(t *testing.T) {
	const count = 1200
	numbers := rand.New(rand.NewPCG(1, 2)).Perm(count)
	var rows []string
	var args []any
	for i := 0; i < count; i += 2 {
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
