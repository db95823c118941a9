package engine

import (
	"cmp"
	"fmt"
	"math"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An entry fails if it increases the size of its database and leaves it above the limit. So a database that is too large still
// accepts entries that free pages. The size is that of the content, see contentsize.go. Without the rule limitedContent it is that
// of all pages in use.
//
// A deletion can take pages too: FTS5 adds markers to its index, and a trigger may keep a history. Therefore an entry that only
// deletes may exceed the limit, up to a ceiling. The ceiling is stored, so that repeated deletions cannot raise it.

// leastOwnLimit is the smallest limit of a single database with the rule limitedContent. It is 1MB for clients of libSQL.
const leastOwnLimit = 1_000_000

// checkMaxSize returns an error if a database cannot have the limit. 0 means none.
func (w *writer) checkMaxSize(bytes int64) error {
	least := int64(leastDatabaseBytes)
	if w.follows(limitedContent) {
		least = leastOwnLimit
	}
	if bytes != 0 && bytes < least {
		return fmt.Errorf("a limit of %d bytes is too small for a database: the minimum is %d", bytes, least)
	}
	return nil
}

// maxSizeOf returns the limit of a database, or 0. s is the state of default.
func (s *state) maxSizeOf(id DatabaseID) int64 {
	return cmp.Or(s.databases().byID[id].MaxBytes, s.limits.databaseBytes)
}

// limitsContent reports whether the database has a limit that applies to its content.
func (s *state) limitsContent() bool { return s.maxSize != 0 && limitedContent.in(s.execution.version) }

// loadContent measures the content if it is limited. Afterwards checkGrowth keeps the size current.
func (s *state) loadContent(conn *sqlite.Conn) (err error) {
	if s.limitsContent() {
		s.content, err = measureContent(conn)
	}
	return err
}

func sizeError(limit int64) error {
	return &LimitError{SettingDatabaseBytes, limit, "bytes in the database"}
}

// checkUploadSize returns an error if a file of a size would exceed the limit.
func (s *state) checkUploadSize(bytes int64) error {
	if s.limitsContent() { // the backup of a full database must fit
		bytes -= standardLayout.overhead(bytes/sqlite.PageSize) * sqlite.PageSize
	}
	if s.maxSize > 0 && bytes > s.maxSize {
		return sizeError(s.maxSize)
	}
	return nil
}

// usedBytes returns the size of all pages that are not free.
func usedBytes(conn *sqlite.Conn) (int64, error) {
	all, free, err := countPages(conn)
	return (all - free) * sqlite.PageSize, err
}

// limitedBytes returns a number that an entry changes by as much as the size of the database, or 0 if there is no limit.
func (w *writer) limitedBytes() (int64, error) {
	switch {
	case w.state.maxSize == 0:
		return 0, nil
	case w.state.limitsContent():
		return w.state.content.layout.treeBytes(w.conn)
	}
	return usedBytes(w.conn)
}

// checkGrowth returns an error if the current entry has made the database too large. before is the result of limitedBytes before it.
func (w *writer) checkGrowth(c *commandpb.Command, before int64) error {
	s := &w.state
	if s.maxSize == 0 {
		return nil
	}
	if err := w.flushVirtual(); err != nil {
		return s.limits.named(err)
	}
	after, err := w.limitedBytes()
	if err != nil {
		return err
	}
	if s.limitsContent() {
		before, after = s.content.bytes, s.content.bytes+after-before
		s.content.bytes = after
	}
	switch {
	case after <= max(before, s.maxSize):
		return nil
	case s.limitsContent() && OnlyDeletes(c):
		return w.checkCeiling(before, after)
	}
	return sizeError(s.maxSize)
}

// checkCeiling returns an error if a deletion has made the content larger than the ceiling. This is half as much again as the limit,
// or as the size that the database had when it got a lower limit.
func (w *writer) checkCeiling(before, after int64) error {
	limit := w.state.maxSize
	ceiling, ofLimit, err := w.readCounter(ceilingCounter)
	if err != nil {
		return err
	}
	if before <= limit || ofLimit != limit || before > ceiling { // the stored one belongs to an earlier time
		base := max(before, limit)
		ceiling = base + base/2
	}
	if after > ceiling {
		return fmt.Errorf("%w; this deletion adds to a full-text index or runs triggers, and may do so only up to %d bytes: "+
			"optimize the index, or drop the trigger or the table", sizeError(limit), ceiling)
	}
	return w.storeCounter(ceilingCounter, ceiling, limit, math.MaxInt64)
}
