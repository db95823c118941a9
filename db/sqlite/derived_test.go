package sqlite

import (
	"testing"

	lib "modernc.org/sqlite/lib"
)

// Each call of a function searches SQLite's list of auxiliary data, so the list must not grow with the calls.
func TestAuxiliaryDataStaysShort(t *testing.T) {
	c := inMemory(t)
	s, _, err := c.Prepare("values (0, 0)" + numbered(100, ", (vector('[#]'), 'a' regexp '#')"))
	if err != nil {
		t.Fatal(err)
	}
	longest := 0
	for row := true; row; {
		if row, err = s.Step(); err != nil {
			t.Fatal(err)
		}
		length := 0
		for p := at[lib.TVdbe](s.handle).FpAuxData; p != 0; p = at[lib.TAuxData](p).FpNextAux {
			length++
		}
		longest = max(longest, length)
	}
	if s.Release(); longest != 1 || len(c.derivedValues.runs) != 0 {
		t.Errorf("the list had %d elements, and the values of %d runs remain", longest, len(c.derivedValues.runs))
	}
}

// A value is derived once for each run of a statement or trigger if its argument is constant, and otherwise for each
// call. The results of entries depend on this effort. The numbers are those of sqlite3_set_auxdata for each argument.
func TestDerivedEffort(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, `create table t(v); insert into t values ('[1]'), ('[2]'), ('[4]');
		create table u(v); create table log(x);
		create trigger g after insert on u begin
			insert into log select sum(vector_distance_l2(v, new.v)) + sum(v regexp new.v) from t;
		end`)
	c.SetProgress(1<<20, func() bool { return false })
	for sql, want := range map[string]int{
		"select sum(vector_distance_l2(v, '[1]')) from t": 51,
		"select sum(v regexp 'a') from t":                 236,
		"select sum('a' regexp v) from t":                 1212,
		"insert into u select v from t":                   1461,
	} {
		for range 2 {
			s, _, err := c.Cached(sql)
			if err == nil {
				_, err = s.Step()
			}
			if err != nil {
				t.Fatal(err)
			}
			if s.Release(); c.hooks.effort != want {
				t.Errorf("%s has the effort %d, want %d", sql, c.hooks.effort, want)
			}
		}
	}
	if got := ask(t, c, "select group_concat(x) from log where rowid <= 3"); got != "5.0,4.0,6.0" {
		t.Errorf("the trigger computes %s", got)
	}
}
