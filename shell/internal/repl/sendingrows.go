package repl

import (
	"cmp"
	"context"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqlite"
)

// table sends the rows of a table, or adds them to the whole request.
func (x *sending) table(ctx context.Context, t *dump.Table) error {
	rows := feeding{
		mostWeight: plainWeight,
		read:       func(emit func(insertion) error) error { return x.readRows(ctx, t, emit) },
		stored:     func(insert insertion, _ int64) { x.noteRows(t, insert) },
		failed: func(request []insertion, err error) error {
			count := 0
			for _, insert := range request {
				count += insert.rows
			}
			return fmt.Errorf("loading %s: %s after the first %d of the dump: %w",
				x.place(t.Name), counted(count, "row"), x.loaded, err)
		},
	}
	if x.atomic {
		return rows.read(func(insert insertion) error {
			x.noteRows(t, insert)
			return x.write(ctx, driver.Request{SQL: insert.SQL, Args: insert.Args}, insert.size)
		})
	}
	// The indexes of constraints exist before the rows.
	indexes, err := x.count("builtin.pragma_index_list(" + dump.QuoteText(t.Name) + ") WHERE origin <> 'c'")
	if err != nil {
		return fmt.Errorf("reading %s: %w", x.place(t.Name), err)
	}
	if indexes > 0 {
		rows.mostWeight = indexedWeight
	}
	return x.feeder.feed(ctx, rows)
}

// noteRows counts the rows of an INSERT as loaded.
func (x *sending) noteRows(t *dump.Table, insert insertion) {
	x.loaded += int64(insert.rows)
	x.filled[t.Name] += int64(insert.rows)
	x.sent += int64(insert.size)
	if !x.atomic {
		x.requests++
		x.progress.update(x.sent, x.loaded)
	}
}

// readRows passes the INSERTs for the rows of a staged table to emit.
func (x *sending) readRows(ctx context.Context, t *dump.Table, emit func(insertion) error) error {
	var next, last insertion
	flush := func() error {
		if next.rows == 0 {
			return nil
		}
		if next.SQL = last.SQL; next.rows != last.rows {
			next.SQL = t.Insert(next.rows)
		}
		last, next = next, insertion{}
		return emit(last)
	}
	err := t.Rows(ctx, x.conn.Conn, func(row *sqlite.Stmt) error {
		if next.Args == nil {
			next.Args = make([]any, 0, cmp.Or(len(last.Args), len(t.Columns)))
		}
		var size int
		next.Args, size = appendValues(next.Args, row, len(t.Columns))
		if next.rows, next.size = next.rows+1, next.size+size; batchFull(next.rows, next.size, len(t.Columns)) {
			return flush()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// appendValues appends the values of a row, and returns their size in bytes.
func appendValues(values []any, row *sqlite.Stmt, columns int) (_ []any, size int) {
	for i := range columns {
		v := row.Column(i)
		size += 8 + len(v.Bytes)
		switch v.Type {
		case sqlite.Integer:
			values = append(values, v.Int)
		case sqlite.Float:
			values = append(values, v.Float)
		case sqlite.Text:
			values = append(values, string(v.Bytes))
		case sqlite.Blob:
			values = append(values, append([]byte{}, v.Bytes...))
		default:
			values = append(values, nil)
		}
	}
	return values, size
}
