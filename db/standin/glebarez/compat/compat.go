// Package compat makes the driver available under the name sqlite3 too.
package compat

import sqlite "github.com/glebarez/go-sqlite"

func init() { sqlite.RegisterAsSQLITE3() }
