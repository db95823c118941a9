package system

import (
	"cmp"
	"fmt"
	"math"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An entry fails if it increases the size of its database and leaves it above the limit. So a database that is too
// large still accepts entries that free pages. The size is that of the content, see contentsize.go. Without the rule
// LimitedContent it is that of all pages in use.
//
// A deletion can take pages too: FTS5 adds markers to its index, and a trigger may keep a history. Therefore an entry
// that only deletes may exceed the limit, up to a ceiling. The ceiling is stored, so that repeated deletions cannot
// raise it.

// leastOwnLimit is the smallest limit of a single database with the rule LimitedContent. It is 1MB for clients of
// libSQL.
const leastOwnLimit = 1_000_000

// checkMaxSize returns an error if a database cannot have the limit. 0 means none.
func (t *Tables) checkMaxSize(bytes int64) error {
	least := int64(model.LeastDatabaseBytes)
	if t.Follows(model.LimitedContent) {
		least = leastOwnLimit
	}
	if bytes != 0 && bytes < least {
		return fmt.Errorf("a limit of %d bytes is too small for a database: the minimum is %d", bytes, least)
	}
	return nil
}

// maxSizeOf returns the limit of a database, or 0. s is the state of default.
func (s *State) maxSizeOf(id model.DatabaseID) int64 {
	return cmp.Or(s.Databases().ByID[id].MaxBytes, s.Limits.DatabaseBytes)
}

// LimitsContent reports whether the database has a limit that applies to its content.
func (s *State) LimitsContent() bool {
	return s.MaxSize != 0 && model.LimitedContent.In(s.Execution.Version)
}

// LoadContent measures the content if it is limited. Afterwards CheckGrowth keeps the size current.
func (s *State) LoadContent(conn *sqlite.Conn) (err error) {
	if s.LimitsContent() {
		s.Content, err = MeasureContent(conn)
	}
	return err
}

func sizeError(limit int64) error {
	return model.TooLarge(model.SettingDatabaseBytes, limit, "bytes in the database")
}

// checkUploadSize returns an error if a file of a size would exceed the limit.
func (s *State) checkUploadSize(bytes int64) error {
	if s.LimitsContent() { // the backup of a full database must fit
		bytes -= standardLayout.overhead(bytes/sqlite.PageSize) * sqlite.PageSize
	}
	if s.MaxSize > 0 && bytes > s.MaxSize {
		return sizeError(s.MaxSize)
	}
	return nil
}

// UsedBytes returns the size of all pages that are not free.
func UsedBytes(conn *sqlite.Conn) (int64, error) {
	all, free, err := CountPages(conn)
	return (all - free) * sqlite.PageSize, err
}

// LimitedBytes returns a number that an entry changes by as much as the size of the database, or 0 if there is no
// limit.
func (t *Tables) LimitedBytes() (int64, error) {
	switch {
	case t.State.MaxSize == 0:
		return 0, nil
	case t.State.LimitsContent():
		return t.State.Content.layout.treeBytes(t.Conn)
	}
	return UsedBytes(t.Conn)
}

// CheckGrowth returns an error if the current entry has made the database too large. before is the result of
// LimitedBytes before it. Virtual tables must have written their buffered changes.
func (t *Tables) CheckGrowth(c *commandpb.Command, before int64) error {
	s := &t.State
	if s.MaxSize == 0 {
		return nil
	}
	after, err := t.LimitedBytes()
	if err != nil {
		return err
	}
	if s.LimitsContent() {
		before, after = s.Content.Bytes, s.Content.Bytes+after-before
		s.Content.Bytes = after
	}
	switch {
	case after <= max(before, s.MaxSize):
		return nil
	case s.LimitsContent() && policy.OnlyDeletes(c):
		return t.checkCeiling(before, after)
	}
	return sizeError(s.MaxSize)
}

// excess is how many times its limit, or its size if that is larger, a database may grow within a write. The rebuild of
// a table needs a copy for a moment.
const excess = 4

// CheckExcess returns the error of CheckGrowth early, for a running write that is far beyond the limit. It depends on
// the state of the connection, so it must not end an entry. Callbacks of SQLite may call it.
func (t *Tables) CheckExcess() error {
	limit := t.State.MaxSize
	if limit == 0 {
		return nil
	}
	if size, growth := t.Conn.Extent(); growth/excess > max(limit, size-growth) {
		return sizeError(limit)
	}
	return nil
}

// checkCeiling returns an error if a deletion has made the content larger than the ceiling. This is half as much again
// as the limit, or as the size that the database had when it got a lower limit.
func (t *Tables) checkCeiling(before, after int64) error {
	if t.Follows(model.IndependentSQL) {
		defer model.Suspend(t.Conn).Resume()
	}
	limit := t.State.MaxSize
	ceiling, ofLimit, err := t.readCounter(ceilingCounter)
	if err != nil {
		return err
	}
	if before <= limit || ofLimit != limit || before > ceiling { // the stored one belongs to an earlier time
		base := max(before, limit)
		ceiling = base + base/2
	}
	if after > ceiling {
		return fmt.Errorf("%w; this deletion adds to a full-text index or runs triggers, and may do so only up to %d "+
			"bytes: optimize the index, or drop the trigger or the table", sizeError(limit), ceiling)
	}
	return t.storeCounter(ceilingCounter, ceiling, limit, math.MaxInt64)
}
