package nodes_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// querier is a pool or a transaction.
type querier interface {
	Exec(query string, args ...any) (sql.Result, error)
	QueryRow(query string, args ...any) *sql.Row
}

func execAll(t *testing.T, q querier, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if _, err := q.Exec(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

func expectValue(t *testing.T, q querier, query, want string) {
	t.Helper()
	var got string
	if err := q.QueryRow(query).Scan(&got); err != nil || got != want {
		t.Errorf("%s: got %q, %v; want %q", query, got, err, want)
	}
}

// A failed request of several statements leaves none of them in its transaction. If SQLite cannot undo it alone, the
// transaction cannot commit.
func TestAtomicRequestInTransaction(t *testing.T) {
	t.Parallel()
	pool := embedded(t)
	execAll(t, pool, "create table u(a unique)")
	for _, test := range []struct {
		name, first, failing string
		timeout              time.Duration
		commits              bool
	}{
		{"constraint", "select 1", "insert into u values (1); insert into u values (1)", time.Minute, true},
		{"virtual table", "create virtual table f using fts5(a)", "insert into u values (1); insert into u values (1)", time.Minute, false},
		{"rows too large", "select 1", "insert into u values (1); select zeroblob(20000000), zeroblob(20000000)", time.Minute, true},
		{"deadline", "select 1", "insert into u values (1); with n(i) as (select 1 union all select i + 1 from n) select count(*) from n",
			300 * time.Millisecond, true},
	} {
		tx, err := pool.Begin()
		if err != nil {
			t.Fatal(err)
		}
		execAll(t, tx, test.first)
		ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
		_, failure := tx.ExecContext(ctx, test.failing)
		cancel()
		// A deadline that passes during the insert ends the transaction.
		if err := tx.Commit(); failure == nil || (err == nil) != test.commits && !errors.Is(failure, driver.ErrCancelled) {
			t.Errorf("%s: the request ended with %v, and the commit with %v", test.name, failure, err)
		}
		expectValue(t, pool, "select count(*) from u", "0")
	}
}

// PRAGMA legacy_alter_table has an effect within a transaction, which the replicas have too, and lasts for the session.
func TestLegacyAlterTable(t *testing.T) {
	t.Parallel()
	pool := embedded(t)
	pool.SetMaxOpenConns(1)
	execAll(t, pool, "create table song(year); insert into song values (1990); create view years as select year from song")
	for _, readOnly := range []bool{true, false} {
		tx, err := pool.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: readOnly})
		if err != nil {
			t.Fatal(err)
		}
		execAll(t, tx, "pragma legacy_alter_table=off")
		expectValue(t, tx, "pragma legacy_alter_table", "0")
		execAll(t, tx, "pragma legacy_alter_table=on")
		expectValue(t, tx, "pragma legacy_alter_table", "1")
		if !readOnly { // without the pragma, SQLite refuses the last statement because the view is broken
			execAll(t, tx, "create table next as select year + 1 as year from song", "drop table song", "alter table next rename to song")
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		expectValue(t, pool, "pragma legacy_alter_table", "1")
	}
	expectValue(t, pool, "select year from years", "1991")
}
