package compared

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// An INSERT with the new parameters has the result of its original, if their arguments are the ids that SQLite chooses.
func FuzzParseInsert(f *testing.F) {
	for _, seed := range []string{
		"t(a) values(1)", "main.t as x values(?, null), (:a, :id) returning :a, ?", "t default values;", "[t]('a') values(?2), (?1)",
		"t(id, a) values(?, (1)), (null, max(?, 2) -- c\n)", "t(a) values(1) on conflict do nothing", "t(a) values(1) union select 2", "t(",
		"t(a) values(?), (?)on conflict(id) do update set a = ? returning id, ?",
	} {
		f.Add(seed)
	}
	conn := memory(f)
	if err := conn.Exec("create table t(a, id integer primary key)"); err != nil {
		f.Fatal(err)
	}
	conn.SetProgress(100_000, func() bool { return true })
	f.Fuzz(func(t *testing.T, rest string) {
		text := "insert into " + rest
		in := sqltext.ParseInsert(text)
		if in == nil {
			in, _ = sqltext.ParseUpsert(text)
		}
		if in == nil {
			return
		}
		columns := in.Columns
		if columns == nil && !in.DefaultValues() {
			columns = []string{"a", "id"}
		}
		x, ok := in.AddColumn("id", columns), true
		isID := func(name string) bool { return !strings.EqualFold(name, "a") }
		position := slices.IndexFunc(columns, isID)
		if position >= 0 {
			x, ok = in.ReplaceNull(position)
		}
		args := make([]int64, len(sqltext.Parameters(text)))
		if !ok || !strings.EqualFold(in.Table, "t") || position >= 0 && slices.ContainsFunc(columns[position+1:], isID) || len(args) > 1000 {
			return
		}
		for i := range args {
			if !slices.Contains(x.Null, i+1) {
				args[i] = int64(100 + i)
			}
		}
		want, err := inserted(t, conn, text, args)
		if err != nil {
			return // only SQLite decides what is valid
		}
		for i, after := range x.After {
			args = slices.Insert(args, after+i, int64(i+1))
		}
		if got, err := inserted(t, conn, x.SQL, args); got != want || err != nil {
			t.Errorf("%q became %q with %s, %v, want %s", text, x.SQL, got, err, want)
		}
	})
}

// inserted returns the rows of an INSERT, followed by those of the table t, which was empty. The argument 0 is NULL.
func inserted(t *testing.T, conn *sqlite.Conn, text string, args []int64) (rows string, err error) {
	conn.ClearInterrupt()
	if err := conn.Exec("delete from t"); err != nil {
		t.Fatal(err)
	}
	conn.SeedRandom(1)
	conn.SetCounters(sqlite.Counters{})
	for _, text := range []string{text, "select * from t"} {
		stmt, _, err := conn.Prepare(text)
		if err != nil {
			return "", err
		}
		defer stmt.Release()
		if stmt.ParamCount() != len(args) {
			t.Fatalf("%q has %d parameters, want %d", text, stmt.ParamCount(), len(args))
		}
		for i, arg := range args {
			if arg != 0 && err == nil {
				err = stmt.BindInt64(i+1, arg)
			}
		}
		for more := err == nil; more; {
			more, err = stmt.Step()
			for i := 0; more && i < stmt.ColumnCount(); i++ {
				rows += fmt.Sprintf("%s=%q ", stmt.ColumnName(i), stmt.ColumnText(i))
			}
		}
		if err != nil {
			return "", err
		}
		args = nil
	}
	return rows, nil
}
