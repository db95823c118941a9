package archive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDirectoryFollowsLinks(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := os.Symlink("volume", at("backup")); err != nil {
		t.Skip("no symbolic links:", err)
	}
	store := Directory(at("backup"))
	if _, err := store.List(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "symbolic link to volume") {
		t.Errorf("without the target: %v", err)
	}
	err := errors.Join(os.Mkdir(at("volume"), 0o700), os.Mkdir(at("other"), 0o700), os.WriteFile(at("file"), []byte("123"), 0o600),
		os.Symlink(at("other"), at("volume/c")), os.Symlink(at("file"), at("other/f")), os.Symlink(at("volume"), at("volume/cycle")),
		store.Put(t.Context(), "c/0/x", []byte("1")))
	if err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"", "c/"} {
		if got, err := store.List(t.Context(), prefix); err != nil || !slices.Equal(got, []Object{{"c/0/x", 1}, {"c/f", 3}}) {
			t.Errorf("below %q: %v, %v", prefix, got, err)
		}
	}
}
