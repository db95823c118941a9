package sqltext

import (
	"fmt"
	"strings"
	"testing"
)

func FuzzIndexTerms(f *testing.F) {
	for create, want := range map[string]string{
		"CREATE INDEX i ON t(a)":                                   `["a"] ""`,
		`CREATE INDEX "(" ON t(max(a, ')') DESC,b COLLATE nocase)`: `["max(a, ')')" "b COLLATE nocase"] ""`,
		"CREATE INDEX i ON t(desc + 1 ASC) WHERE (a) > 0 -- why":   `["desc + 1"] " (a) > 0"`,
	} {
		terms, where := IndexTerms(create)
		if got := fmt.Sprintf("%q %q", terms, where); got != want {
			f.Errorf("%s has %s, want %s", create, got, want)
		}
		f.Add(create)
	}
	f.Fuzz(func(t *testing.T, create string) {
		terms, where := IndexTerms(create)
		if length := len(strings.Join(terms, "") + where); length > len(create) {
			t.Errorf("%q has the terms %q and the condition %q", create, terms, where)
		}
	})
}
