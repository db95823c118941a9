package sqlite

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// namesOfLib returns the names that a part of a file takes from package lib.
func namesOfLib(root ast.Node) (names []string) {
	for n := range ast.Preorder(root) {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "lib" {
				names = append(names, selector.Sel.Name)
			}
		}
	}
	return names
}

// A function, an opcode or an unchecked structure of the newest SQLite would be wrong for the previous one.
func TestTableIsComplete(t *testing.T) {
	parse := func(name string) *ast.File {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	var compared []string
	for n := range ast.Preorder(parse("newest.go")) {
		if field, ok := n.(*ast.KeyValueExpr); ok {
			if key := field.Key.(*ast.Ident).Name; key == "Structures" || key == "Constants" {
				compared = append(compared, namesOfLib(field.Value)...)
			}
		}
	}
	// The constants of sqlite3.h never change.
	public, private := regexp.MustCompile(`^SQLITE_[A-Z0-9_]+$`), regexp.MustCompile(`^SQLITE_(FUNC|AFF|SOURCE|VERSION)`)
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if strings.HasPrefix(file, "newest") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, name := range namesOfLib(parse(file)) {
			if !slices.Contains(compared, name) && (!public.MatchString(name) || private.MatchString(name)) {
				t.Errorf("%s uses lib.%s: add it to the Table, and run go generate in db/previous", file, name)
			}
		}
	}
}

func TestNewLibraryComparesTables(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*Table)
		says   string
	}{
		"equal":             {func(*Table) {}, ""},
		"earlier release":   {func(t *Table) { t.Extended, t.Structures = Extended{}, t.Structures[:26] }, ""},
		"outdated":          {func(t *Table) { t.Structures = t.Structures[:26] }, "generate it again"},
		"another structure": {func(t *Table) { t.Structures[30] = t.Structures[0] }, "Structures[30]"},
		"another constant":  {func(t *Table) { t.Constants[25]++ }, "Constants[25]"},
	} {
		table := newest
		table.Structures, table.Constants = slices.Clone(table.Structures), slices.Clone(table.Constants)
		test.change(&table)
		_, err := NewLibrary(table)
		if (err == nil) != (test.says == "") || err != nil && !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: got %v, want %q", name, err, test.says)
		}
	}
}
