package engine

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// lockedOutTime is how long a file counts as held by another program if nothing tries to open it again.
const lockedOutTime = time.Minute

// noteOpening records the outcome of an attempt to open a database. A closed file has no lock, so any program can take it.
func (s *shared) noteOpening(id model.DatabaseID, err error) {
	if model.SQLiteCode(err) == sqlite.CodeBusy {
		s.lockedOut.Store(id, time.Now())
	} else {
		s.lockedOut.Delete(id)
	}
}

// LockedOut returns the sorted names of the databases that another program has recently kept a Set from opening.
func LockedOut(s *Set) (names []string) {
	for id, at := range s.root.lockedOut.Range {
		d, exists := s.catalog.Load().ByID[id.(model.DatabaseID)]
		if exists && time.Since(at.(time.Time)) < lockedOutTime {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}
