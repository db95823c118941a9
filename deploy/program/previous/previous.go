// Package previous contains execution version 1, with its own version of SQLite. That version needs no sqlite.Extended,
// so its table never changes.
package previous

import (
	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Version returns execution version 1. It panics if package sqlite cannot use its SQLite.
func Version() db.ExecutionVersion {
	library, err := sqlite.NewLibrary(previous)
	if err != nil {
		panic(err)
	}
	return db.ExecutionVersion{Number: 1, Library: library}
}
