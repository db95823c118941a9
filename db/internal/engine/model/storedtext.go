package model

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

// A stored result contains the text of its error and no code. This file is the only place that reads such texts, so
// that callers decide by types. The texts are a stored format: TestStoredTexts pins them.

// Abandoned reports whether err is ErrAbandoned or its stored form.
func Abandoned(err error) bool { return errors.Is(err, ErrAbandoned) }

// storedLimit matches the text of a LimitError. Its group is the name of the limit.
var storedLimit = regexp.MustCompile(`the limit (?:of the setting )?(\S+): do it in smaller parts`)

// ExceededLimit returns the Setting of a LimitError or of its stored form, and "" for other errors.
func ExceededLimit(err error) string {
	if limit, ok := errors.AsType[*LimitError](err); ok {
		return limit.Setting
	}
	if stored, ok := errors.AsType[*RecalledError](err); ok && stored.Kind == commandpb.StoredError_KIND_LIMIT {
		if match := storedLimit.FindStringSubmatch(stored.Message); match != nil {
			return match[1]
		}
	}
	return ""
}

// RecalledError is a stored error of this package. Stored errors of SQLite are returned as *sqlite.Error.
type RecalledError struct {
	// Kind is the type of the original error.
	Kind    commandpb.StoredError_Kind
	Message string
}

func (e *RecalledError) Error() string { return e.Message }

// Is reports whether the original error was a deterministic sentinel, alone or followed by details. So a request that
// is retried after a lost answer is treated like the first one.
func (e *RecalledError) Is(target error) bool {
	return slices.Contains(refusals, target) && strings.HasPrefix(e.Message+": ", target.Error()+": ")
}
