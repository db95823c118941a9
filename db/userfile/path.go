package userfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// Abs returns an absolute path without ".." that leads where the operating system takes path now. It need not exist.
//
// [filepath.Abs] can name another file: it begins at $PWD, which may contain symbolic links, and removes ".." as text,
// whereas the system goes to the parent of a link's target. Other links of path stay, so a volume that is missing
// behind one can still be told from an empty directory.
func Abs(path string) (at string, err error) {
	if runtime.GOOS == "windows" { // it removes ".." as text itself
		return filepath.Abs(path)
	}
	if at = "/"; !filepath.IsAbs(path) {
		if at, err = syscall.Getwd(); err != nil {
			return "", os.NewSyscallError("getwd", err)
		}
	}
	for name := range strings.SplitSeq(path, "/") {
		if name == ".." && isLink(at) {
			if at, err = filepath.EvalSymlinks(at); err != nil {
				return "", err
			}
		}
		at = filepath.Join(at, name)
	}
	return at, nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// Joinable returns a form of path whose meaning survives [filepath.Join] and [filepath.Dir]. That is path itself, as
// messages should show it, unless ".." follows a link in it. A path that leads nowhere also stays, for the error of
// its use.
func Joinable(path string) string {
	meant, err := Abs(path)
	if joined, _ := Abs(filepath.Clean(path)); err != nil || joined == meant {
		return path
	}
	return meant
}

// Misread returns the existing directory that [filepath.Abs] takes path for, or "" unless that is a mistake. Release
// 0.6.0 has stored data there.
func Misread(path string) string {
	literal, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	found, err := os.Stat(literal)
	if err != nil {
		return ""
	}
	meant, _ := Abs(path) // after an error, there is only the other directory
	if info, err := os.Stat(meant); err == nil && os.SameFile(info, found) {
		return ""
	}
	return literal
}
