package sqltext

import (
	"fmt"
	"strings"
	"testing"
)

const sampleTable = `CREATE TABLE "t(" (a DECIMAL(1, 2) CHECK (a > (0)), "b c" GENERATED ALWAYS AS (a /* ) */ || ')') STORED,
	v AS (a) VIRTUAL, d DEFAULT (1), CONSTRAINT n CHECK(t.a NOT LIKE 'x' OR "b c" GLOB 'like'), UNIQUE (a))`

func TestTableExpressions(t *testing.T) {
	const want = `[(a > (0)) (t.a NOT LIKE 'x' OR "b c" GLOB 'like')] [{b c (a /* ) */ || ')')}]`
	if got := fmt.Sprint(TableExpressions(sampleTable)); got != want {
		t.Errorf("got %s", got)
	}
}

func TestMayMatchPatterns(t *testing.T) {
	for sql, want := range map[string]bool{
		sampleTable: true, "CREATE INDEX i ON t(like('a', b))": true, "CREATE TABLE likes(a DEFAULT 'like') -- glob": false,
	} {
		if got := MayMatchPatterns(sql); got != want {
			t.Errorf("%s: got %v", sql, got)
		}
	}
}

func FuzzTableExpressions(f *testing.F) {
	f.Add(sampleTable)
	f.Add(") CHECK () AS () STORED ((( )")
	f.Fuzz(func(t *testing.T, sql string) {
		MayMatchPatterns(sql)
		expressions, stored := TableExpressions(sql)
		for _, c := range stored {
			expressions = append(expressions, c.Expression)
		}
		for _, e := range expressions {
			if !strings.HasPrefix(e, "(") || !strings.HasSuffix(e, ")") {
				t.Errorf("the expression %q has no parentheses", e)
			}
		}
	})
}
