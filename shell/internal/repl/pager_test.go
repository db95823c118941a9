package repl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestWhatIsPaged proves where the rows go on a screen of 20 columns and 5 lines, and that none is lost or repeated.
func TestWhatIsPaged(t *testing.T) {
	machine.NeedsUnix(t, "sh and cat")
	const toPager, toScreen, toFile = "pager", "screen", "file"
	for _, c := range []struct {
		typed, pager string
		rows         int
		want         string
	}{
		{"select r;", "", 4, toScreen},
		{"select r;", "", 5, toPager},
		{"select r;", "", 50_000, toPager},
		{"select r; -- more is typed", "", 5, toScreen},
		{"select r; select 1;", "", 5, toScreen},
		{"select r;\nselect 1;", "", 5, toScreen},
		{"select 1; select r;", "", 5, toPager},
		{"select wide;", "", 3, toPager},
		{".timer on|select r;", "", 5, toPager},
		{"select 1;|.edit", "", 5, toPager},
		{"delete from t returning r;", "", 5, toScreen},
		{"begin;|select r;", "", 5, toScreen},
		{".pager on|begin;|select r;", "", 1, toPager},
		{".pager off|select r;", "", 5, toScreen},
		{".pager off|.pager auto|select r;", "", 5, toPager},
		{".read DIR/script", "", 5, toScreen},
		{".output DIR/file|select r;|.output", "", 5, toFile},
		{".pager on|.output DIR/file|select r;|.output", "", 5, toFile},
		{".pager on|.once DIR/file|select r;", "", 5, toFile},
		{"select 1;|.once DIR/file|.edit", "", 5, toFile},
		{"select r;", " ", 5, toScreen},
		{"select r;", "no-such-pager -x", 5, toScreen},
		{"select r;", "false", 5, toScreen},
		{"select r;", "false", 50_000, toScreen},
	} {
		dir := t.TempDir()
		t.Setenv("PAGER", "cat >"+filepath.Join(dir, toPager))
		if c.pager != "" {
			t.Setenv("PAGER", c.pager)
		}
		t.Setenv("VISUAL", "sed -i.old s/1/r/")
		writeFile(t, dir, "script", "select r;")
		fake, out := newFake(), &transcript{}
		for sql, value := range map[string]string{
			"select r": "ROW", "delete from t returning r": "ROW", "select wide": "ROW" + strings.Repeat(".", 18),
		} {
			a := &answer{columns: []driver.Column{{Name: "x"}}}
			for range c.rows {
				a.rows = append(a.rows, []any{value})
			}
			fake.answers[sql] = a
		}
		fake.answers["select 1"] = &answer{}
		fake.answers["begin"] = &answer{transaction: new(driver.TxOpen)}
		shell := newShell(t, Options{
			Client: fake, Stdout: out, Stderr: out, Terminal: true, Mode: "list", Width: func() int { return 20 },
		})
		shell.height = func() int { return 5 }
		shell.hasTypedAhead = func() bool { return strings.HasSuffix(c.typed, "more is typed") }
		lines := strings.Split(".headers off|"+strings.ReplaceAll(c.typed, "DIR", dir)+"|^D", "|")
		err := shell.Interact(t.Context(), &typist{lines: lines, out: out})
		if err != nil || shell.Failures() > 0 {
			t.Errorf("%+v: %v: %.500s", c, err, out.String())
		}
		got := map[string]int{toScreen: strings.Count(out.String(), "ROW")}
		for _, name := range []string{toPager, toFile} {
			content, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
			got[name] = strings.Count(string(content), "ROW")
		}
		if got[c.want] != c.rows || got[toPager]+got[toScreen]+got[toFile] != c.rows {
			t.Errorf("%+v: the rows go to %v", c, got)
		}
	}
}

// The user of a pager must see that an error has cut the result short.
func TestPagerShowsFailure(t *testing.T) {
	machine.NeedsUnix(t, "sh and cat")
	paged := filepath.Join(t.TempDir(), "paged")
	fake, out := newFake(), &transcript{}
	fake.answers["select r"] = &answer{columns: []driver.Column{{Name: "x"}}, rows: [][]any{{"first"}, {"second"}}}
	shell := newShell(t, Options{Client: fake, Stdout: out, Stderr: out, Terminal: true})
	lines := []string{".maxbytes 1", ".pager cat >" + paged, "select r;", "^D"}
	if err := shell.Interact(t.Context(), &typist{lines: lines, out: out}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(paged)
	_, after, _ := strings.Cut(string(text), "first")
	if err != nil || !strings.Contains(after, "the result is incomplete: too_large") ||
		!strings.Contains(out.String(), "error: too_large") {
		t.Errorf("the pager has %q (%v), and the screen %q", text, err, out.String())
	}
}
