//go:build unix

package sqlite

import lib "modernc.org/sqlite/lib"

// systemFile is a file of the base VFS.
type systemFile = lib.TunixFile
