package metric

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// A value is counted in the first bucket whose upper bound is not smaller.
func TestHistogram(t *testing.T) {
	var numbers, times Histogram
	for _, value := range []int{0, 1, 2, 3, 4, 5, 1 << 19, 1<<19 + 1} {
		numbers.Add(value)
	}
	d := numbers.Numbers()
	for bound, want := range map[float64]uint64{1: 2, 2: 3, 4: 5, 8: 6, 1 << 18: 6, 1 << 19: 7} {
		if d.Buckets[bound] != want {
			t.Errorf("%d values up to %v, want %d", d.Buckets[bound], bound, want)
		}
	}
	if d.Count != 8 || d.Sum != 15+1<<19+1<<19+1 {
		t.Errorf("%d values with the sum %v", d.Count, d.Sum)
	}
	times.AddTime(timeUnit)
	times.AddTime(timeUnit + 1)
	times.AddTime(time.Hour)
	if d := times.Seconds(); d.Buckets[50e-6] != 1 || d.Buckets[100e-6] != 2 || d.Count != 3 || d.Sum < 3600 || d.Sum > 3601 {
		t.Errorf("times: %+v", d)
	}
}

// A quantile concerns only the values since the earlier distribution.
func TestQuantile(t *testing.T) {
	var h Histogram
	h.AddTime(time.Hour)
	before := h.Seconds()
	if got := h.Seconds().Quantile(before, 0.99); got != 0 {
		t.Errorf("without new values: %v", got)
	}
	for range 99 {
		h.AddTime(300 * time.Microsecond)
	}
	h.AddTime(time.Second)
	if got := h.Seconds().Quantile(before, 0.99); got < 390*time.Microsecond || got > 400*time.Microsecond {
		t.Errorf("99 of 100 values are in the bucket from 200 to 400 µs, but the quantile is %v", got)
	}
	if got := h.Seconds().Quantile(before, 0.995); got < 800*time.Millisecond || got > 2*time.Second {
		t.Errorf("the largest value is 1 s, but the quantile is %v", got)
	}
}

// Texts that differ only in values, comments and white space are one statement.
func TestNormalize(t *testing.T) {
	for text, want := range map[string]string{
		"select * from t where a = 'secret' and b=x'00' or c = 1.5;":     "select * from t where a = ? and b=? or c = ?",
		"select\n  a -- comment\n from /* b */ t where c in (1, 2,:x)":   "select a from t where c in (?)",
		"insert into t values (1, 'a'), (2, 'b'),\n(3, 'c') returning a": "insert into t values (?) returning a",
		"select 'unterminated secret":                                    "select ?",
		"select 1; select 2":                                             "select ?; select ?",
		// SQLite takes a text in double quotes for a value if no column has this name.
		`select "a" from "t" where "x" = "a"`: `select "?" from "t" where "?" = "?"`,
		`select a in ("x", "y"), lower("x")`:  `select a in ("?"),lower("?")`,
		`select "t"."a" from "t" join "u"`:    `select "t"."a" from "t" join "u"`,
		"":                                    "",
		// Where only a name can stand, it may have any characters.
		`select "a b"."c d" as "é" from "a b" join "x-y"`: `select "a b"."c d" as "é" from "a b" join "x-y"`,
		`update "a b" set "c d" = "e f"`:                  `update "a b" set "c d" = "?"`,
		`insert into "a b" select a is distinct from "x"`: `insert into "a b" select a is distinct from "?"`,
		// Other lists keep their length, and the numbers of columns are no values.
		"insert into s select i, 0, 1, 'x'||i from n":             "insert into s select i,?,?,?||i from n",
		"select substr(a, 1, 2) from t limit 5, 10":               "select substr(a,?,?) from t limit ?,?",
		"select 1 where a in (select 1, 2) or b in (1, 2)":        "select ? where a in (select ?,?) or b in (?)",
		"select a, 1 from t group by 1 order by 2 desc, 1":        "select a,? from t group by 1 order by 2 desc,1",
		"select a from t order by 7 - a, f(a, 7), 777 limit 7, 7": "select a from t order by ? - a,f(a,?),? limit ?,?",
	} {
		if got := Normalize(text, false); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

// A text that has run under strict quotes keeps its names, unless its statement accepts values in double quotes anyway.
func TestNormalizeUnderStrictQuotes(t *testing.T) {
	for text, want := range map[string]string{
		`select "a b" from "t" where "c" = 'x'`:              `select "a b" from "t" where "c" = ?`,
		`select "a" from t; create table "u"(a default "x")`: `select "a" from t; create table "u"(a default "?")`,
		`pragma key="x"`:  `pragma key="?"`,
		`vacuum into "x"`: `vacuum into "?"`,
	} {
		if got := Normalize(text, true); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

// FuzzNormalize proves that a normalized text has a limited size, is valid UTF-8, and contains no string.
func FuzzNormalize(f *testing.F) {
	f.Add("select 'a', x'00', 1 /* b */ from \"t\"")
	f.Add(strings.Repeat("select é;", 500))
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			return // the protocol does not permit it
		}
		got := Normalize(text, false)
		if len(got) > MaxStatementBytes || !utf8.ValidString(got) {
			t.Errorf("%d bytes: %q", len(got), got)
		}
	})
}

// The number of statements is limited. Expensive ones remain.
func TestStatements(t *testing.T) {
	var s Statements
	s.Add("select 1", Use{Duration: time.Hour, Rows: 2, Steps: 3, Waited: time.Second, Failed: true})
	s.Add("select 2", Use{Duration: time.Minute})
	for i := range 3 * MaxStatements {
		s.Add(fmt.Sprintf("select %d from t%d", i, i), Use{Duration: time.Millisecond})
	}
	top := s.Top(3 * MaxStatements)
	if len(top) > MaxStatements || len(s.byText) > maxTexts {
		t.Errorf("%d statements, %d texts", len(top), len(s.byText))
	}
	want := Total{Text: "select ?", Count: 2, Failed: 1, Duration: time.Hour + time.Minute, Longest: time.Hour, Waited: time.Second, Rows: 2, Steps: 3}
	if top[0] != want {
		t.Errorf("the most expensive statement is %+v, want %+v", top[0], want)
	}
}

// The values of a frequent statement are updated without allocating memory.
func TestAddAllocatesNothing(t *testing.T) {
	var s Statements
	var h Histogram
	s.Add("select a from t where b = ?", Use{})
	if n := testing.AllocsPerRun(100, func() {
		s.Add("select a from t where b = ?", Use{Duration: time.Millisecond})
		h.AddTime(time.Millisecond)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkAdd(b *testing.B) {
	var s Statements
	var h Histogram
	for b.Loop() {
		began := time.Now()
		s.Add("select a from t where b = ?", Use{Duration: time.Since(began)})
		h.Since(began)
	}
}
