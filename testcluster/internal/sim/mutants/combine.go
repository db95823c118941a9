//go:build mutants

package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/testcluster/internal/sim"
)

// Compiling a simulator takes much longer than killing most mutants. Therefore one program contains all mutants that
// change only the bodies of functions. Each such function begins with a branch for each of its mutants:
//
//	if selectedMutant3 == "figure-8" { return func() error { THE BODY OF THE MUTANT }() }

// selector is the environment variable that names the mutant of a process. Without it, the program has no error.
const selector = "SIM_MUTANT"

// combination contains the mutants of one program.
type combination struct {
	root  string
	files map[string]*source // by the path from root
	// contains reports by its name whether a mutant is a part of the program.
	contains map[string]bool
}

// source is a parsed file.
type source struct {
	text string
	file *ast.File
	// bodies contains the mutants' bodies of a function, by its number in file.Decls.
	bodies map[int][]body
}

// body is the body of a function in a mutant, with its braces.
type body struct{ mutant, text string }

func parse(name, text string) (*source, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	return &source{text: text, file: file, bodies: make(map[int][]body)}, err
}

func (s *source) between(from, to token.Pos) string {
	return s.text[from-s.file.FileStart : to-s.file.FileStart]
}

// split returns the texts of the declarations without the bodies of functions, and the bodies.
func (s *source) split() (heads, bodies []string) {
	for _, d := range s.file.Decls {
		end := d.End()
		if f, is := d.(*ast.FuncDecl); is && f.Body != nil {
			end = f.Body.Pos()
		}
		heads, bodies = append(heads, s.between(d.Pos(), end)), append(bodies, s.between(end, d.End()))
	}
	return heads, bodies
}

// combine returns the combination of mutants and their controls.
func combine(root string, mutants []sim.Mutant) (*combination, error) {
	c := &combination{root: root, files: make(map[string]*source), contains: make(map[string]bool)}
	for _, m := range mutants {
		for _, variant := range []sim.Mutant{m, controlOf(m)} {
			if err := c.add(variant); err != nil {
				return nil, fmt.Errorf("%s: %w", variant.Name, err)
			}
		}
	}
	return c, nil
}

// controlOf returns a mutant without its error, under another name. The name is empty if no edit remains.
func controlOf(m sim.Mutant) sim.Mutant {
	control := m.Control()
	if control.Name += ".control"; len(control.Edits) == 0 {
		control.Name = ""
	}
	return control
}

// add adds a mutant, unless it changes more than the bodies of functions.
func (c *combination) add(m sim.Mutant) error {
	files, err := m.Apply(c.root)
	if err != nil {
		return err
	}
	var additions []func()
	for name, text := range files {
		original, err := c.original(name)
		if err != nil {
			return err
		}
		changed, err := parse(name, text)
		if err != nil {
			return err
		}
		oldHeads, oldBodies := original.split()
		heads, bodies := changed.split()
		if !slices.Equal(heads, oldHeads) {
			return nil
		}
		for i, text := range bodies {
			if text != oldBodies[i] {
				additions = append(additions, func() {
					original.bodies[i] = append(original.bodies[i], body{m.Name, text})
				})
			}
		}
	}
	for _, add := range additions {
		add()
	}
	c.contains[m.Name] = true
	return nil
}

// original returns a file of the module.
func (c *combination) original(name string) (*source, error) {
	if s := c.files[name]; s != nil {
		return s, nil
	}
	text, err := os.ReadFile(filepath.Join(c.root, filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	c.files[name], err = parse(name, strings.ReplaceAll(string(text), "\r\n", "\n"))
	return c.files[name], err
}

// mutant returns the combination as a mutant that replaces whole files.
func (c *combination) mutant() *sim.Mutant {
	m := &sim.Mutant{Name: "all"}
	for i, name := range slices.Sorted(maps.Keys(c.files)) {
		s, variable := c.files[name], fmt.Sprint("selectedMutant", i)
		m.Edits = append(m.Edits, sim.Edit{File: name, Old: s.text, New: s.withBranches(variable)})
	}
	return m
}

// withBranches returns the file with the branches of its mutants. It declares a variable for the value of selector.
func (s *source) withBranches(variable string) string {
	var out strings.Builder
	done := s.file.Name.End()
	fmt.Fprintf(&out, "%s; import mutantOS \"os\"", s.between(s.file.FileStart, done))
	for _, i := range slices.Sorted(maps.Keys(s.bodies)) {
		f := s.file.Decls[i].(*ast.FuncDecl)
		out.WriteString(s.between(done, f.Body.Lbrace+1))
		done = f.Body.Lbrace + 1
		for _, b := range s.bodies[i] {
			call := fmt.Sprintf("func() %s(); return", b.text)
			if results := f.Type.Results; results != nil {
				call = fmt.Sprintf("return func() %s %s()", s.between(results.Pos(), results.End()), b.text)
			}
			fmt.Fprintf(&out, "\nif %s == %q { %s }\n", variable, b.mutant, call)
		}
	}
	fmt.Fprintf(&out, "%s\nvar %s = mutantOS.Getenv(%q)\n", s.between(done, s.file.FileEnd), variable, selector)
	return out.String()
}
