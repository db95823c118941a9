package repl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Limits of the history.
const (
	historyEntries = 1000     // kept in the file
	historyBytes   = 64 << 10 // of one entry; longer ones are not stored
)

// historyFormat is the first line of a history file.
const historyFormat = "rsqld-history 1"

// History contains the statements and commands that the user typed, the oldest first. An entry may have several lines.
// The file contains each entry as a quoted Go string on one line. Only its owner can read it. Several shells may append
// to one file. The zero value keeps its entries in memory.
type History struct {
	path    string
	entries []string
}

// OpenHistory reads a history file, and creates it if it does not exist. If path is empty, the history is kept in
// memory.
func OpenHistory(path string) (*History, error) {
	h := &History{path: path}
	if path == "" {
		return h, nil
	}
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return h, h.create()
	}
	if err != nil {
		return nil, fmt.Errorf("reading the history: %w", err)
	}
	defer file.Close()
	lines, err := h.read(file)
	if err != nil {
		return nil, fmt.Errorf("reading the history %s: %w", path, err)
	}
	if lines > 2*historyEntries {
		return h, h.rewrite()
	}
	return h, nil
}

// Entries returns the entries, the oldest first. The caller must not modify them.
func (h *History) Entries() []string { return h.entries }

// Add adds an entry, unless it equals the previous one or is too long. After an error, the history continues in memory.
func (h *History) Add(entry string) error {
	entry = strings.TrimSpace(entry)
	if entry == "" || len(entry) > historyBytes || len(h.entries) > 0 && h.entries[len(h.entries)-1] == entry {
		return nil
	}
	h.keep(entry)
	if h.path == "" {
		return nil
	}
	if err := h.write(entry); err != nil {
		h.path = ""
		return fmt.Errorf("writing the history: %w; it is not saved from now on", err)
	}
	return nil
}

func (h *History) write(entry string) error {
	file, err := os.OpenFile(h.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(strconv.Quote(entry) + "\n")
	return errors.Join(err, file.Close())
}

func (h *History) keep(entry string) {
	h.entries = append(h.entries, entry)
	if len(h.entries) > historyEntries {
		h.entries = h.entries[len(h.entries)-historyEntries:]
	}
}

// read reads a history file and returns the number of its lines. It skips invalid lines, such as one that a crash
// truncated. A file that its user has emptied has no header.
func (h *History) read(r io.Reader) (lines int, err error) {
	scanner := bufio.NewScanner(r)
	scanner.Buffer(nil, 8*historyBytes)
	for ; scanner.Scan(); lines++ {
		switch entry, err := strconv.Unquote(scanner.Text()); {
		case err == nil:
			h.keep(entry)
		case lines == 0 && scanner.Text() != historyFormat && scanner.Text() != "":
			return 0, fmt.Errorf("the file begins with %.40q instead of %q: rename or delete it",
				scanner.Text(), historyFormat)
		}
	}
	return lines, scanner.Err()
}

func (h *History) create() error {
	if err := os.MkdirAll(filepath.Dir(h.path), 0o700); err != nil {
		return fmt.Errorf("creating the directory of the history: %w", err)
	}
	if err := os.WriteFile(h.path, []byte(historyFormat+"\n"), 0o600); err != nil {
		return fmt.Errorf("creating the history: %w", err)
	}
	return nil
}

// rewrite replaces the file by one with the newest entries.
func (h *History) rewrite() error {
	var b strings.Builder
	b.WriteString(historyFormat + "\n")
	for _, entry := range h.entries {
		b.WriteString(strconv.Quote(entry) + "\n")
	}
	next := fmt.Sprintf("%s.%d", h.path, os.Getpid())
	if err := os.WriteFile(next, []byte(b.String()), 0o600); err != nil {
		return fmt.Errorf("shortening the history: %w", err)
	}
	if err := os.Rename(next, h.path); err != nil {
		return errors.Join(fmt.Errorf("shortening the history: %w", err), os.Remove(next))
	}
	return nil
}
