package docs_test

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// TestPackagesHaveLinkedFiles proves that the links of the manual hold in archives and packages.
func TestPackagesHaveLinkedFiles(t *testing.T) {
	repository, files := os.DirFS(".."), fstest.MapFS{}
	patterns, err := fs.ReadFile(repository, "deploy/packages/manual.txt")
	if err != nil {
		t.Fatal(err)
	}
	for pattern := range strings.FieldsSeq(string(patterns)) {
		addFiles(t, files, repository, pattern)
	}
	if files["README.md"] == nil {
		t.Error("no README.md")
	}
	for _, fault := range readManual(t, files).faults() {
		t.Error(fault)
	}
}

func addFiles(t *testing.T, to fstest.MapFS, from fs.FS, pattern string) {
	t.Helper()
	names, err := fs.Glob(from, pattern)
	if err != nil || names == nil {
		t.Fatalf("%s matches no file: %v", pattern, err)
	}
	for _, name := range names {
		data, err := fs.ReadFile(from, name)
		if err != nil {
			t.Fatal(err)
		}
		to[name] = &fstest.MapFile{Data: data}
	}
}
