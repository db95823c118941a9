package repl

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestVisibleWriter proves that the output does not depend on the division into writes, and that it contains no control
// characters.
func TestVisibleWriter(t *testing.T) {
	const text = "a\x1b]0;title\ab\u009b2J\u202eé東\xff\r\tx\n"
	var whole bytes.Buffer
	if _, err := (&visibleWriter{w: &whole}).Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if got, want := whole.String(), "a^[]0;title^Gb\ufffd2J\ufffdé東\ufffd^M\tx\n"; got != want {
		t.Errorf("shown as %q, want %q", got, want)
	}
	for cut := range len(text) {
		var parts bytes.Buffer
		v := &visibleWriter{w: &parts}
		for _, part := range []string{text[:cut], text[cut:]} {
			if n, err := v.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if parts.String() != whole.String() {
			t.Errorf("cut at %d it is shown as %q", cut, parts.String())
		}
	}
}

// TestControlCharacters proves that no output mode, and no command that prints names, sends control characters to a
// terminal. Files and pipes receive the values unchanged.
func TestControlCharacters(t *testing.T) {
	const evil = "\x1b]0;title\a"
	for _, mode := range Modes {
		for _, terminal := range []bool{true, false} {
			var out, errors bytes.Buffer
			client := newFake()
			client.answers["select 1"] = &answer{columns: []driver.Column{{Name: evil}}, rows: [][]any{{evil}}}
			s := newShell(t, Options{Client: client, Stdout: &out, Stderr: &errors, Terminal: terminal, Mode: mode})
			if err := runScript(t, s, "select 1;"); err != nil {
				t.Fatalf("%s: %v\n%s", mode, err, errors.String())
			}
			if terminal && strings.Contains(out.String(), "\x1b]") {
				t.Errorf("mode %s sends control characters to the terminal: %q", mode, out.String())
			}
			if plain := mode == "csv" || mode == "tabs" || mode == "list"; plain && !terminal && !strings.Contains(out.String(), evil) {
				t.Errorf("mode %s changes the output to a program: %q", mode, out.String())
			}
		}
	}
}

// TestReaderEnds proves that a command that stops reading a result, such as a pager that the user leaves, is no error.
func TestReaderEnds(t *testing.T) {
	machine.NeedsUnix(t, "sh and head")
	fake, out := newFake(), &transcript{}
	fake.answers["select long"] = &answer{columns: []driver.Column{{Name: "x"}}, rows: [][]any{{strings.Repeat("x", 1<<20)}, {"y"}}}
	shell := newShell(t, Options{Client: fake, Stdout: out, Stderr: out})
	err := shell.Interact(t.Context(), &typist{lines: []string{".once '|head -c 1 >/dev/null'", "select long;", "^D"}, out: out})
	if err != nil || strings.Contains(out.String(), "error") {
		t.Errorf("the shell ends with %v and prints %q", err, out.String())
	}
}
