package testcluster_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// requirement matches a required module and its version in a go.mod file.
var requirement = regexp.MustCompile(`(?m)^(?:require |\t)(\S+) (v\S+)`)

func requirements(t *testing.T, path string) (text string, versions map[string]string) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	versions = make(map[string]string)
	for _, found := range requirement.FindAllStringSubmatch(string(content), -1) {
		versions[found[1]] = found[2]
	}
	return string(content), versions
}

// TestModules proves that the modules that use this one require the same versions of other modules. Otherwise the go command
// refuses to build them. `make suites` completes the modules of the suites itself.
func TestModules(t *testing.T) {
	_, want := requirements(t, "../go.mod")
	modules := 0
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := len(entry.Name()) > 2 && entry.Name()[0] == '.'
		if entry.IsDir() && (hidden || path == filepath.Join("..", "bin") || path == filepath.Join("..", "testcluster", "suites")) {
			return filepath.SkipDir
		}
		if entry.Name() != "go.mod" {
			return nil
		}
		text, got := requirements(t, path)
		if !strings.Contains(text, "\nreplace "+module+" =>") {
			return nil
		}
		modules++
		for name, version := range got {
			if want[name] != "" && want[name] != version {
				t.Errorf("%s requires %s %s, and the main module %s: run `go mod tidy` there", path, name, version, want[name])
			}
		}
		return nil
	})
	if err != nil || modules == 0 {
		t.Errorf("%d modules use this one, %v", modules, err)
	}
}
