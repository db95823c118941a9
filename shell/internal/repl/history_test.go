package repl

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func openHistory(t *testing.T, path string) *History {
	t.Helper()
	h, err := OpenHistory(path)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func remember(t *testing.T, h *History, entries ...string) {
	t.Helper()
	for _, entry := range entries {
		if err := h.Add(entry); err != nil {
			t.Fatal(err)
		}
	}
}

// TestHistoryRoundTrip proves that entries with any text are stored unchanged and in order, that repetitions are
// skipped, and that only the owner can read the file.
func TestHistoryRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state", "rsqld", "history")
	h := openHistory(t, path)
	want := []string{"select 1;", "select\n  '␤\"\\n',\n\t2;", "-- é\x00\xff;", ".quit"}
	remember(t, h, want...)
	remember(t, h, ".quit", "  \n", strings.Repeat("x", historyBytes+1))
	other := openHistory(t, path)
	if got := other.Entries(); !reflect.DeepEqual(got, want) {
		t.Errorf("the history is %q, want %q", got, want)
	}
	stat, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if mode := stat.Mode().Perm(); mode != 0o600 && os.PathSeparator == '/' {
		t.Errorf("the history has mode %o", mode)
	}
	// Two concurrent shells keep the entries of each other.
	remember(t, h, "one")
	remember(t, other, "two")
	if got := openHistory(t, path).Entries(); !reflect.DeepEqual(got, append(want, "one", "two")) {
		t.Errorf("two shells leave %q", got)
	}
}

// TestHistoryBounded proves that the size of the file and of the list is limited, and that the newest entries are kept.
func TestHistoryBounded(t *testing.T) {
	var b strings.Builder
	b.WriteString(historyFormat + "\n")
	for i := range 3 * historyEntries {
		fmt.Fprintf(&b, "%q\n", fmt.Sprintf("select %d;", i))
	}
	path := writeFile(t, t.TempDir(), "history", b.String())
	got := openHistory(t, path).Entries()
	if len(got) != historyEntries || got[len(got)-1] != "select 2999;" {
		t.Errorf("%d entries are kept, the last is %q", len(got), got[len(got)-1])
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(content), "\n"); lines != historyEntries+1 {
		t.Errorf("the file has %d lines", lines)
	}
}

// TestHistoryDamaged proves that only an incomplete line of a damaged file is lost, and that a file with another format
// is not changed.
func TestHistoryDamaged(t *testing.T) {
	path := writeFile(t, t.TempDir(), "history", historyFormat+"\n\"a\"\n\"b\n\"c\"\n")
	if got := openHistory(t, path).Entries(); !reflect.DeepEqual(got, []string{"a", "c"}) {
		t.Errorf("a damaged history is read as %q", got)
	}
	foreign := "another format\n"
	path = writeFile(t, t.TempDir(), "history", foreign)
	if _, err := OpenHistory(path); err == nil || !strings.Contains(err.Error(), "another format") {
		t.Errorf("a foreign file gives %v", err)
	}
	if content, err := os.ReadFile(path); err != nil || string(content) != foreign {
		t.Errorf("the foreign file is now %q, %v", content, err)
	}
}

func TestHistoryEmptied(t *testing.T) {
	for _, content := range []string{"", "\n"} {
		path := writeFile(t, t.TempDir(), "history", content)
		remember(t, openHistory(t, path), "a")
		if got := openHistory(t, path).Entries(); !reflect.DeepEqual(got, []string{"a"}) {
			t.Errorf("after %q, the history is %q", content, got)
		}
	}
}

// A file that cannot be written is reported once.
func TestHistoryUnwritable(t *testing.T) {
	h := &History{path: t.TempDir()}
	if first, second := h.Add("a"), h.Add("b"); first == nil || second != nil || len(h.Entries()) != 2 {
		t.Errorf("the errors are %v and %v, and the entries %q", first, second, h.Entries())
	}
}
