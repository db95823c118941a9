package testcluster_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// maxMethods is the number of methods that a type may have, unless it is in largeTypes.
const maxMethods = 70

// largeTypes contains the number of methods of the types that have more. These numbers may only fall.
var largeTypes = map[string]int{
	"raft.Node":          133,
	"db/sqlite.Conn":     119,
	"transport.Endpoint": 102,
	"db/driver.Conn":     79,
	"shell/repl.Shell":   78,
	"db/engine.Engine":   140,
}

// maxLines limits the lines of the packages that connect parts, and of each part of the engine.
var maxLines = map[string]int{"db": 2500, "db/engine": 6300, "db/internal/engine": 2900}

// TestSizeOfNode keeps db and db/engine at wiring, and each type of the product at one job. Files can hide the size of
// a type, so it counts the methods of a whole package.
func TestSizeOfNode(t *testing.T) {
	counts := make(map[string]int)
	for _, pkg := range productPackages(t) {
		lines, methods := measurePackage(t, filepath.Join("..", pkg))
		limit, isLimited := maxLines[pkg]
		if strings.HasPrefix(pkg, "db/internal/engine/") {
			limit, isLimited = maxLines["db/internal/engine"], true
		}
		if isLimited && lines > limit {
			t.Errorf("package %s has %d lines and may have %d", pkg, lines, limit)
		}
		for name, count := range methods {
			counts[pkg+"."+name] = count
		}
	}
	for name, count := range counts {
		if limit := max(maxMethods, largeTypes[name]); count > limit {
			t.Errorf("%s has %d methods and may have %d: give a part of its work to another type", name, count, limit)
		}
	}
	for name, limit := range largeTypes {
		if counts[name] < limit {
			t.Errorf("%s has only %d methods: lower its number in largeTypes, or remove it", name, counts[name])
		}
	}
}

// productPackages returns the directories of the packages that the program contains, and of all below db.
func productPackages(t *testing.T) (dirs []string) {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", module, module+"/db/...").Output()
	if err != nil {
		t.Fatalf("listing packages: %v", err)
	}
	for _, path := range strings.Fields(string(out)) {
		if rest, ours := strings.CutPrefix(path, module); ours {
			dirs = append(dirs, filepath.ToSlash(filepath.Join(".", rest)))
		}
	}
	return dirs
}

// measurePackage returns the number of lines of a package, and the number of methods of each type.
func measurePackage(t *testing.T, dir string) (lines int, methods map[string]int) {
	t.Helper()
	methods, positions := make(map[string]int), token.NewFileSet()
	for _, file := range parsePackage(t, positions, dir) {
		lines += positions.File(file.Pos()).LineCount()
		for _, declaration := range file.Decls {
			if f, is := declaration.(*ast.FuncDecl); is && f.Recv != nil {
				methods[strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
			}
		}
	}
	return lines, methods
}

// parsePackage returns the files of a package without its tests and generated files.
func parsePackage(t *testing.T, positions *token.FileSet, dir string) (files []*ast.File) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".go" || strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if !ast.IsGenerated(file) {
			files = append(files, file)
		}
	}
	return files
}
