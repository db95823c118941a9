package standin

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scheme begins a data source name of rsqld.
const scheme = "rsqld://"

// uriKeys are the keys that SQLite itself reads from a name that begins with file: (https://sqlite.org/uri.html).
var uriKeys = []string{"cache", "immutable", "mode", "modeof", "nolock", "psow", "vfs"}

// Name is a data source name of a driver for SQLite.
type Name struct {
	// Traits are set by the driver before [Open].
	Traits Traits
	// file is a path, or a data source name of rsqld.
	file string
	keys url.Values
	// readOnly is the effect of the key mode, and immediate and exclusive are those of _txlock.
	readOnly, immediate, exclusive bool
}

// ParseName parses a name, and the keys that all drivers have. It refuses a database in memory. As in those drivers,
// an unknown key has no effect.
func ParseName(text string) (*Name, error) {
	file, query, _ := strings.Cut(text, "?")
	keys, err := url.ParseQuery(query)
	if err != nil {
		return nil, redact(err)
	}
	file, isURI := strings.CutPrefix(file, "file:")
	n := &Name{file: file, keys: keys}
	if strings.HasPrefix(file, scheme) {
		n.keepOwnKeys()
		isURI = true
	} else if isURI {
		if n.file, err = uriPath(file); err != nil {
			return nil, redact(err)
		}
	}
	if n.file == "" || n.file == ":memory:" || isURI && keys.Get("mode") == "memory" || keys.Get("vfs") == "memdb" {
		return nil, errors.New("rsqld has no database in memory: give the program the name of a file, and map it in " +
			filesVariable)
	}
	if vfs := keys.Get("vfs"); vfs != "" && !strings.HasPrefix(vfs, "unix") && !strings.HasPrefix(vfs, "win32") {
		return nil, Unsupported("the key vfs")
	}
	if n.readOnly, err = n.isReadOnly(isURI); err != nil {
		return nil, err
	}
	lock, err := n.Choice([]string{"deferred", "immediate", "exclusive"}, "_txlock")
	n.immediate, n.exclusive = lock == "immediate" || lock == "exclusive", lock == "exclusive"
	return n, err
}

// keepOwnKeys gives a data source name of rsqld the keys that do not belong to the other driver.
func (n *Name) keepOwnKeys() {
	own := url.Values{}
	for key, values := range n.keys {
		if !strings.HasPrefix(key, "_") && !slices.Contains(uriKeys, key) {
			own[key] = values
		}
	}
	n.file += "?" + own.Encode()
}

// uriPath returns the path of a name after its prefix file:.
func uriPath(text string) (string, error) {
	text, _, _ = strings.Cut(text, "#")
	if rest, has := strings.CutPrefix(text, "//"); has {
		text = strings.TrimPrefix(rest, "localhost")
	}
	return url.PathUnescape(text)
}

func (n *Name) isReadOnly(isURI bool) (bool, error) {
	if !isURI {
		return false, nil
	}
	mode, err := n.Choice([]string{"ro", "rw", "rwc"}, "mode")
	immutable, invalid := n.Switch("immutable")
	return mode == "ro" || immutable == "on", errors.Join(err, invalid)
}

// Get returns the value of the last of some keys that the name has, or "".
func (n *Name) Get(keys ...string) string {
	for _, key := range slices.Backward(keys) {
		if n.keys.Has(key) {
			return n.keys.Get(key)
		}
	}
	return ""
}

// All returns all values of a key.
func (n *Name) All(key string) []string { return n.keys[key] }

// Ignore removes keys that the driver does not know.
func (n *Name) Ignore(keys ...string) {
	for _, key := range keys {
		n.keys.Del(key)
	}
}

// ReadOnly reports whether the name opens its file only for reading.
func (n *Name) ReadOnly() bool { return n.readOnly }

// Choice is Get for a key with some possible values. The result is in lower case.
func (n *Name) Choice(possible []string, keys ...string) (string, error) {
	value := strings.ToLower(n.Get(keys...))
	if value != "" && !slices.Contains(possible, value) {
		return "", redact(fmt.Errorf("the key %s has the value %q: use %s", keys[0], value, strings.Join(possible, ", ")))
	}
	return value, nil
}

// Switch is Get for a boolean. It returns "on", "off" or "".
func (n *Name) Switch(keys ...string) (string, error) {
	value, err := n.Choice(append(onTexts, "off", "false", "no", "0"), keys...)
	switch {
	case value == "":
		return "", err
	case slices.Contains(onTexts, value):
		return "on", nil
	}
	return "off", nil
}

// onTexts are the usual spellings of true in SQLite.
var onTexts = []string{"on", "true", "yes", "1"}

// Location is Get for the name of a time zone. It returns nil without one.
func (n *Name) Location(key string) (*time.Location, error) {
	name := n.Get(key)
	if name == "" {
		return nil, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("the key %s: %w", key, err)
	}
	return zone, nil
}

// Pragmas returns the pragmas for the keys of mattn and modernc, without the word PRAGMA. Keys that tune a file have
// none, because rsqld tunes its files itself.
func (n *Name) Pragmas() (pragmas []string, err error) {
	if ms := n.Get("_busy_timeout", "_timeout"); ms != "" {
		if _, err := strconv.Atoi(ms); err != nil {
			return nil, fmt.Errorf("the key _busy_timeout has the value %q: give a number of milliseconds", ms)
		}
		pragmas = append(pragmas, "busy_timeout="+ms)
	}
	switches, err := n.Switches([]string{"_foreign_keys", "_fk"}, []string{"_query_only"})
	return append(pragmas, switches...), err
}

// Switches returns the pragmas of boolean keys. Each list begins with the key that has the name of its pragma.
func (n *Name) Switches(lists ...[]string) (pragmas []string, err error) {
	for _, keys := range lists {
		value, err := n.Switch(keys...)
		if err != nil {
			return nil, err
		}
		if value != "" {
			pragmas = append(pragmas, keys[0][1:]+"="+value)
		}
	}
	return pragmas, nil
}

// File returns the path of the file, without a token.
func (n *Name) File() string { return redactText(n.file) }

// tokens matches a user's token. userParts matches whatever stands in its place, also if a program has treated the name as a path.
var (
	tokens    = regexp.MustCompile(`rsqld_[^\s/]*_[[:alnum:]]{20,}\w*`)
	userParts = regexp.MustCompile(`(rsqld:[/\\]+)[^@\s]+@`)
)

func redactText(text string) string {
	return tokens.ReplaceAllString(userParts.ReplaceAllString(text, "${1}TOKEN@"), "TOKEN")
}

// redact returns err, or only its text without tokens if it has any.
func redact(err error) error {
	if text := redactText(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}
