//go:build verify

package verify

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// copyDir replaces a directory by a copy of another one, with the permissions and times of its files.
func copyDir(t *testing.T, from, to string) {
	t.Helper()
	check(t, os.RemoveAll(to))
	_, err := try(scratch, "cp", "-pR", from, to)
	check(t, err)
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	return string(content)
}

// glob returns the paths below a directory that match a pattern. There must be one at least.
func glob(t *testing.T, dir, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if check(t, err); len(paths) == 0 {
		t.Fatalf("%s has no %s", dir, pattern)
	}
	return paths
}

// temporaryFile returns the path of a new file.
func temporaryFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// overlay returns the flag with which the go command reads files from other paths. An empty path hides the file.
func overlay(t *testing.T, paths map[string]string) string {
	t.Helper()
	encoded, err := json.Marshal(map[string]any{"Replace": paths})
	check(t, err)
	return "-overlay=" + temporaryFile(t, string(encoded))
}
