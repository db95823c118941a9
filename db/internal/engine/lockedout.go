package engine

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

const (
	// lockedOutTime is how long a file counts as held by another program if nothing tries to open it again.
	lockedOutTime = time.Minute
	// lockedOutPause is how long Load repeats that error at once. A client that retries would otherwise reach its
	// deadline during an attempt, and never see the error.
	lockedOutPause = 5 * time.Second
)

// A lockout is an attempt to open a database that has failed because of another program.
type lockout struct {
	at  time.Time
	err error
}

// lockoutWithin returns the error of the last attempt to open a database if that is a recent lockout, or nil.
func (s *shared) lockoutWithin(id model.DatabaseID, age time.Duration) error {
	stored, _ := s.lockedOut.Load(id)
	if l, found := stored.(lockout); found && time.Since(l.at) < age {
		return l.err
	}
	return nil
}

// noteOpening records the outcome of an attempt to open a database. A closed file has no lock, so any program can take it.
func (s *shared) noteOpening(id model.DatabaseID, err error) {
	if model.SQLiteCode(err) == sqlite.CodeBusy {
		s.lockedOut.Store(id, lockout{time.Now(), err})
	} else {
		s.lockedOut.Delete(id)
	}
}

// LockedOut returns the sorted names of the databases that another program has recently kept a Set from opening.
func LockedOut(s *Set) (names []string) {
	for id := range s.root.lockedOut.Range {
		d, exists := s.catalog.Load().ByID[id.(model.DatabaseID)]
		if exists && s.root.lockoutWithin(d.ID, lockedOutTime) != nil {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}
