package numbered

import (
	"slices"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

var replaced = map[string]string{
	"insert into t values($2, $1), ($10, $3::text)":  "insert into t values(? , ? ), (?  , ?       )",
	"insert into t values($1, '$2') /* $3 */ ;":      "insert into t values(? , '$2') /* $3 */ ;",
	"insert into t values($1, $01) returning a":      "insert into t values(? , ?  ) returning a",
	"update t set a = $2 where b in ($1, $3)":        "update t set a = ?  where b in (? , ? )",
	"delete from t where a = $1 and b in (select 1)": "delete from t where a = ?  and b in (select 1)",
}

var unchanged = []string{
	"select $1, $2",
	"insert into t values($1, $1)",
	"insert into t values($1, ?)",
	"insert into t values($1, ?1)",
	"insert into t values($1, :b)",
	"insert into t values($1, $b)",
	"insert into t values($0, $1)",
	"insert into t select $1, $2",
	"insert into t values($1, $2) returning $3",
	"insert into t values($1, $2); insert into t values($1, $2)",
}

func TestPlain(t *testing.T) {
	for text, want := range replaced {
		if got := Plain(text, many); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
		if got := Plain(text, many-1); got != text {
			t.Errorf("with few arguments, %q becomes %q", text, got)
		}
	}
	for _, text := range unchanged {
		if got := Plain(text, many); got != text {
			t.Errorf("%q becomes %q", text, got)
		}
	}
}

// FuzzPlain proves that SQLite finds as many parameters and the same columns in both forms of a valid statement.
func FuzzPlain(f *testing.F) {
	for text := range replaced {
		f.Add(text)
	}
	for _, text := range unchanged {
		f.Add(text)
	}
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
		plain := Plain(text, many)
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
