// Package orms runs the same scenarios with each client, ORM and migration tool for Go that the manual names: once on
// a SQLite file, and once on three processes of rsqld. The results must be equal. `make orms` runs it.
//
// A further library needs an adapter in libraries_test.go or migrations_test.go. The libraries' own tests are not
// here, but in testcluster/suites.
package orms
