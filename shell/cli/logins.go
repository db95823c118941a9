package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
)

// login is a stored address with a token or a certificate.
type login struct {
	Address     string `json:"address"`
	Token       string `json:"token,omitempty"`
	Certificate string `json:"certificate,omitempty"`
}

// logins is the directory of the stored logins, or empty if the user has none. It contains the file NAME.json for each login, and the
// name of the current one in the file current.
type logins string

const loginSuffix = ".json"

var loginName = regexp.MustCompile(`^[a-z0-9][a-z0-9_.-]{0,62}$`)

// userLogins returns the directory of the user who runs the program.
func userLogins() logins {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "" // path reports it if a login is needed
	}
	return logins(filepath.Join(dir, "rsqld", "logins"))
}

// path returns the file of a login.
func (l logins) path(name string) (string, error) {
	switch {
	case l == "":
		return "", usageError("this user has no configuration directory for logins: set HOME")
	case !loginName.MatchString(name): // it may be a token, so the error does not repeat it
		return "", usageError("the name of a login has up to 63 characters of a-z, 0-9, _, . and -")
	}
	return filepath.Join(string(l), name+loginSuffix), nil
}

func (l logins) currentPath() string { return filepath.Join(string(l), "current") }

// current returns the name of the login that commands use, or "" if there is none.
func (l logins) current() (string, error) {
	if l == "" {
		return "", nil
	}
	name, err := userfile.ReadFile(l.currentPath())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(name)), err
}

// names returns the names of all logins, sorted.
func (l logins) names() (names []string, err error) {
	files, err := os.ReadDir(string(l))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if name, is := strings.CutSuffix(file.Name(), loginSuffix); is && loginName.MatchString(name) {
			names = append(names, name)
		}
	}
	return names, err
}

func (l logins) load(name string) (stored login, err error) {
	path, err := l.path(name)
	if err != nil {
		return stored, err
	}
	text, err := userfile.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return stored, usageError("there is no login %s: `rsqld login --list` shows the names", name)
	case err != nil:
		return stored, usageError("reading the login %s: %w", name, err)
	case json.Unmarshal(text, &stored) != nil || stored.Address == "" || (stored.Token == "") == (stored.Certificate == ""):
		return stored, usageError("%s is damaged: replace it with `rsqld login %s`, or remove it with `rsqld logout %[2]s`", path, name)
	}
	return stored, nil
}

// store writes a login, which only its owner can read.
func (l logins) store(name string, stored login) error {
	path, err := l.path(name)
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(stored, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(l), 0o700); err != nil {
		return err
	}
	return replaceFile(path, string(text)+"\n")
}

// use makes a login the current one.
func (l logins) use(name string) error { return replaceFile(l.currentPath(), name+"\n") }

// remove deletes a login. If it was the current one, none is current afterwards, so that no command reaches another cluster by surprise.
func (l logins) remove(name string) error {
	path, err := l.path(name)
	if err != nil {
		return err
	}
	current, err := l.current()
	if err == nil && current == name {
		err = os.Remove(l.currentPath())
	}
	if err == nil {
		err = errors.Join(os.RemoveAll(l.hostsPath(name)), os.Remove(path))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return usageError("there is no login %s: `rsqld login --list` shows the names", name)
	}
	return err
}

// replaceFile gives a file its new content, or leaves it unchanged.
func replaceFile(path, content string) error {
	file, err := wholefile.Create(path, true)
	if err != nil {
		return err
	}
	if _, err := file.WriteString(content); err != nil {
		return errors.Join(fmt.Errorf("writing %s: %w", path, err), file.Drop())
	}
	return file.Finish()
}
