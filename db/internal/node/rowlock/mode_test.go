package rowlock

import (
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// among returns those of the columns a to d that a set contains.
func among(c columns) (names string) {
	for name := range strings.SplitSeq("abcd", "") {
		if c.has(hashName(sqltext.First(name))) {
			names += name
		}
	}
	return names
}

var accesses = []struct{ text, reads, writes string }{
	{"select a from t where b = 1 order by c", "abc", ""},
	{"select count(*), a * 2 from t", "a", ""},
	{"select t.* from t", "abcd", ""},
	{"SELECT DISTINCT * FROM t", "abcd", ""},
	{"update t set a = b + 1 where c = 1", "c", "a"},
	{"UPDATE `t` SET `A`=?,\"b\"=max(c, d = 1) WHERE t.id = ?", "", "ab"},
	{"update t set (a, b) = (select c, d from u where c = 1), c = 2 returning d", "d", "abc"},
	{"update t set a = 1 returning *", "abcd", "a"},
	{"with x as (select b from u) update t set a = 1", "b", "a"},
	{"update t set a = 1; select b from t", "b", "a"},
	{"delete from t where a = 1", "a", "abcd"},
	{"insert into t(a, b) values(1, 2) returning c", "c", "abcd"},
}

func TestModeOf(t *testing.T) {
	for _, test := range accesses {
		if a := modeOf(test.text); among(a.reads) != test.reads || among(a.writes) != test.writes {
			t.Errorf("%s reads %q and writes %q", test.text, among(a.reads), among(a.writes))
		}
	}
}

// The operations on the sets of any two texts agree with the membership of each name.
func FuzzModeOf(f *testing.F) {
	for i, test := range accesses[1:] {
		f.Add(test.text, accesses[i].text)
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		labelOf(&sqlpb.Statement{Sql: first})
		a, b := modeOf(first).reads, modeOf(second).writes
		union, both, meets := a.union(b), a.intersection(b), false
		for _, name := range slices.Concat(a, b) {
			meets = meets || a.has(name) && b.has(name)
			if !union.has(name) || both.has(name) != (a.has(name) && b.has(name)) {
				t.Errorf("%v and %v have the union %v and the intersection %v", a, b, union, both)
			}
		}
		if a.meets(b) != meets || b.meets(a) != meets || len(union) > maxColumns {
			t.Errorf("%v and %v meet: %t, and have the union %v", a, b, a.meets(b), union)
		}
	})
}
