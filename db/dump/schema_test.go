package dump

import (
	"context"
	"errors"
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

func TestPatternsSelectNoMore(t *testing.T) {
	conn := database(t, `create table "a\b"(a)`, "create table ab(a)", `create table " l"(a)`, "create table l(a)",
		"create table a_c(a)", "create table abc(a)")
	for pattern, want := range map[string]string{
		`a\b`: `a\b`, `a\\b`: `a\b`, " l": " l", "l ": "l", `a\_c`: "a_c", ` a\_c`: "a_c", "a_c": "a_c,abc",
	} {
		schema, err := Read(conn, pattern)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, table := range schema.Tables {
			names = append(names, table.Name)
		}
		if got := strings.Join(names, ","); got != want {
			t.Errorf("%q selects %q, want %q", pattern, got, want)
		}
	}
}

func TestCheckPatterns(t *testing.T) {
	conn := database(t, "create table order_items(a)", "create index by_a on order_items(a)",
		"create view Totals as select 1", "create virtual table notes using fts5(a)")
	patterns := []string{"order%", `order\_items`, "totals", "notes"}
	if err := CheckPatterns(t.Context(), conn, patterns); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"by_a", "notes_data", "sqlite_schema"} {
		err := CheckPatterns(t.Context(), conn, append(patterns, name))
		if !errors.Is(err, ErrUnmatched) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := CheckPatterns(ctx, conn, patterns); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end of its context: %v", err)
	}
}
