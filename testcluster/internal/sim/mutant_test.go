package sim

import (
	"errors"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestMutantsApply proves that every mutant can be applied to the current source and that the result is valid Go.
func TestMutantsApply(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	mutants, err := Mutants("testdata/mutants")
	if err != nil {
		t.Fatal(err)
	}
	if len(mutants) < 20 {
		t.Errorf("only %d mutants exist", len(mutants))
	}
	for _, m := range mutants {
		files, err := m.Apply(root)
		if err != nil {
			t.Error(err)
		}
		for name, text := range files {
			if _, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution); err != nil {
				t.Errorf("%s: %v", m.Name, err)
			}
		}
	}
}

// TestMutantFormat proves that an incomplete mutant is refused, that an edit must consist of whole lines that occur
// exactly once, and that a file can have several edits.
func TestMutantFormat(t *testing.T) {
	const head = "bug: this\ncaught by: that\ntest: TestThis -seeds=2\n"
	for _, text := range []string{
		"",
		head,
		"bug: this\n-- a.go --\nx\n-- becomes --\ny\n",
		head + "-- a.go --\nx\n-- becomes --\nx\n",
		head + "-- becomes --\nx\n",
		head + "-- a.go --\nx\n-- becomes --\ny\n-- becomes --\nz\n",
		head + "-- given a.go --\nx\n-- becomes --\ny\n",
		head + "other: x\n-- a.go --\nx\n-- becomes --\ny\n",
	} {
		if m, err := parseMutant("m", text); !errors.Is(err, ErrMutant) {
			t.Errorf("%q is parsed as %+v, %v", text, m, err)
		}
	}
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "a.go"), []byte("one\ntwo\nthree\ntwo\nfour\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for edits, want := range map[string]string{
		"-- a.go --\nthree\n-- becomes --\n3\n-- a.go --\none\n-- becomes --\n":       "two\n3\ntwo\nfour\n",
		"-- given a.go --\nthree\n-- becomes --\n3\n-- a.go --\none\n-- becomes --\n": "two\n3\ntwo\nfour\n",
		"-- a.go --\ntwo\n-- becomes --\n2\n":                                         "",
		"-- a.go --\nhree\n-- becomes --\n2\n":                                        "",
		"-- b.go --\ntwo\n-- becomes --\n2\n":                                         "",
	} {
		m, err := parseMutant("m", head+"# nothing\n"+edits)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(m.Test, []string{"TestThis", "-seeds=2"}) {
			t.Errorf("the test is %q", m.Test)
		}
		files, err := m.Apply(root)
		if want == "" && !errors.Is(err, ErrMutant) || want != "" && files["a.go"] != want {
			t.Errorf("%q returns %q, %v", edits, files, err)
		}
		if want == "" {
			continue
		}
		list, err := m.Overlay(root, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(list)
		if names := slices.Collect(maps.Keys(files)); err != nil || len(names) != 1 || !strings.Contains(string(text), "a.go") {
			t.Errorf("the list is %s, %v", text, err)
		}
	}
}
