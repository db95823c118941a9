package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

func isShort(call *ast.CallExpr) bool { return types.ExprString(call.Fun) == "testing.Short" }

func isLong(call *ast.CallExpr) bool { return types.ExprString(call) == "long(t)" }

func isSeedFlag(call *ast.CallExpr) bool {
	return strings.HasPrefix(types.ExprString(call.Fun), "flag.") &&
		len(call.Args) > 0 && types.ExprString(call.Args[0]) == `"seed"`
}

// testsReaching returns the sorted names of the tests in dir that contain a matching call, or that refer to one through
// functions, methods and variables. It fails if there are none, so that no stage passes without its tests.
func testsReaching(dir string, matches func(*ast.CallExpr) bool) ([]string, error) {
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}
	var tests []string
	for _, files := range [][]string{slices.Concat(pkg.GoFiles, pkg.TestGoFiles), pkg.XTestGoFiles} {
		s, err := parse(dir, files)
		if err != nil {
			return nil, err
		}
		for object := range s.reaching(matches) {
			switch name := object.Name(); {
			case name == "TestMain" || name == "init":
				return nil, fmt.Errorf("%s in %s depends on -short or -seed: move that into the tests", name, dir)
			case strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz"):
				tests = append(tests, name)
			}
		}
	}
	if tests == nil {
		return nil, fmt.Errorf("%s has no test of this kind", dir)
	}
	slices.Sort(tests)
	return tests, nil
}

// source is a package whose own names are resolved.
type source struct {
	types.Info
	// declarations has the functions, methods and variables of the top level.
	declarations map[types.Object]ast.Node
}

func parse(dir string, names []string) (*source, error) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	s := &source{declarations: map[types.Object]ast.Node{}}
	s.Defs, s.Uses = map[*ast.Ident]types.Object{}, map[*ast.Ident]types.Object{}
	// The package has been compiled. Its only errors are the imports, which would take long to load.
	_, _ = (&types.Config{Error: func(error) {}}).Check(dir, positions, files, &s.Info)
	for _, file := range files {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				s.declarations[s.Defs[node.Name]] = node
			case *ast.ValueSpec:
				for _, name := range node.Names {
					s.declarations[s.Defs[name]] = node
				}
			default:
				return true
			}
			return false
		})
	}
	return s, nil
}

// reaching returns the declarations from which references lead to a matching call.
func (s *source) reaching(matches func(*ast.CallExpr) bool) map[types.Object]bool {
	found, names := map[types.Object]bool{}, map[string]bool{}
	leads := func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.CallExpr:
			return matches(node)
		case *ast.Ident:
			return found[s.Uses[node]] || names[node.Name] && s.isUncertain(node)
		}
		return false
	}
	for before := -1; len(found) > before; {
		before = len(found)
		for object, declaration := range s.declarations {
			for node := range ast.Preorder(declaration) {
				if leads(node) {
					found[object], names[object.Name()] = true, true
					break
				}
			}
		}
	}
	return found
}

// isUncertain reports whether a name may mean any declaration that bears it: it depends on an imported type, or is a
// method of an interface or of a generic type.
func (s *source) isUncertain(name *ast.Ident) bool {
	object := s.ObjectOf(name)
	_, isFunction := object.(*types.Func)
	return object == nil || isFunction && s.declarations[object] == nil
}
