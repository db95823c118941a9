package sqlite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// object returns a JSON object with so many members.
func object(members int, name string) string {
	var b strings.Builder
	for i := range members {
		fmt.Fprintf(&b, `,"%s%d":%d`, name, i, i)
	}
	return "'{" + b.String()[1:] + "}'"
}

// json_patch() and jsonb_patch() return what SQLite's own functions return, count as steps, and refuse what takes too long.
func TestPatch(t *testing.T) {
	c := inMemory(t)
	steps := 0
	c.SetProgress(100, func() bool { steps++; return false })
	for _, function := range []string{"json_patch", "json(jsonb_patch"} {
		end := strings.Repeat(")", strings.Count(function, "("))
		got := ask(t, c, "select json_array("+function+`('{"a":1,"b":{"c":2}}', '{"b":{"c":null,"d":3}}')`+end+")")
		if want := `[{"a":1,"b":{"d":3}}]`; got != want {
			t.Errorf("%s: got %s, want %s", function, got, want)
		}
		steps = 0
		mustExec(t, c, "select "+function+"("+object(500, "a")+","+object(500, "b")+")"+end)
		if steps < 1000 {
			t.Errorf("%s: %d callbacks, want at least 1000", function, steps)
		}
		if err := c.Exec("select " + function + "(" + object(10_000, "a") + "," + object(10_000, "b") + ")" + end); err == nil || !strings.Contains(err.Error(), "comparisons of members") {
			t.Errorf("%s of large objects: %v", function, err)
		}
	}
}

// An option of a full-text table may not be longer than the smallest limit for values.
func TestLongOption(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "create virtual table f using fts5(a, b); insert into f(f, rank) values('rank', 'bm25(1)')")
	mustExec(t, c, "insert into f values('"+strings.Repeat("a ", maxOption)+"', '"+strings.Repeat("b ", maxOption)+"')")
	wantCode(t, "a long rank", c.Exec("insert into f(f, rank) values('rank', 'bm25("+strings.Repeat("1,", maxOption)+"1)')"), CodeTooBig)
}

// snippet() of a document with many matches considers only the first ones.
func TestSnippet(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "create virtual table f using fts5(body); insert into f values('"+strings.Repeat("a b ", 200_000)+"a a a')")
	if got, want := ask(t, c, "select snippet(f, 0, '<', '>', '…', 3) from f where f match 'a'"), "<a> b <a>…"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A value whose computation needs much more memory than a value may have is too big, although SQLite checks its size later.
func TestLargeBlocks(t *testing.T) {
	c := mustOpen(t, ":memory:", Options{Create: true, Memory: &memory.New(1 << 30).Writer})
	c.Limit(LimitLength, 1_000_000)
	sql := "select json_pretty('[" + strings.Repeat("1,", 1000) + "1]', printf('%%%dd', 1))"
	mustExec(t, c, fmt.Sprintf(sql, 100))
	wantCode(t, "a large indent", c.Exec(fmt.Sprintf(sql, 900_000)), CodeTooBig)
	mustExec(t, c, fmt.Sprintf(sql, 100))
}
