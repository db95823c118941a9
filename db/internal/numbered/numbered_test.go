package numbered

import "testing"

// These tests need no SQLite, so that programs download none for them. db/driver/internal/nodetest has the others.

var replaced = map[string]string{
	"insert into t values($2, $1), ($10, $3::text)":  "insert into t values(? , ? ), (?  , ?       )",
	"insert into t values($1, '$2') /* $3 */ ;":      "insert into t values(? , '$2') /* $3 */ ;",
	"insert into t values($1, $01) returning a":      "insert into t values(? , ?  ) returning a",
	"update t set a = $2 where b in ($1, $3)":        "update t set a = ?  where b in (? , ? )",
	"delete from t where a = $1 and b in (select 1)": "delete from t where a = ?  and b in (select 1)",
	"delete from t where a is /* b */ $1":            "delete from t where a is /* b */ ? ",
}

var unchanged = []string{
	"select $1, $2",
	"insert into t values($1, $1)",
	"insert into t values($1, ?)",
	"insert into t values($1, ?1)",
	"insert into t values($1, :b)",
	"insert into t values($1, $b)",
	"insert into t values($0, $1)",
	"insert into t values($1 $2)",
	"insert into t values($1) $2",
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
