package repl

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// A backlog keeps all text if its file cannot be created or fails half way.
func TestBacklog(t *testing.T) {
	for _, fault := range []string{"none", "no directory", "write fails"} {
		dir := t.TempDir()
		t.Setenv("TMPDIR", dir)
		if fault == "no directory" {
			t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
		}
		b := newBacklog()
		_, first := io.WriteString(b, "one ")
		if fault == "write fails" {
			readOnly, err := os.Open(writeFile(t, t.TempDir(), "copy", "one "))
			if err = errors.Join(err, b.file.Close()); err != nil {
				t.Fatal(err)
			}
			b.file = readOnly
		}
		_, second := io.WriteString(b, "two ")
		b.end("three")
		text, err := io.ReadAll(b)
		if err = errors.Join(first, second, err, b.remove()); err != nil || string(text) != "one two three" {
			t.Errorf("%s: it has %q: %v", fault, text, err)
		}
	}
}

func TestBacklogLimit(t *testing.T) {
	b := newBacklog()
	b.inFile = maxBacklog - 1
	if _, err := io.WriteString(b, "xx"); !errors.Is(err, errBacklogFull) {
		t.Errorf("a write beyond the limit returns %v", err)
	}
	if err := b.remove(); err != nil {
		t.Error(err)
	}
}
