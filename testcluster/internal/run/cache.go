package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// environment returns the variables with which go test keeps its own files in disk, and its tests theirs in files.
//
// The programs of the tests do not belong into memory, which may be small or forbid their execution. The two obvious
// ways to separate them fail: with -exec, go test caches no result, and the variable GOTMPDIR also moves t.TempDir. So
// GOTMPDIR is in a copy of the go command's settings, which tests do not read.
func environment(disk, files string) ([]string, error) {
	original, err := command(".", "go", "env", "GOENV").Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	settings, err := os.ReadFile(strings.TrimSpace(string(original)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	copied := filepath.Join(disk, "go.env")
	if err := os.WriteFile(copied, fmt.Appendf(settings, "\nGOTMPDIR=%s\n", disk), 0o600); err != nil {
		return nil, err
	}
	source, err := hashSource()
	return []string{
		"GOENV=" + copied, "TMPDIR=" + files, "TMP=" + files, "RSQLD_TEST_DISK=" + disk, "RSQLD_TEST_SOURCE=" + source,
	}, err
}

// hashSource returns a value that changes with any file of the checkout, for machine.DependOnSource. Like go test, it
// trusts the size and the time of a file.
func hashSource() (string, error) {
	files, err := sources("")
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	for _, name := range files {
		info, err := os.Lstat(name)
		if err != nil {
			return "", err
		}
		fmt.Fprintln(hash, name, info.Size(), info.Mode(), info.ModTime().UnixNano())
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), nil
}
