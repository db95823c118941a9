package previous

import (
	"sync"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

//go:generate sh -c "for f in .go _unix.go _windows.go; do sed -f table.sed ../sqlite/newest${DOLLAR}f | gofmt >table${DOLLAR}f; done"

// lastVersion is the newest execution version that uses the SQLite of this package.
const lastVersion = 11

var library = sync.OnceValue(func() *sqlite.Library {
	l, err := sqlite.NewLibrary(previous)
	if err != nil {
		panic(err)
	}
	return l
})

// Versions returns the execution versions of both libraries, for db.Config.Versions. It panics if the replace directive
// selects an SQLite whose structures rsqld cannot use.
func Versions() []db.ExecutionVersion {
	return model.Versions([]db.ExecutionVersion{{Number: lastVersion, Library: library()}, model.Newest()})
}
