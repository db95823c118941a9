package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// Missing returns the names of the segments that the log uses and its directory lacks. The log continues to work with
// their open files, but the next Open will not find their entries.
func (w *WAL) Missing() ([]string, error) {
	before := w.segmentNames()
	listed, err := w.options.Files.List(w.options.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("listing the log: %w", err)
	}
	after := w.segmentNames() // a segment leaves the index before its file is removed
	return slices.DeleteFunc(before, func(name string) bool {
		return slices.Contains(listed, name) || !slices.Contains(after, name)
	}), nil
}

func (w *WAL) segmentNames() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.index.segments {
		names = append(names, s.name)
	}
	return names
}
