package policy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The size of a definition does not depend on which statement asks first, also if views name each other in a circle.
// Otherwise a node that was restarted would refuse other entries.
func TestExpansionIsDeterministic(t *testing.T) {
	t.Parallel()
	conn, err := sqlite.Open(":memory:", sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Exec(`create table t(a, b); create view z as select a as y, b as x from t;
		create view y as select y.y, z.* from z, z as y; create view x as select * from y, z, y as q;
		create trigger tr instead of insert on x begin insert into t select * from y, x; end`); err != nil {
		t.Fatal(err)
	}
	var want string
	for _, first := range []string{"x", "y", "z", "t"} {
		d := definitions{conn: conn, maxTokens: MaxReadTokens}
		if err := errors.Join(d.check("select * from "+first, model.NewestVersion), d.load()); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, name := range []string{"t", "x", "y", "z"} {
			size, columns := d.measure("select * from "+name, true)
			got += fmt.Sprint(name, " ", size, " ", columns, "; ")
		}
		if want == "" {
			want = got
		}
		if got != want {
			t.Errorf("asked for %s first: got %s, want %s", first, got, want)
		}
	}
}

// Definitions that have seen earlier schemas find the same as new ones. Otherwise a node that was restarted would refuse other
// entries.
func TestExpandsAfterChanges(t *testing.T) {
	t.Parallel()
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "plain"), sqlite.Options{Create: true, Pragmas: []sqlite.Pragma{{Name: "synchronous", Value: "off"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	statements := strings.Split("create table a(x unique);create table b(x);create index i on a(x);drop table a;drop table b;drop index i;"+
		"create view v as select 1;drop view v;drop view v;create table g(x, y as (x));drop table g;drop table g;alter table b add y as (x);"+
		"savepoint s;rollback to s;release s;create virtual table f using fts5(x);drop table f", ";")
	random, used, found := rand.New(rand.NewPCG(1, 2)), definitions{conn: conn}, map[bool]int{}
	for range 3000 {
		sql := statements[random.IntN(len(statements))]
		if err := conn.Exec(sql); err != nil && !model.Deterministic(err) {
			t.Fatal(err)
		}
		if random.IntN(3) == 0 { // not every statement is checked
			continue
		}
		fresh := definitions{conn: conn}
		if err := errors.Join(used.invalidate(), fresh.invalidate()); err != nil || used.expands != fresh.expands {
			t.Fatalf("after %s: %t, want %t: %v", sql, used.expands, fresh.expands, err)
		}
		found[used.expands]++
	}
	if found[true] < 100 || found[false] < 100 {
		t.Errorf("the schemas are too similar: %v", found)
	}
}
