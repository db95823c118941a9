package driver

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// Operation is the kind of a [Change].
type Operation string

const (
	// OperationInsert is a new row, OperationUpdate a changed one, and OperationDelete a deleted one.
	OperationInsert Operation = "insert"
	OperationUpdate Operation = "update"
	OperationDelete Operation = "delete"
	// OperationSchema is a statement that has changed the schema. Change.SQL contains it.
	OperationSchema Operation = "schema"
	// OperationRestore means that the tables must be copied again, because another database has replaced this one. If
	// Change.Table is set, only this table must be copied: a table that was not selected has been renamed to it.
	OperationRestore Operation = "restore"
	// OperationPosition reports that there are no other changes up to the index.
	OperationPosition Operation = "position"
)

// Change is an event of the change feed.
type Change struct {
	// Index is the log index of the write. Last is set for the last change of this write.
	Index uint64
	Last  bool
	Operation
	Table string
	// Columns contains the names of the columns of Before and After, and Key the names of those that identify the row: the
	// primary key, or rowid for a table without one. Generated columns are missing.
	Columns, Key []string
	// Before and After are the row before and after the change. One of them is nil for an insert and a delete. The types are
	// those of Results.Row.
	Before, After []any
	// SQL is a statement that has changed the schema.
	SQL string
}

// ChangesPause is the time between two attempts of [Connector.Changes] to reach all nodes.
const ChangesPause = 200 * time.Millisecond

// Changes returns the changes of tables from a log index on, in the order of the log, without gaps and without repetitions. With
// the index 0 it begins with the next write. Without tables it returns the changes of all tables. The iterator waits for new
// changes until the loop or ctx ends.
//
// If the node is lost, stale or lacks changes, the iterator continues at another node. It ends with an error of [ErrGone] if no node
// has the changes, and with the first other error that a repetition does not solve. A program that stores the index of the last
// change with Last set can continue after it with the next index. If the database is dropped, the error is [ErrNoDatabase].
func (c *Connector) Changes(ctx context.Context, from uint64, tables ...string) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		f := follower{next: from}
		conn := &Conn{connector: c}
		defer conn.Close()
		for refused := map[uint64]bool{}; ; {
			before := f
			err := f.follow(ctx, conn, tables, yield)
			if err == nil {
				return
			}
			if f != before {
				clear(refused)
			}
			if refused[conn.node] = true; ctx.Err() != nil || !prepareAttempt(ctx, conn, err, refused) {
				yield(Change{}, err)
				return
			}
		}
	}
}

// follower is the position of a reader of changes.
type follower struct {
	// next is the log index of the next change. seen is the number of changes with this index that were returned.
	next uint64
	seen int
}

// follow returns the changes that a node sends. It returns nil if the caller wants no more.
func (f *follower) follow(ctx context.Context, conn *Conn, tables []string, yield func(Change, error) bool) error {
	skip := f.seen
	for change, err := range conn.Changes(ctx, f.next, tables...) {
		switch {
		case err != nil:
			return err
		case change.Index < f.next && change.Operation != OperationPosition:
			return protocolError("%s sent a change of index %d instead of %d", conn.address, change.Index, f.next)
		case change.Operation == OperationPosition && change.Index+1 <= f.next && f.next != 0:
			continue
		case change.Index == f.next && skip > 0 && change.Operation != OperationPosition:
			skip--
			continue
		}
		if change.Last {
			f.next, f.seen = change.Index+1, 0
		} else if change.Index == f.next {
			f.seen++
		} else {
			f.next, f.seen = change.Index, 1
		}
		if !yield(change, nil) {
			return nil
		}
	}
	return contextEnded(ctx)
}

// prepareAttempt prepares another attempt after an error, at another node if there is one that has not refused. It reports
// whether the attempt can succeed.
func prepareAttempt(ctx context.Context, conn *Conn, err error, refused map[uint64]bool) bool {
	lacking := errors.Is(err, ErrGone)
	if failed, ok := errors.AsType[*Error](err); ok && failed.Retry != RetrySame && !lacking {
		return false
	}
	if (errors.Is(err, ErrStale) || errors.Is(err, ErrNoQuorum)) && conn.leave(ctx) && !refused[conn.node] {
		return true
	}
	for _, m := range conn.connector.Members() {
		if !refused[m.ID] && conn.moveTo(ctx, m.ID) {
			return true
		}
	}
	if lacking {
		return false
	}
	clear(refused)
	return sleep(ctx, ChangesPause) == nil
}

// Changes is [Connector.Changes] for the node of the session only. It begins with an OperationPosition. The session can send no
// other request before the loop has ended.
func (c *Conn) Changes(ctx context.Context, from uint64, tables ...string) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		results, err := c.Control(ctx, "changes", slices.Concat([]string{strconv.FormatUint(from, 10)}, tables)...)
		if err != nil {
			yield(Change{}, err)
			return
		}
		defer func() {
			cancel() // the node sends changes until then
			results.Close()
		}()
		if results.NextResult() {
			for results.Next() {
				change, err := decodeChange(results.Row())
				clear(results.Row()) // it would keep a large change in memory until the next one arrives
				if !yield(change, err) || err != nil {
					return
				}
			}
		}
		if results.Err() != nil {
			yield(Change{}, results.Err())
		}
	}
}

// decodeChange decodes a row of the command "changes".
func decodeChange(row []any) (c Change, err error) {
	if len(row) < 9 {
		return c, protocolError("a change has %d values instead of 9", len(row))
	}
	index, _ := row[0].(int64)
	operation, _ := row[1].(string)
	c.Index, c.Operation, c.Last = uint64(index), Operation(operation), row[8] == int64(1)
	c.Table, _ = row[2].(string)
	c.SQL, _ = row[7].(string)
	var lists [4][]any // columns, key, before, after
	for i := range lists {
		packed, exists := row[3+i].([]byte)
		if !exists {
			continue
		}
		if lists[i], err = unpack(packed); err != nil {
			return c, protocolError("decoding a change of %s at index %d: %v", c.Table, c.Index, err)
		}
	}
	c.Columns, c.Key, c.Before, c.After = names(lists[0]), names(lists[1]), lists[2], lists[3]
	for _, values := range lists[2:] {
		if values != nil && len(values) != len(c.Columns) {
			return c, protocolError("a change of %s at index %d has %d values for %d columns", c.Table, c.Index, len(values), len(c.Columns))
		}
	}
	return c, nil
}

// unpack decodes a packed row. Its blobs refer to it only if it fills most of its frame, which is not used again.
func unpack(packed []byte) ([]any, error) {
	count, err := wire.CountValues(packed)
	if err != nil || count == 0 {
		return nil, err
	}
	if len(packed) < fullFrame {
		packed = slices.Clone(packed)
	}
	rows, err := wire.DecodeRows(packed, count, 1)
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

func names(values []any) []string {
	var list []string
	for _, value := range values {
		list = append(list, fmt.Sprint(value))
	}
	return list
}
