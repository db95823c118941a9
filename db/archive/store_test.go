package archive

import (
	"errors"
	"io/fs"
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

// A link without a target, at any depth, does not look like a missing object.
func TestDirectoryRefusesDanglingLinks(t *testing.T) {
	for _, link := range []string{"above", "above/root", "above/root/c", "above/root/c/log", "above/root/c/log/x"} {
		dir, ctx := t.TempDir(), t.Context()
		path, store := filepath.Join(dir, link), Directory(filepath.Join(dir, "above/root"))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := store.Get(ctx, "c/log/x"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without the link %s: %v", link, err)
		}
		if err := os.Symlink("unmounted", path); err != nil {
			t.Skip("no symbolic links:", err)
		}
		_, all := store.List(ctx, "")
		_, some := store.List(ctx, "c/log/")
		_, get := store.Get(ctx, "c/log/x")
		for i, err := range []error{all, some, get, store.Put(ctx, "c/log/x", nil), store.Delete(ctx, "c/log/x/y")} {
			if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path+" is a symbolic link to unmounted") {
				t.Errorf("the link %s, call %d: %v", link, i, err)
			}
		}
	}
}

// What a killed leader has written in part is no object.
func TestDirectoryHidesPartialFiles(t *testing.T) {
	dir := t.TempDir()
	store := Directory(dir)
	if err := errors.Join(store.Put(t.Context(), "a/b", nil), os.WriteFile(filepath.Join(dir, "a", partial+"c"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if found, err := store.List(t.Context(), "a/"); err != nil || !slices.Equal(found, []Object{{Name: "a/b"}}) {
		t.Error(found, err)
	}
}
