// Package previous contains execution version 1, with its own version of SQLite. That version needs no sqlite.Extended,
// so its table never changes.
package previous

import (
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Version returns execution version 1. It panics if package sqlite cannot use its SQLite.
func Version() engine.Version {
	library, err := sqlite.NewLibrary(previous)
	if err != nil {
		panic(err)
	}
	return engine.Version{Number: 1, Library: library}
}
