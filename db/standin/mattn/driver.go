package sqlite3

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/standin"
)

// driverName may be replaced with the linker's flag -X. An empty name is not registered.
var driverName = "sqlite3"

func init() {
	if driverName != "" {
		sql.Register(driverName, &SQLiteDriver{})
	}
}

// Version describes the SQLite in the nodes of this release.
func Version() (libVersion string, libVersionNumber int, sourceID string) {
	return standin.SQLiteVersion, standin.SQLiteVersionNumber, "rsqld"
}

// SQLiteDriver implements [driver.Driver]. It has no OpenConnector, which would bypass the Open of a type that embeds it.
type SQLiteDriver struct {
	// Extensions must be empty.
	Extensions []string
	// ConnectHook is called with each new connection.
	ConnectHook func(*SQLiteConn) error
}

// Open implements [driver.Driver].
func (d *SQLiteDriver) Open(dsn string) (driver.Conn, error) {
	if len(d.Extensions) > 0 {
		return nil, standin.Unsupported("loading an extension")
	}
	name, err := standin.ParseName(dsn)
	if err != nil {
		return nil, err
	}
	pragmas, err := pragmasOf(name)
	if err != nil {
		return nil, err
	}
	zone, err := zoneOf(name)
	if err != nil {
		return nil, err
	}
	name.Traits = traits()
	opened, err := standin.Open(context.Background(), name, dialect{zone}, pragmas)
	if err != nil {
		return nil, err
	}
	c := &SQLiteConn{conn: opened, file: name.File(), readOnly: name.ReadOnly()}
	if d.ConnectHook != nil {
		err = d.ConnectHook(c)
	}
	if err == nil {
		err = standin.Refusal(opened)
	}
	if err == nil {
		return c, nil
	}
	if closing := c.Close(); closing != nil {
		err = errors.Join(err, closing)
	}
	return nil, err
}

// pragmasOf returns the pragmas for the keys of a name. The node refuses those that would change results.
func pragmasOf(name *standin.Name) ([]string, error) {
	if name.All("_auth") != nil || name.Get("_auth_user")+name.Get("_auth_pass")+name.Get("_auth_crypt") != "" {
		return nil, standin.Unsupported("the authentication of users with _auth")
	}
	if on, err := name.Switch("_defer_foreign_keys", "_defer_fk"); err != nil {
		return nil, err
	} else if on == "on" {
		return nil, errors.New("the key _defer_foreign_keys is not supported by rsqld: execute the pragma in the transaction")
	}
	if strings.EqualFold(name.Get("_secure_delete"), "fast") {
		return nil, standin.Unsupported("the key _secure_delete")
	}
	built, err := buildPragmas()
	if err != nil {
		return nil, err
	}
	common, err := name.Pragmas()
	if err != nil {
		return nil, err
	}
	own, err := name.Switches(
		[]string{"_case_sensitive_like", "_cslike"}, []string{"_ignore_check_constraints"},
		[]string{"_recursive_triggers", "_rt"}, []string{"_writable_schema"}, []string{"_secure_delete"},
	)
	return slices.Concat(built, common, own), err
}

// zoneOf returns the zone of the key _loc, or nil.
func zoneOf(name *standin.Name) (*time.Location, error) {
	if strings.EqualFold(name.Get("_loc"), "auto") {
		return time.Local, nil
	}
	return name.Location("_loc")
}
