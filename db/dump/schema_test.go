package dump

import (
	"strings"
	"testing"
)

// TestOption proves that an option of a module is found in every valid notation.
func TestOption(t *testing.T) {
	for arguments, want := range map[string]string{
		"(a, content='')": "", "(a, Content = t)": "t", `(a, /* b */ content="the ""text")`: `the "text`, "(a, content=)": "", "(content=,b)": "",
		"(content=5)": "5", "(,content='a')": "a", "(content, b)": "none", "('content'=a)": "none", "(a, contents=b)": "none", "": "none",
	} {
		got, given := moduleArguments("CREATE VIRTUAL TABLE f USING fts5" + arguments).value("content")
		if !given {
			got = "none"
		}
		if got != want {
			t.Errorf("%s: %q, want %q", arguments, got, want)
		}
	}
}

// FuzzAdvice proves that any text in a schema can be parsed, and that the collations which are found are part of it.
func FuzzAdvice(f *testing.F) {
	f.Add("CREATE VIRTUAL TABLE f USING fts4(a varchar(1, 2), tokenize porter, content=)")
	f.Add("CREATE VIRTUAL TABLE f USING fts3(\u00a0,)")
	f.Add("CREATE TABLE t(a COLLATE /**/ 'x', b COLLATE")
	f.Fuzz(func(t *testing.T, sql string) {
		if ModuleAdvice("f", sql) == "" {
			t.Error("no advice")
		}
		for _, clause := range UnknownCollations(sql) {
			if !strings.Contains(sql, clause) {
				t.Errorf("it finds %q", clause)
			}
		}
	})
}
