package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// memory is a file system in memory on Linux.
const memory = "/dev/shm"

// memoryHasRoom reports whether memory exists and has more than 2 GiB free.
func memoryHasRoom() bool {
	if runtime.GOOS != "linux" {
		return false
	}
	table, err := exec.Command("df", "-Pk", memory).Output()
	_, row, _ := strings.Cut(string(table), "\n")
	columns := strings.Fields(row)
	if err != nil || len(columns) < 4 {
		return false
	}
	kibibytes, err := strconv.Atoi(columns[3])
	return err == nil && kibibytes > 2<<20
}

// tempDir returns the directory for temporary files. The default of macOS leaves no room for the path of a socket, and
// its /tmp is a symbolic link.
func tempDir() string {
	if runtime.GOOS == "darwin" && strings.HasPrefix(os.TempDir(), "/var/folders/") {
		return "/private/tmp"
	}
	return os.TempDir()
}

// makeScratch creates a directory that stands in for TMPDIR. Its name is short, because the path of a node's Unix
// socket has at most 103 bytes. It has the mode of /tmp, because some tests start programs as another user.
func makeScratch(parent string) (string, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return "", err
	}
	for i := range 1000 {
		dir := filepath.Join(parent, "rsqld"+strconv.Itoa(i))
		if err = os.Mkdir(dir, 0o700); err == nil {
			return dir, os.Chmod(dir, 0o777|fs.ModeSticky)
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return "", fmt.Errorf("creating a directory for the files of the tests: %w", err)
}

// removeScratch tries for ten seconds, because the nodes of an interrupted test still write while they shut down.
func removeScratch(dir string) (err error) {
	for range 100 {
		if err = os.RemoveAll(dir); err == nil {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return fmt.Errorf("removing the files of the tests: %w", err)
}
