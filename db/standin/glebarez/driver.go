package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"sync"

	"github.com/rsqld/rsqld/db/standin"
)

// registered is the driver with the name sqlite, to which the functions of the package apply.
var registered = new(Driver)

func init() { sql.Register("sqlite", registered) }

// RegisterAsSQLITE3 gives the driver the further name sqlite3.
func RegisterAsSQLITE3() { sql.Register("sqlite3", registered) }

// LogSqlStatements is not supported: no connection opens while it is set.
var LogSqlStatements bool

// Driver implements [driver.Driver].
type Driver struct {
	functions sync.Map // its keys are their names
}

// Open implements [driver.Driver].
func (d *Driver) Open(dsn string) (driver.Conn, error) {
	if LogSqlStatements {
		return nil, standin.Unsupported("LogSqlStatements")
	}
	name, err := standin.ParseName(dsn)
	if err != nil {
		return nil, err
	}
	if format := name.Get("_time_format"); format != "" && format != "sqlite" {
		return nil, fmt.Errorf("unknown _time_format %q", format)
	}
	name.Traits = standin.Traits{BusyMs: 5000, LazyPrepare: true, QueriesTakeArguments: true, LazyQueries: true}
	c, err := standin.Open(context.Background(), name, dialect{}, name.All("_pragma"))
	if err != nil {
		return nil, err
	}
	for function := range d.functions.Range {
		standin.RegisterFunction(c, function.(string))
	}
	return c, nil
}
