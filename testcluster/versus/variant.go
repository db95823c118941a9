package main

import (
	"fmt"
	"slices"
	"strings"

	_ "github.com/rsqld/rsqld/db/standin/modernc" // registers the driver sqlite
)

// A variant is a way in which an application uses a system.
type variant struct {
	name     string
	title    string // follows the name of the system in the table
	postgres bool   // it is one of PostgreSQL, and not of rsqld
	driver   string // of database/sql
	keys     string // of the DSN
	setting  string // sql.transactions of the database
	only     string // the application for which it is measured by default, if not for all

	losesUpdates bool
}

// indexesOnly keeps PostgreSQL from scanning the small tables, which would add serialization failures.
const indexesOnly = "enable_seqscan=off"

var variants = []variant{
	{name: "committed", title: "READ COMMITTED", postgres: true, driver: "pgx", keys: indexesOnly, losesUpdates: true},
	{name: "serializable", title: "SERIALIZABLE", postgres: true, driver: "pgx",
		keys: indexesOnly + "&default_transaction_isolation=serializable"},
	{name: "exclusive", title: "exclusive", driver: "rsqld", keys: "txlock=exclusive"},
	{name: "concurrent", title: "concurrent", driver: "rsqld", keys: "txlock=concurrent"},
	{name: "linearizable", title: "concurrent at `linearizable`", driver: "rsqld",
		keys: "txlock=concurrent&level=linearizable", only: "tpcc"},
	{name: "standin", title: "drop-in replacement with `always-concurrent`", driver: "sqlite",
		setting: "always-concurrent", only: "tpcc"},
}

func variantNames() (names []string) {
	for _, v := range variants {
		names = append(names, v.name)
	}
	return names
}

// parseVariants splits a list of names.
func parseVariants(list string) ([]string, error) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.Contains(variantNames(), name) {
			return nil, fmt.Errorf("%q is not one of %s", name, strings.Join(variantNames(), ", "))
		}
	}
	return names, nil
}

// chooseVariants returns the named variants that PostgreSQL or rsqld has. No names select those of the application.
func chooseVariants(names []string, application string, postgres bool) (chosen []variant) {
	for _, v := range variants {
		isDefault := len(names) == 0 && (v.only == "" || v.only == application)
		if v.postgres == postgres && (isDefault || slices.Contains(names, v.name)) {
			chosen = append(chosen, v)
		}
	}
	return chosen
}
