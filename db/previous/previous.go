// Package previous, which is for applications that embed a node, contains the SQLite of the previous release of rsqld.
// With it, their nodes can be upgraded one by one even if the new release has another SQLite:
//
//	config.Versions = previous.Versions()
//
// Go permits a second version of a module only through a replace directive of the application:
//
//	go mod edit -replace rsqld.invalid/sqlite/3.54.1=modernc.org/sqlite@v1.63.0
//
// The application can drop the package when its cluster has changed to the newest execution version.
package previous

import (
	"sync"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/sqlite"
)

//go:generate sh -c "for f in .go _unix.go _windows.go; do sed -f table.sed ../sqlite/newest${DOLLAR}f | gofmt >table${DOLLAR}f; done"

// lastVersion is the newest execution version that uses the SQLite of this package.
const lastVersion = 6

var library = sync.OnceValue(func() *sqlite.Library {
	l, err := sqlite.NewLibrary(previous)
	if err != nil {
		panic(err)
	}
	return l
})

// Versions returns the execution versions of both libraries, for db.Config.Versions. It panics if the replace directive
// selects an SQLite whose structures rsqld cannot use.
func Versions() []engine.Version {
	return engine.Versions([]engine.Version{{Number: lastVersion, Library: library()}, engine.Newest()})
}
