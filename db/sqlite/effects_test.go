package sqlite

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

// effectsOf returns the effects and the steps of a statement, in a database whose table pick contains a number.
func effectsOf(t *testing.T, o Options, pick int, sql string) (e Effects, steps int64) {
	t.Helper()
	o.Create, o.WatchInexact = true, true
	c := mustOpen(t, ":memory:", o)
	mustExec(t, c, fmt.Sprintf(`CREATE TABLE pick AS SELECT %d AS n;
		CREATE TABLE plain(id INTEGER PRIMARY KEY, g AS (1), v); CREATE TABLE keyed(v, id TEXT PRIMARY KEY) WITHOUT ROWID;
		CREATE VIRTUAL TABLE words USING fts5(v); CREATE VIRTUAL TABLE boxes USING rtree(id, a, b);
		INSERT INTO plain SELECT value, 0 FROM generate_series(1, 100); INSERT INTO keyed VALUES (0, 1), (0, 2);
		INSERT INTO words VALUES ('a'), ('a'); INSERT INTO boxes VALUES (1, 0, 0), (2, 0, 0);
		CREATE VIEW indirect AS SELECT 1 AS v;
		CREATE TRIGGER t INSTEAD OF INSERT ON indirect BEGIN UPDATE plain SET v = new.v; END`, pick))
	c.IsolateRuns(true)
	c.SetUpdateHook(func(Update) {})
	s, _, err := c.Prepare(sql)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	s.expire()
	c.Watch(&e, true)
	for row := true; row; {
		if row, err = s.Step(); err != nil {
			t.Fatal(err)
		}
	}
	return e, s.Steps()
}

func TestEffectsOfRows(t *testing.T) {
	for _, sql := range []string{
		"UPDATE plain SET v = 5 WHERE id IN pick", "DELETE FROM plain WHERE id IN pick",
		"UPDATE plain SET v = (SELECT n FROM pick)", "UPDATE plain SET v = (SELECT 'a' || n FROM pick)",
		"INSERT INTO plain(v) SELECT n FROM pick", "INSERT INTO indirect SELECT n FROM pick",
		"UPDATE keyed SET v = 5 WHERE +id IN (SELECT '' || n FROM pick)", "INSERT INTO keyed SELECT n, 3 FROM pick",
		"DELETE FROM keyed WHERE id = (SELECT '' || n FROM pick)",
		"DELETE FROM words WHERE rowid IN pick", "DELETE FROM boxes WHERE id IN pick",
	} {
		one, _ := effectsOf(t, Options{}, 1, sql)
		again, _ := effectsOf(t, Options{}, 1, sql)
		other, _ := effectsOf(t, Options{}, 2, sql)
		if one != again || one.Hash == other.Hash || one.Inexact != "" {
			t.Errorf("%s has the effects %v and %v, and %v with other rows", sql, one, again, other)
		}
	}
	if _, steps := effectsOf(t, Options{}, 1, "DELETE FROM plain"); steps > 20 {
		t.Errorf("DELETE without WHERE takes %d steps", steps)
	}
}

func TestEffectsOfFunctions(t *testing.T) {
	altered := Options{Mathematics: func(_ string, _ []float64, own float64) float64 { return math.Nextafter(own, 0) }}
	for function, sql := range map[string]string{
		"ln": "CREATE INDEX i ON pick(ln(n))", "pow": "CREATE TABLE u AS SELECT pow(n, 0.3) FROM pick",
		"log": "UPDATE plain SET v = 1 WHERE log(3, id) > 9",
	} {
		own, _ := effectsOf(t, Options{}, 2, sql)
		other, _ := effectsOf(t, altered, 2, sql)
		if own.Hash == other.Hash || own.Inexact != function {
			t.Errorf("%s has the effects %v, and %v with other mathematics", sql, own, other)
		}
	}
	if e, _ := effectsOf(t, Options{}, 1, "SELECT rowid FROM words('a') ORDER BY rank"); e.Inexact != "bm25" {
		t.Errorf("a ranked search has the effects %v", e)
	}
}

func TestWatchedFunctionsKeepTheirResults(t *testing.T) {
	plain, watched := inMemory(t), mustOpen(t, ":memory:", Options{Create: true, WatchInexact: true})
	for _, f := range inexactFunctions {
		for _, argument := range []string{"0.3", "7", "-1", "'2'", "NULL", "'[[0,0],[1,0],[1,1],[0,0]]'"} {
			sql := fmt.Sprintf("SELECT quote(%s(%s%s))", f.name, argument, strings.Repeat(", 2", f.arguments-1))
			if got, want := ask(t, watched, sql), ask(t, plain, sql); got != want {
				t.Errorf("%s is %s, want %s", sql, got, want)
			}
		}
	}
}
