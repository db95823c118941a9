package wholefile

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// want compares the files of a directory with their contents.
func want(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	got := make(map[string]string)
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		check(t, err)
		got[entry.Name()] = string(content)
	}
	if !maps.Equal(got, files) {
		t.Errorf("the directory contains %q, want %q", got, files)
	}
}

// A file that another program creates meanwhile is kept.
func TestCreateKeepsOtherFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	file, err := Create(path, false)
	check(t, err, os.WriteFile(path, []byte("other"), 0o600))
	if file.Finish() == nil {
		t.Error("Finish succeeded")
	}
	want(t, dir, map[string]string{"a": "other"})
}

// Restart removes the file of an interrupted attempt, and replaces the old file only in Finish.
func TestRestart(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	for content, end := range map[string]func(*File) error{"old": (*File).Drop, "new": (*File).Finish} {
		check(t, os.WriteFile(path, []byte("old"), 0o600), os.WriteFile(path+".part", []byte("interrupted"), 0o600))
		file, err := Restart(path)
		check(t, err)
		_, err = file.WriteString("new")
		check(t, err)
		want(t, dir, map[string]string{"a": "old", "a.part": "new"})
		check(t, end(file))
		want(t, dir, map[string]string{"a": content})
	}
}
