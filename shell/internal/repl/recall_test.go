package repl

import (
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqltext"
)

var recalls = [][2]string{
	{"select\n\tid,\r\n  name  from t;", "select id, name  from t;"},
	{"delete from t -- old */ ones\nwhere a; -- end", "delete from t /* old * / ones */ where a; -- end"},
	{"select 2/-- half\n2 -\n-1 /* a*\n/b */;", "select 2//* half */ 2 - -1 /* a* /b */;"},
	{"select 'a\n\t-- b',\n[c\nd];", "select 'a\n\t-- b', [c\nd];"},
	{".print it's\nselect t\n.a\\G\n\\d t\nselect\n2;", ".print it's\nselect t .a\\G\n\\d t\nselect 2;"},
	{"drop\ndatabase shop;", "drop\ndatabase shop;"},
}

func TestRecalled(t *testing.T) {
	for _, test := range recalls {
		if got := recalled(test[0]); got != test[1] {
			t.Errorf("%q is recalled as %q, want %q", test[0], got, test[1])
		}
	}
}

// FuzzRecalled proves that a recalled entry has the same commands, and statements with the same tokens.
func FuzzRecalled(f *testing.F) {
	for _, test := range recalls {
		f.Add(test[0])
	}
	f.Fuzz(func(t *testing.T, entry string) {
		entry = strings.TrimSpace(entry)
		if got, want := meaningOf(t, recalled(entry)), meaningOf(t, entry); !slices.Equal(got, want) {
			t.Errorf("%q is recalled as %q, want %q", entry, got, want)
		}
	})
}

func meaningOf(t *testing.T, entry string) (words []string) {
	steps, err := stepsOf(newInputSplitter(), entry+"\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		if step.isCommand {
			words = append(words, "command "+step.Text)
			continue
		}
		tokens := sqltext.NewScanner(step.Text)
		for token := tokens.Next(); token.Kind != sqltext.End; token = tokens.Next() {
			words = append(words, token.Text)
		}
	}
	return words
}
