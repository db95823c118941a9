package repl

import (
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqltext"
)

func split(t testing.TB, pieces ...string) (texts []string) {
	t.Helper()
	s := NewSplitter()
	for _, piece := range pieces {
		if err := s.Feed(piece); err != nil {
			t.Fatal(err)
		}
		for statement, ok := s.Next(); ok; statement, ok = s.Next() {
			texts = append(texts, statement.Text)
		}
	}
	if statement, ok := s.Rest(); ok {
		texts = append(texts, statement.Text)
	}
	return texts
}

// TestSplitterLines proves that each statement contains the line at which it begins.
func TestSplitterLines(t *testing.T) {
	s := NewSplitter()
	if err := s.Feed("\n-- c\nselect\n1; select 2;\n\nselect '\n';"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{3, 4, 6} {
		statement, ok := s.Next()
		if !ok || statement.Line != want {
			t.Errorf("%q is at line %d, want %d", statement.Text, statement.Line, want)
		}
	}
}

// TestSplitterPending proves that Pending is true only for an incomplete statement or comment.
func TestSplitterPending(t *testing.T) {
	for text, want := range map[string]bool{
		"": false, "  \n": false, "-- c\n": false, "/* c */": false, "select 1;": false,
		"/* c": true, "select": true, "select 1; x": true, "'": true,
	} {
		s := NewSplitter()
		if err := s.Feed(text); err != nil {
			t.Fatal(err)
		}
		for _, ok := s.Next(); ok; _, ok = s.Next() {
		}
		if s.Pending() != want {
			t.Errorf("after %q Pending is %t", text, !want)
		}
	}
}

// TestSplitterLimit proves that an endless statement returns an error.
func TestSplitterLimit(t *testing.T) {
	s := NewSplitter()
	piece := "'" + strings.Repeat("x", MaxStatement/4)
	var err error
	for range 5 {
		if err = s.Feed(piece); err != nil {
			break
		}
		s.Next()
		piece = piece[1:]
	}
	if err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("an endless statement gives %v", err)
	}
}

// FuzzSplitter proves that a text is split as [sqltext.Split] does it, in one part and line by line.
func FuzzSplitter(f *testing.F) {
	for _, seed := range []string{
		"", " ; ;;\n;", "select 1; -- ;\n select 'a\n'';\n'; select [\n;\n], \"\n\"\"\n\"; /* ;\n; */ x", "select x'\n;'; /*", "select 1; 'open;\n",
		"create trigger t after insert on a begin\n  insert into b values(';');\nend;\nselect 1;", "/*\n/*/ a;\r\n;-- b",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var want []string
		for statement, rest := "", text; rest != ""; {
			statement, rest = sqltext.Split(rest)
			if statement = strings.TrimRight(sqltext.Skip(statement), " \t\r\n\f"); statement != "" {
				want = append(want, statement)
			}
		}
		for _, pieces := range [][]string{{text}, strings.SplitAfter(text, "\n")} {
			if got := split(t, pieces...); !slices.Equal(got, want) {
				t.Errorf("%q is split into %q, want %q", pieces, got, want)
			}
		}
	})
}
