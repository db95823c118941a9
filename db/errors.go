package db

import (
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Error is the error of a request. Class and Retry determine what the client can do. Message is in lower case and
// contains the invalid value.
type Error struct {
	Class          sqlpb.Class
	Retry          sqlpb.Retry
	Code, Extended int32 // result codes of SQLite, or 0
	Message        string
	Offset         int32  // byte offset into SQL, or -1
	SQL            string // the failed statement if the text contained several

	unchanged bool // the failed statement changed nothing
}

func (e *Error) Error() string {
	return (&fault.Error{Message: e.Message, Unchanged: e.unchanged}).Error()
}

// publicError converts an error of the node's parts, which has further fields for their own decisions.
func publicError(e *fault.Error) *Error {
	return &Error{Class: e.Class, Retry: e.Retry, Code: e.Code, Extended: e.Extended, Message: e.Message, Offset: e.Offset, SQL: e.SQL,
		unchanged: e.Unchanged}
}
