package fault

import (
	"strings"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Limits of the texts in an error, in bytes. They keep an error within the maximum size of a frame.
const (
	maxErrorMessage = 16 << 10
	maxErrorSQL     = 64 << 10
)

// Frame returns the frame for an error. The request 0 means the whole session.
func Frame(request uint64, e *Error) *sqlpb.ServerFrame {
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Error{Error: &sqlpb.Error{
		Id: request, Class: e.Class, Retry: e.Retry, Code: e.Code, ExtendedCode: e.Extended, Message: ValidText(e.Error(), maxErrorMessage),
		Offset: e.offset(), Sql: ValidText(e.SQL, maxErrorSQL), Statement: e.Statement, Index: uint64(e.Index),
		Applied: e.Applied, Seen: uint64(e.Seen), Term: uint64(e.Term), Rollback: e.Rollback,
	}}}
}

// ValidText returns at most limit bytes of text as valid UTF-8. Messages of SQLite may contain values with invalid
// bytes.
func ValidText(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit]
	}
	return strings.ToValidUTF8(text, "")
}

// MaxLogged limits the length of values from a join request in this node's log, in bytes.
const MaxLogged = 128

// offset returns the position of the error in SQL, or -1 if it is unknown. Only errors of class SQL have one.
func (e *Error) offset() int32 {
	if e.Class != sqlpb.Class_CLASS_SQL {
		return -1
	}
	return e.Offset
}
