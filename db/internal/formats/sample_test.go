package formats

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// advice ends each failure that a changed encoding causes.
const advice = "a change of an encoding needs a new version number and a new sample"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// copySample returns a temporary copy of a directory of testdata.
func copySample(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), name)
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", name))))
	return dir
}

// readTree returns the regular files below a directory by their relative paths.
func readTree(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files, tree := map[string][]byte{}, os.DirFS(dir)
	check(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[name], err = fs.ReadFile(tree, name)
		}
		return err
	}))
	return files
}

// differences returns the names of the files that are not equal in both trees.
func differences(a, b map[string][]byte) (names []string) {
	for name, content := range a {
		if other, exists := b[name]; !exists || !bytes.Equal(content, other) {
			names = append(names, name)
		}
	}
	for name := range b {
		if _, exists := a[name]; !exists {
			names = append(names, name)
		}
	}
	return names
}

// sameAsSample checks that a directory equals one of testdata.
func sameAsSample(t *testing.T, dir, name string) {
	t.Helper()
	if names := differences(readTree(t, dir), readTree(t, filepath.Join("testdata", name))); len(names) > 0 {
		t.Errorf("%v differ from %s: %s", names, name, advice)
	}
}
