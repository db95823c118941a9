package model

import (
	"fmt"
	"regexp"
	"strings"
)

// DatabaseID identifies a database. It is the index of the entry that created it, so a name that is used again has
// another ID.
type DatabaseID uint64

// Every cluster has the database "default". Its file also contains the members, users, settings and the catalog of
// databases.
const (
	DefaultID       DatabaseID = 0
	DefaultDatabase            = "default"
)

// Database is a row of the catalog.
type Database struct {
	ID   DatabaseID
	Name string
	// MaxBytes is the maximum size of the database. If it is 0, the setting databases.max_bytes applies.
	MaxBytes int64
}

// UnfinishedName returns the name that a database has in the catalog while it is filled. No client can select it.
func UnfinishedName(name string) string { return "." + name }

// IsUnfinished reports whether the database still has an UnfinishedName.
func (d Database) IsUnfinished() bool { return strings.HasPrefix(d.Name, UnfinishedName("")) }

var databaseName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// CheckDatabaseName returns an error if no database can have the name.
func CheckDatabaseName(name string) error {
	if !databaseName.MatchString(name) {
		return fmt.Errorf("%.70q is not the name of a database: use 1 to 63 of a-z, 0-9, _ and -, "+
			"and begin with a letter or a digit", name)
	}
	return nil
}

// Stored values of the users' roles. A higher role includes the lower ones. Package identity defines their names.
const (
	RoleMonitor = 0
	RoleRead    = 1
	RoleWrite   = 2
	RoleAdmin   = 3
)

// ContentHash is the hash of one database in a verification, or the reason why it has none.
type ContentHash struct {
	Database DatabaseID
	Hash     [32]byte
	Err      error
}
