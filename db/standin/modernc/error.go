package sqlite

import (
	"cmp"
	"fmt"
	"strings"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
)

// codeBusy is SQLITE_BUSY.
const codeBusy = 5

// Error is an error that has a code of SQLite.
type Error struct {
	cause *rsqld.Error
}

func (*dialect) Error(e *rsqld.Error) error { return &Error{e} }

// Code returns the extended result code.
func (e *Error) Code() int {
	if e.cause == nil {
		return 0
	}
	return cmp.Or(e.cause.ExtendedCode, e.cause.Code)
}

func (e *Error) Error() string {
	if e.cause == nil {
		return ""
	}
	kind, code := standin.CodeText(e.Code()), fmt.Sprintf(" (%d)", e.Code())
	if e.Code() == codeBusy {
		code += " (SQLITE_BUSY)"
	}
	if advice, is := strings.CutPrefix(e.cause.Message, kind); is { // programs search for the kind together with its code
		return kind + code + advice
	}
	return kind + ": " + e.cause.Message + code
}

// Unwrap returns the error of rsqld's driver.
func (e *Error) Unwrap() error {
	if e.cause == nil {
		return nil
	}
	return e.cause
}

// ErrorCodeString describes the primary result codes.
var ErrorCodeString = func() map[int]string {
	texts := make(map[int]string)
	for i, name := range strings.Fields(`ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND
		FULL CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB NOTICE WARNING`) {
		texts[i+1] = fmt.Sprintf("%s (SQLITE_%s)", standin.CodeText(i+1), name)
	}
	return texts
}()
