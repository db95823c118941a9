package sqlite

import (
	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
)

// Error is an error that has a code of SQLite.
type Error struct{ coded }

type coded = standin.CodedError

func (*dialect) Error(e *rsqld.Error) error { return &Error{coded{Cause: e}} }

// ErrorCodeString describes the primary result codes.
var ErrorCodeString = standin.CodeDescriptions()
