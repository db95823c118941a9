package session

import (
	"crypto/sha256"
	"slices"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/sqltext"
)

// savepointNames contains the open savepoints of a transaction that has nothing to undo. They are hashed, because a name
// may be as long as a statement.
type savepointNames [][sha256.Size]byte

// move executes a savepoint statement.
func (open *savepointNames) move(s sqltext.Savepoint) *fault.Error {
	name := sha256.Sum256([]byte(sqltext.FoldName(s.Name)))
	if s.Verb == sqltext.SetSavepoint {
		if len(*open) == command.MaxStatements {
			return fault.FromEngine(model.TooLarge("max_statements", command.MaxStatements, "open savepoints"))
		}
		*open = append(*open, name)
		return nil
	}
	for i, other := range slices.Backward(*open) {
		if other != name {
			continue
		}
		if s.Verb == sqltext.RollbackTo {
			i++ // it stays open
		}
		*open = (*open)[:i]
		return nil
	}
	return fault.TransactionState("no such savepoint: " + s.Name)
}
