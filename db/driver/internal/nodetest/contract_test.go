package nodetest

import (
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

type byValue int

func (v byValue) Value() (sqldriver.Value, error) { return fmt.Sprint("value ", int(v)), nil }

type byPointer string

func (p *byPointer) Value() (sqldriver.Value, error) { return fmt.Sprint("is nil: ", p == nil), nil }

func TestArgumentsAsInDatabaseSQL(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		for _, arg := range []any{
			byValue(1), (*byValue)(nil), byPointer("a"), (*byPointer)(nil), new(any(byValue(2))), new(any),
			sql.NullString{}, sql.NullString{String: "a", Valid: true}, sql.Null[byValue]{V: 3, Valid: true}, int8(4),
		} {
			for range 4 {
				want, refused := sqldriver.DefaultParameterConverter.ConvertValue(arg)
				var got any
				if err := errors.Join(refused, pool.QueryRow("select ?", arg).Scan(&got)); err != nil || got != want {
					t.Errorf("a %T is %v (%v), want %v", arg, got, err, want)
				}
				pointer := reflect.New(reflect.TypeOf(arg))
				pointer.Elem().Set(reflect.ValueOf(arg))
				arg = pointer.Interface()
			}
		}
	})
}

func TestScanTypeTakesNull(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, `create table t(a int, b real, c text, d blob, e bool, f date, g);
			insert into t values(1, 1, 'a', x'00', 1, '2024-02-29', 1); insert into t default values`)
		rows, err := pool.Query("select * from t")
		must(t, err)
		defer rows.Close()
		columns, err := rows.ColumnTypes()
		must(t, err)
		var row []any
		for _, column := range columns {
			row = append(row, reflect.New(column.ScanType()).Interface())
		}
		for range 2 {
			rows.Next()
			must(t, rows.Scan(row...))
		}
	})
}

func TestStatementsWithOwnNumbers(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(a, b)")
		_, err := pool.Exec("insert into t values($1, $2); insert into t values($1, $1)", "a", "b", "c")
		must(t, err)
		var got string
		must(t, pool.QueryRow("select group_concat(a || b) from t").Scan(&got))
		if got != "ab,cc" {
			t.Errorf("the rows are %s", got)
		}
	})
}

func TestCloseLetsWorkFinish(t *testing.T) {
	ways(t, func(t *testing.T, pool *sql.DB) {
		execute(t, pool, "create table t(a)")
		rows, err := pool.Query(`with n(i) as (select 1 union all select i + 1 from n limit 200)
			select zeroblob(100000) from n`)
		must(t, err)
		tx := begin(t, pool, driver.TxLockImmediate, false)
		must(t, pool.Close())
		count := 0
		for rows.Next() {
			count++
		}
		_, err = tx.Exec("insert into t values(1)")
		if err := errors.Join(rows.Err(), err, tx.Commit()); err != nil || count != 200 {
			t.Errorf("%d rows: %v", count, err)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
