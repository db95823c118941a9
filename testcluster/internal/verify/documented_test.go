//go:build verify

package verify

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestDocumentedNames proves that the Go names which the manual shows exist. Each line of testdata/documented.txt has
// the form DIRECTORY, DIRECTORY.Name or DIRECTORY.Type.Member.
func TestDocumentedNames(t *testing.T) {
	t.Parallel()
	packages := map[string]*types.Package{}
	for line := range strings.FieldsSeq(readFile(t, "testdata/documented.txt")) {
		parts := strings.Split(line, ".")
		dir, names := parts[0], parts[1:]
		if packages[dir] == nil {
			packages[dir] = loadPackage(t, dir)
		}
		if len(names) == 0 {
			continue
		}
		object := packages[dir].Scope().Lookup(names[0])
		if object != nil && len(names) > 1 {
			object, _, _ = types.LookupFieldOrMethod(object.Type(), true, nil, names[1])
		}
		if object == nil {
			t.Errorf("%s is gone: restore it, or remove its line and give the upgrade step in CHANGELOG.md", line)
		}
	}
}

// loadPackage compiles the package in a directory of the checkout, which may be a module of its own.
func loadPackage(t *testing.T, dir string) *types.Package {
	v := variant{module: ".", system: runtime.GOOS}
	if _, err := os.Stat(filepath.Join(root, dir, "go.mod")); err == nil {
		v.module = dir
	}
	a := analysis{variant: v, workspace: v.workspace(t)}
	open := func(string) (io.ReadCloser, error) {
		file, err := a.run(nil, "go", "list", "-export", "-f", "{{.Export}}", filepath.Join(root, dir))
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(file))
	}
	loaded, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(dir)
	check(t, err)
	return loaded
}
