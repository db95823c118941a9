package standin

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
)

// This file has the behaviour that modernc.org/sqlite shares with its fork glebarez/go-sqlite.

// NumberedArguments is the part of a [Dialect] that concerns arguments.
type NumberedArguments struct{}

// Bind counts from the first argument in every statement. ?2 and $2 take the second one, and a name needs a named one.
func (NumberedArguments) Bind(parameters []string, args []driver.NamedValue, _ int) ([]any, error) {
	values := make([]any, len(parameters))
	for i, parameter := range parameters {
		at := i
		if parameter != "" {
			at = find(parameter, args)
		}
		switch {
		case 0 <= at && at < len(args):
			values[i] = args[at].Value
		case parameter != "":
			return nil, fmt.Errorf("missing named argument %q", parameter[1:])
		default:
			return nil, fmt.Errorf("missing argument with index %d", i+1)
		}
	}
	return values, nil
}

// find returns the position of the argument for a parameter with a name or a number, or -1. The name of an
// argument begins with a letter.
func find(parameter string, args []driver.NamedValue) int {
	sign, name := parameter[0], parameter[1:]
	if number, err := strconv.Atoi(name); err == nil && (sign == '?' || sign == '$') && name[0] != '0' {
		return number - 1
	}
	return slices.IndexFunc(args, func(arg driver.NamedValue) bool { return arg.Name == name })
}

// Prepared leaves the number of arguments to Bind.
func (NumberedArguments) Prepared(text string) (part string, inputs int) { return text, -1 }

// StringLayout is that of [time.Time.String] without the monotonic clock.
const StringLayout = "2006-01-02 15:04:05.999999999 -0700 MST"

// ParseTimeString parses a result of [time.Time.String].
func ParseTimeString(text string) (_ time.Time, ok bool) {
	wall, _, _ := strings.Cut(text, "m=")
	t, err := time.Parse(StringLayout, strings.TrimSpace(wall))
	return t, err == nil
}

// IsTimeType reports whether all drivers read times from columns with a declared type.
func IsTimeType(declared string) bool {
	return declared == "DATE" || declared == "DATETIME" || declared == "TIMESTAMP"
}

// ValueRows are rows whose columns are described by their current values.
type ValueRows struct {
	*Rows
	// KeepsEmptyBlobs is false if an empty blob becomes a nil slice.
	KeepsEmptyBlobs bool
}

// Next implements [driver.Rows].
func (r ValueRows) Next(row []driver.Value) error {
	if err := r.Rows.Next(row); err != nil || r.KeepsEmptyBlobs {
		return err
	}
	for i, value := range row {
		if blob, is := value.([]byte); is && len(blob) == 0 {
			row[i] = []byte(nil)
		}
	}
	return nil
}

// ColumnTypeLength implements [driver.RowsColumnTypeLength].
func (r ValueRows) ColumnTypeLength(column int) (length int64, ok bool) {
	switch r.Stored(column).(type) {
	case string, []byte:
		return math.MaxInt64, true
	}
	return 0, false
}

// CodedError is an error that has a code of SQLite, and shows it in its text.
type CodedError struct{ Cause *rsqld.Error }

// Code returns the extended result code.
func (e *CodedError) Code() int {
	if e.Cause == nil {
		return 0
	}
	return cmp.Or(e.Cause.ExtendedCode, e.Cause.Code)
}

func (e *CodedError) Error() string {
	if e.Cause == nil {
		return ""
	}
	const busy = 5
	kind, code := CodeText(e.Code()), fmt.Sprintf(" (%d)", e.Code())
	if e.Code() == busy {
		code += " (SQLITE_BUSY)"
	}
	if advice, is := strings.CutPrefix(e.Cause.Message, kind); is { // programs search for both together
		return kind + code + advice
	}
	return kind + ": " + e.Cause.Message + code
}

// Unwrap returns the error of rsqld's driver.
func (e *CodedError) Unwrap() error {
	if e.Cause == nil {
		return nil
	}
	return e.Cause
}

// CodeDescriptions describes the primary result codes.
func CodeDescriptions() map[int]string {
	texts := make(map[int]string)
	for i, name := range strings.Fields(`ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR
		CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH
		FORMAT RANGE NOTADB NOTICE WARNING`) {
		texts[i+1] = fmt.Sprintf("%s (SQLITE_%s)", CodeText(i+1), name)
	}
	return texts
}
