// Package compat makes the driver available under the name sqlite3 too.
package compat
