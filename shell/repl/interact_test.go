package repl

import (
	"reflect"
	"strings"
	"testing"
)

// TestPastedLines proves that pasted lines run one after the other, as in a script, and are one entry of the history.
func TestPastedLines(t *testing.T) {
	fake, out := newFake(), &transcript{}
	fake.prefix[""] = &answer{}
	shell := newShell(t, Options{Client: fake, Stderr: out})
	text := "select 1; select\n2;\r\n.changes on\r\nselect '3"
	if err := shell.Interact(t.Context(), &typist{lines: []string{text, ".show';", "^D"}, out: out}); err != nil {
		t.Fatal(err)
	}
	want := []string{"session: select 1; []", "session: select\n2; []", "session: select '3\n.show'; []"}
	if !reflect.DeepEqual(fake.seen, want) || shell.changes != "on" {
		t.Errorf("the shell sends %q, changes %v; want %q, on", fake.seen, shell.changes, want)
	}
	if !strings.Contains(out.String(), `[remembered "select 1; select\n2;\r\n.changes on\r\nselect '3\n.show';"]`) {
		t.Errorf("the history misses the text:\n%s", out)
	}
}
