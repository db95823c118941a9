package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Mutant is an error that the simulator must detect: an error of a real implementation that is inserted with a small
// edit of the source. Mutants measure the quality of the simulator. They are text files beside the tests and are
// compiled with Overlay, so that the source of the product does not contain them.
//
// A mutant is a file in testdata/mutants with the name of the error:
//
//	bug: what was or would be wrong, and where it was seen
//	caught by: the invariant that should notice
//	test: TestCutAfterEveryFrame
//
//	-- raft/election.go --
//	the text to be replaced: whole lines, found once in the file
//	-- becomes --
//	the text in its place
//
// A mutant can have several edits. Lines that begin with # are comments. The line "test" is for errors above the
// consensus core, and those that no seed detects: it contains the test that must fail, and optional flags. The test is
// in testcluster/whole, unless a directory such as ./raft precedes it. Without a test, the seeds of this package's
// simulator must detect the error. A line "seed" is for an error that few seeds detect. It names one that must do so,
// and TestSeeds runs it without the error.
//
// An edit with the heading "-- given FILE --" is not a part of the error. It injects a fault that the test cannot cause, and
// the test must pass with the given edits alone.
type Mutant struct {
	// Name is the name of the file without .txt.
	Name        string
	Bug, Caught string
	// Test is the test that must fail, with its directory and flags. If it is empty, TestSim must fail.
	Test []string
	// Seed is a seed of TestSim that detects the error, or 0.
	Seed  int
	Edits []Edit
}

// Edit replaces a text that occurs exactly once in a file of the module.
type Edit struct {
	// File is the path of the file from the module's root, with slashes.
	File     string
	Old, New string
	// Given reports that the edit injects a fault which correct code tolerates.
	Given bool
}

// Control returns the mutant without its error. It has no edits unless some are given.
func (m Mutant) Control() Mutant {
	m.Edits = slices.DeleteFunc(slices.Clone(m.Edits), func(e Edit) bool { return !e.Given })
	return m
}

// ErrMutant is wrapped by all errors of reading or applying a mutant.
var ErrMutant = errors.New("broken mutant")

// Mutants returns the mutants in a directory, sorted by name.
func Mutants(dir string) ([]Mutant, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	var all []Mutant
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		m, err := parseMutant(strings.TrimSuffix(filepath.Base(name), ".txt"), string(text))
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

const becomes = "-- becomes --"

// parseMutant parses a mutant in the format that is described at Mutant.
func parseMutant(name, text string) (Mutant, error) {
	m := Mutant{Name: name}
	var into *string
	for line := range strings.Lines(text) {
		trimmed := strings.TrimSpace(line)
		file, isFile := strings.CutPrefix(trimmed, "-- ")
		switch {
		case strings.HasPrefix(line, "#"):
		case trimmed == becomes:
			if len(m.Edits) == 0 || into != &m.Edits[len(m.Edits)-1].Old {
				return m, fmt.Errorf("%w: %s: %q without a text before it", ErrMutant, name, becomes)
			}
			into = &m.Edits[len(m.Edits)-1].New
		case isFile && strings.HasSuffix(file, " --"):
			file, given := strings.CutPrefix(strings.TrimSuffix(file, " --"), "given ")
			m.Edits = append(m.Edits, Edit{File: file, Given: given})
			into = &m.Edits[len(m.Edits)-1].Old
		case into != nil:
			*into += line
		default:
			if err := m.describe(trimmed); err != nil {
				return m, err
			}
		}
	}
	return m, m.check()
}

// describe parses a line of the header.
func (m *Mutant) describe(line string) error {
	what, text, _ := strings.Cut(line, ": ")
	switch what {
	case "":
	case "bug":
		m.Bug = text
	case "caught by":
		m.Caught = text
	case "test":
		m.Test = strings.Fields(text)
	case "seed":
		var err error
		if m.Seed, err = strconv.Atoi(text); err != nil {
			return fmt.Errorf("%w: %s: the seed: %w", ErrMutant, m.Name, err)
		}
	default:
		return fmt.Errorf("%w: %s: the header line %q is unknown", ErrMutant, m.Name, line)
	}
	return nil
}

func (m *Mutant) check() error {
	if m.Bug == "" || m.Caught == "" || len(m.Edits) == len(m.Control().Edits) {
		return fmt.Errorf("%w: %s: the bug, the line \"caught by\" or the edits are missing", ErrMutant, m.Name)
	}
	if len(m.Test) == 0 && len(m.Control().Edits) > 0 {
		return fmt.Errorf("%w: %s: given edits need the line \"test\"", ErrMutant, m.Name)
	}
	for _, e := range m.Edits {
		if e.Old == "" || e.Old == e.New || !strings.HasSuffix(e.Old, "\n") {
			return fmt.Errorf("%w: %s: the edit of %s changes nothing or does not consist of whole lines", ErrMutant, m.Name, e.File)
		}
	}
	return nil
}

// Apply returns the contents of the changed files by their paths. root is the directory of the module.
func (m *Mutant) Apply(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range m.Edits {
		text, changed := files[e.File]
		if !changed {
			source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(e.File)))
			if err != nil {
				return nil, fmt.Errorf("%w: %s: %w", ErrMutant, m.Name, err)
			}
			text = strings.ReplaceAll(string(source), "\r\n", "\n")
		}
		if n := strings.Count("\n"+text, "\n"+e.Old); n != 1 {
			return nil, fmt.Errorf("%w: %s: this text must occur in %s exactly once, but occurs %d times:\n%s", ErrMutant, m.Name, e.File, n, e.Old)
		}
		files[e.File] = strings.Replace("\n"+text, "\n"+e.Old, "\n"+e.New, 1)[1:]
	}
	return files, nil
}

// Overlay writes the changed files to dir, together with the list for the flag -overlay of the go command. It returns
// the path of the list.
func (m *Mutant) Overlay(root, dir string) (string, error) {
	files, err := m.Apply(root)
	if err != nil {
		return "", err
	}
	list := struct{ Replace map[string]string }{map[string]string{}}
	for name, text := range files {
		as := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(as, []byte(text), 0o600); err != nil {
			return "", err
		}
		list.Replace[filepath.Join(root, filepath.FromSlash(name))] = as
	}
	encoded, err := json.Marshal(list)
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, encoded, 0o600)
}
