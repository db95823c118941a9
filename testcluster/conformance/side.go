package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"modernc.org/sqlite"
)

// outcome is the answer to a statement.
type outcome struct {
	columns []string
	rows    [][]any
	// err is SQLite's error message, and code its extended result code.
	err  string
	code int
}

// equal compares the outcome of plain SQLite with that of rsqld, whose error may explain more after SQLite's message.
func (o outcome) equal(ours outcome) bool {
	if o.err != "" && strings.HasPrefix(ours.err, o.err+": ") {
		ours.err = o.err
	}
	return reflect.DeepEqual(o, ours)
}

func (o outcome) String() string {
	if o.err != "" {
		return fmt.Sprintf("error %d: %s", o.code, o.err)
	}
	const mostRows = 20
	text := fmt.Sprintf("%q, %d rows", o.columns, len(o.rows))
	for _, row := range o.rows[:min(len(o.rows), mostRows)] {
		text += "\n   "
		for _, value := range row {
			text += fmt.Sprintf(" %.500s", fmt.Sprint(value))
		}
	}
	return text
}

// text and blob are values of columns.
type (
	text string
	blob string
)

func (t text) String() string { return strconv.Quote(string(t)) }
func (b blob) String() string { return fmt.Sprintf("x'%x'", string(b)) }

// stored returns a value as SQLite stores it. The driver of rsqld returns a bool for columns that are declared BOOLEAN.
func stored(value any) any {
	switch v := value.(type) {
	case bool:
		if v {
			return int64(1)
		}
		return int64(0)
	case string:
		return text(v)
	case []byte:
		return blob(v)
	}
	return value
}

// execute executes a statement in a session.
func execute(ctx context.Context, session *sql.Conn, statement string) (o outcome) {
	rows, err := session.QueryContext(ctx, statement)
	if err != nil {
		return failure(err)
	}
	defer rows.Close() // after an error that rows.Err returns
	if o.columns, err = rows.Columns(); err != nil {
		return failure(err)
	}
	for rows.Next() {
		row := make([]any, len(o.columns))
		into := make([]any, len(row))
		for i := range row {
			into[i] = &row[i]
		}
		if err := rows.Scan(into...); err != nil {
			return failure(err)
		}
		for i, value := range row {
			row[i] = stored(value)
		}
		o.rows = append(o.rows, row)
	}
	if err := rows.Err(); err != nil {
		return failure(err)
	}
	return o
}

// failure returns the outcome of a statement that failed.
func failure(err error) outcome {
	if ours, ok := errors.AsType[*driver.Error](err); ok {
		return outcome{err: ours.Message, code: ours.ExtendedCode}
	}
	if plain, ok := errors.AsType[*sqlite.Error](err); ok {
		// The driver writes "MEANING OF THE CODE: MESSAGE (CODE)", without the message if it is the same.
		text := strings.TrimSuffix(plain.Error(), fmt.Sprintf(" (%d)", plain.Code()))
		if _, message, both := strings.Cut(text, ": "); both {
			text = message
		}
		return outcome{err: text, code: plain.Code()}
	}
	return outcome{err: err.Error()}
}
