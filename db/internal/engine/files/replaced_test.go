package files

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

// The first file of a name and the last two remain, each with its write-ahead log. A repeated attempt adds none.
func TestKeep(t *testing.T) {
	dir, g := t.TempDir(), Generation{Dir: t.TempDir()}
	for range 5 {
		g = g.Next()
		content := []byte(g.Name())
		err := errors.Join(g.Begin(),
			os.WriteFile(g.File(), content, 0o600), os.WriteFile(g.File()+"-wal", content, 0o600))
		_, first := g.Keep(dir, "7")
		_, again := g.Keep(dir, "7")
		if err := errors.Join(err, first, again, g.Remove()); err != nil {
			t.Fatal(err)
		}
	}
	got := make(map[string]string)
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		content, other := os.ReadFile(filepath.Join(dir, entry.Name()))
		got[entry.Name()], err = string(content), errors.Join(err, other)
	}
	want := map[string]string{
		"7.sqlite": "1", "7.sqlite-wal": "1", "7.4.sqlite": "4", "7.4.sqlite-wal": "4",
		"7.5.sqlite": "5", "7.5.sqlite-wal": "5",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}
