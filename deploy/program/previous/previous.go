// Package previous contains execution version 1, with its own version of SQLite.
package previous

import (
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/sqlite"
)

//go:generate sh -c "sed -f table.sed ../../../db/sqlite/newest.go | gofmt >table.go"

// Version returns execution version 1. It panics if package sqlite cannot use its SQLite.
func Version() engine.Version {
	library, err := sqlite.NewLibrary(previous)
	if err != nil {
		panic(err)
	}
	return engine.Version{Number: 1, Library: library}
}
