package engine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A list of more tokens than a write may have is inserted, except in execution version 2.
func TestLongValues(t *testing.T) {
	t.Parallel()
	const rows = 40_000
	sql := "insert into t values" + strings.Repeat("(1,'a',-2,x'00',3.5,'c',NULL),\n", rows-1) + "(1,2,3,4,5,6,7)"
	for version, want := range map[uint32]string{2: "0", 3: fmt.Sprint(rows)} {
		l, e := openAt(t, version)
		l.budget = model.UnlimitedBudget()
		l.must(e, "create table t(a, b, c, d, e, f, g)")
		_, classified := e.Classify(t.Context(), sql)
		for _, err := range []error{classified, l.run(e, sql).Err} {
			const refusal = "too_large: more than 524288 tokens in one statement, where each SELECT counts as 50, the limit max_tokens: do it in smaller parts"
			if version == 2 && fmt.Sprint(err) != refusal || version == 3 && err != nil {
				t.Errorf("version %d: %v", version, err)
			}
		}
		if got := rowsOf(t, e, "select count(*) from t"); got != want {
			t.Errorf("version %d has %s rows", version, got)
		}
	}
}

// numberedCopies returns n copies of a text, in which # is the number of the copy.
func numberedCopies(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return all.String()
}

// Since version 4, a long CASE loads its constants at each use, which takes other steps.
func TestLongCase(t *testing.T) {
	t.Parallel()
	sql := "update t set a = case a" + numberedCopies(1001, " when # then -#") + " end"
	for version, factored := range map[uint32]bool{3: true, model.NewestVersion: false} {
		l, e := openAt(t, version)
		l.budget = model.UnlimitedBudget()
		l.must(e, "create table t(a); insert into t values(2)")
		steps := l.must(e, sql).Steps - model.StatementSteps - int64(len(sql)) // without the compilation
		if steps >= 1000 != factored || rowsOf(t, e, "select a from t") != "-2" {
			t.Errorf("version %d takes %d steps", version, steps)
		}
	}
}
