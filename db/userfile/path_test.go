//go:build unix

package userfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The operating system judges all paths of up to five names, from a working directory behind a link.
func TestPathsKeepTheirMeaning(t *testing.T) {
	root := t.TempDir()
	err := errors.Join(os.MkdirAll(root+"/a/a/a/a", 0o700), os.Symlink("a/a", root+"/link"),
		os.Symlink(root+"/a", root+"/a/a/link"), os.Symlink("../link/a", root+"/a/link"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(root + "/link")
	misread := 0
	var visit func(path string, depth int)
	visit = func(path string, depth int) {
		want, err := os.Stat(path)
		if err != nil || depth > 5 {
			return
		}
		isSame := func(other string) bool {
			info, err := os.Stat(other)
			return err == nil && os.SameFile(info, want)
		}
		if got, err := Abs(path); err != nil || !filepath.IsAbs(got) || strings.Contains(got, "..") || !isSame(got) {
			t.Errorf("Abs(%q) = %q, %v", path, got, err)
		}
		if got := Joinable(path); !isSame(filepath.Clean(got)) || got != path && !strings.Contains(path, "link") {
			t.Errorf("Joinable(%q) = %q", path, got)
		}
		if got := Misread(path); isSame(got) {
			t.Errorf("Misread(%q) = %q", path, got)
		} else if got != "" {
			misread++
		}
		for _, name := range []string{"a", "link", "..", ""} {
			visit(path+"/"+name, depth+1)
		}
	}
	visit(".", 0)
	visit(root, 0)
	if misread == 0 {
		t.Error("filepath.Abs has misread no path")
	}
}
