package sqlite

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func regexpArguments(expression, text string) []Value {
	return []Value{{Type: Text, Bytes: []byte(expression)}, {Type: Text, Bytes: []byte(text)}}
}

// REGEXP finds a part of a text, has no value for NULL, and reports the mistakes of an expression.
func TestRegexp(t *testing.T) {
	c := inMemory(t)
	for sql, want := range map[string]string{
		"'abc' REGEXP 'b'": "1", "'abc' REGEXP '^b'": "0", "'Ünï' REGEXP '^\\pL{3}$'": "1", "'A' REGEXP '(?i)a'": "1", "'A' REGEXP 'a'": "0",
		"'abc' NOT REGEXP 'b'": "0", "ifnull(NULL REGEXP 'a', 'null')": "null", "ifnull('a' REGEXP NULL, 'null')": "null", "12 REGEXP 2": "1",
		"regexp('b+', 'abbc')": "1", "'' REGEXP ''": "1", "x'ff00' REGEXP '^..$'": "1",
		"group_concat(value REGEXP (value || '$')) FROM json_each('[\"a\", \"b\", \"\\\\d\"]')": "1,1,0",
	} {
		if got := ask(t, c, "SELECT "+sql); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
	for expression, want := range map[string]string{
		"(a": "missing closing )", "a{2,1}": "invalid repeat", "a**": "invalid", "\\1": "invalid escape", "(?=a)": "invalid",
		strings.Repeat("a", 10_001): "10001 bytes is too long", strings.Repeat("a{999}", 3): "2998 elements is too large",
		strings.Repeat("((a{30}){30}b|c)", 3): "elements is too large",
	} {
		if got := call(t, c, "regexp(?1, ?2)", regexpArguments(expression, "a")); !strings.Contains(got, want) {
			t.Errorf("%.30s: got %s, want %s", expression, got, want)
		}
	}
	for _, sql := range []string{"CREATE TABLE t(a, b AS (a REGEXP 'x'))", "CREATE TABLE t(a); CREATE INDEX i ON t(a REGEXP 'x')"} {
		if err := c.Exec(sql); err == nil || !strings.Contains(err.Error(), "non-deterministic") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	mustExec(t, c, "CREATE TABLE u(a CHECK (a REGEXP '^x')); INSERT INTO u VALUES ('xy')")
}

// Long texts are compared in another way, with the same result.
func TestRegexpOfLongText(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	c := inMemory(t)
	random := rand.New(rand.NewPCG(1, 1))
	for range 20 {
		text := randomPattern(random, 10)
		text = append(text, strings.Repeat("-", 100_000)...)
		text = append(text, randomPattern(random, 10)...)
		for _, expression := range []string{"a", "^ab", "b$", "\\x{80}", "é|日", "(?i)É-", "[^-]-+[^-]", "\\bb", "a.$", "\\A[^a]*a[^a]*\\z"} {
			want := "1 \"0\" 0"
			if regexp.MustCompile(expression).Match(text) {
				want = "1 \"1\" 1"
			}
			if got := call(t, c, "regexp(?1, ?2)", regexpArguments(expression, string(text))); got != want {
				t.Fatalf("%s in %.20q…%q: got %s, want %s", expression, text, text[len(text)-20:], got, want)
			}
		}
	}
}

// A comparison counts as steps, which depend neither on cached statements nor on cached expressions, and ends when the
// connection is interrupted.
func TestRegexpIsCounted(t *testing.T) {
	counts := map[int]bool{}
	for run := range 6 {
		c := inMemory(t)
		calls := 0
		for range run + 1 {
			calls = 0
			c.SetProgress(100, func() bool { calls++; return false })
			c.hooks.effort = 0
			if run == 3 {
				call(t, c, "regexp(?1, ?2)", regexpArguments("other", "x"))
				calls, c.hooks.effort = 0, 0
			}
			ask(t, c, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) SELECT sum(printf('%.*c', i, 'a') REGEXP 'a+b' + ('x' REGEXP ('x{' || i || '}'))) FROM n")
		}
		counts[calls] = true
	}
	if len(counts) != 1 || counts[0] {
		t.Errorf("the same statement has %v calls", counts)
	}
	c := inMemory(t)
	c.SetProgress(100, func() bool { c.Interrupt(); return false }) // the statement itself has fewer steps
	text := strings.Repeat("a", 20<<20)                             // needs a minute
	if got := call(t, c, "regexp(?1, ?2)", regexpArguments("(a?){600}b", text)); !strings.Contains(got, "interrupted") {
		t.Errorf("got %s", got)
	}
}
