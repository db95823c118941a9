package wal

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// CorruptionError reports damage to durable data. Open returns it instead of the log, because a node that lost its
// acknowledgements or a vote could help to elect a leader without committed entries. Repair creates a valid log from
// the remaining records. Entries returns CorruptionError for entries that were damaged while the log was open.
type CorruptionError struct {
	// Segment is the name of the file. Offset is the position of the first damaged record, or 0 if the header is
	// damaged.
	Segment string
	Offset  int64
	// First is the index after the last entry before the damage. Last is the last index known to be in or after the
	// damage, or 0 if it is unknown. A damaged record may also have truncated entries before First.
	First, Last raft.Index
	// Err is a more specific cause, or nil.
	Err error
}

func (e *CorruptionError) Error() string {
	until := "on"
	if e.Last >= e.First && e.Last != 0 {
		until = fmt.Sprintf("to %d", e.Last)
	}
	cause := ""
	if e.Err != nil {
		cause = " (" + e.Err.Error() + ")"
	}
	return fmt.Sprintf("the log is damaged: %s at offset %d%s, entries from %d %s",
		e.Segment, e.Offset, cause, e.First, until)
}

// Unwrap returns Err.
func (e *CorruptionError) Unwrap() error { return e.Err }

// ErrNoRoom is returned if the disk or a quota has no space for another segment. Append has then made nothing durable
// and may be called again with the same writes. Spare returns the error earlier, while the active segment still has
// space for small records.
var ErrNoRoom = errors.New("disk full: no space for the log")

// IsFull reports whether an error of the operating system means a full disk or an exhausted quota.
func IsFull(err error) bool {
	return slices.ContainsFunc(fullErrors, func(full error) bool { return errors.Is(err, full) })
}

// noRoom wraps an error in ErrNoRoom if the operating system reports a full disk or an exhausted quota.
func noRoom(err error) error {
	if IsFull(err) {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	return err
}

// discard removes an unfinished file, so that it does not occupy the last free blocks of the disk.
func discard(files Files, name string) error {
	if err := files.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
