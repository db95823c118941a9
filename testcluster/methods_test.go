package testcluster_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSizeOfNode keeps package db at wiring, and its parts at one job each. Files can hide the size of a type, so it counts
// the methods of a whole package.
func TestSizeOfNode(t *testing.T) {
	const maxLines, maxMethods = 2500, 70
	parts, err := filepath.Glob("../db/internal/*")
	if err != nil || len(parts) == 0 {
		t.Fatalf("finding the parts of a node: %v, %v", parts, err)
	}
	for _, dir := range append(parts, "../db") {
		lines, methods := measurePackage(t, dir)
		if dir == "../db" && (lines > maxLines || methods["Node"] == 0) {
			t.Errorf("package db has %d lines and may have %d, and Node has %d methods", lines, maxLines, methods["Node"])
		}
		for name, count := range methods {
			if count > maxMethods {
				t.Errorf("type %s in %s has %d methods and may have %d: give a part of its work to another type", name, dir, count, maxMethods)
			}
		}
	}
}

// measurePackage returns the number of lines of a package without its tests, and the number of methods of each type.
func measurePackage(t *testing.T, dir string) (lines int, methods map[string]int) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	methods, positions := make(map[string]int), token.NewFileSet()
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".go" || strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		lines += positions.File(file.Pos()).LineCount()
		for _, declaration := range file.Decls {
			if f, is := declaration.(*ast.FuncDecl); is && f.Recv != nil {
				methods[strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
			}
		}
	}
	return lines, methods
}
