package engine

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
)

// The size of a database is that of its pages in use, which is the same on all replicas. An entry fails if it increases the size and
// leaves it above the limit. So a database that is too large still accepts deletions.

// checkMaxSize returns an error if a database cannot have the limit. 0 means none.
func checkMaxSize(bytes int64) error {
	if bytes != 0 && bytes < leastDatabaseBytes {
		return fmt.Errorf("a limit of %d bytes is too small for a database: the minimum is %d", bytes, leastDatabaseBytes)
	}
	return nil
}

// maxSizeOf returns the limit of a database, or 0. s is the state of default.
func (s *state) maxSizeOf(id DatabaseID) int64 {
	return cmp.Or(s.databases().byID[id].MaxBytes, s.limits.databaseBytes)
}

func sizeError(limit int64) error {
	return &LimitError{SettingDatabaseBytes, limit, "bytes in the database"}
}

// limitedBytes returns the size of the database if it has a limit, and otherwise 0.
func (w *writer) limitedBytes() (int64, error) {
	if w.state.maxSize == 0 {
		return 0, nil
	}
	all, err := queryInt(w.conn, "PRAGMA page_count")
	free, failed := queryInt(w.conn, "PRAGMA freelist_count")
	return (all - free) * sqlite.PageSize, errors.Join(err, failed)
}

// checkGrowth returns an error if the current entry has made the database too large. before is the result of limitedBytes before it.
func (w *writer) checkGrowth(before int64) error {
	if w.state.maxSize == 0 {
		return nil
	}
	if err := w.flushVirtual(); err != nil {
		return w.state.limits.named(err)
	}
	after, err := w.limitedBytes()
	if err == nil && after > max(before, w.state.maxSize) {
		return sizeError(w.state.maxSize)
	}
	return err
}
