package userfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// ReadSecret is [ReadFile] for a file that contains a secret, which may have any bytes. Its error passes through
// [HideSecret].
func ReadSecret(path string) ([]byte, error) {
	text, err := readLines(path)
	return text, HideSecret(err)
}

// HideSecret takes the error of reading a file that contains a secret. It omits a path that may be the secret itself,
// because users mix up the two, and errors reach logs.
func HideSecret(err error) error {
	failed, is := errors.AsType[*fs.PathError](err)
	if !is || !mayBeSecret(failed.Path) {
		return err
	}
	const hidden = "the given path (not shown, because it may be the secret instead of the name of its file)"
	return &fs.PathError{Op: failed.Op, Path: hidden, Err: failed.Err}
}

const (
	// shortestSecret is the length of the shortest join secret. Tokens, keys and certificates are longer.
	shortestSecret = 32
	// longestExtension includes the dot. The name of a user in a token may have a dot too, but much more follows.
	longestExtension = 8
)

// mayBeSecret reports whether a text is long enough for a secret, and nothing shows that it is a path: neither an
// extension, nor an existing file or directory. Base64 has slashes, so these show nothing.
func mayBeSecret(text string) bool {
	if strings.Contains(text, "\n") {
		return true
	}
	extension := filepath.Ext(text)
	if len(text) < shortestSecret || (extension != "" && len(extension) <= longestExtension) {
		return false
	}
	if _, err := os.Lstat(text); err == nil {
		return false
	}
	dir := filepath.Dir(text)
	_, err := os.Stat(dir)
	return err != nil || dir == filepath.Dir(dir) // the current directory and the root always exist
}
