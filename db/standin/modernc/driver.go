package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/standin"
)

// registered is the driver with the name sqlite, to which the functions of the package apply.
var registered = new(Driver)

func init() { sql.Register("sqlite", registered) }

// Driver implements [driver.Driver]. It has no OpenConnector, which would bypass the Open of a type that embeds it.
type Driver struct {
	mu                    sync.Mutex // guards the fields below, to which elements are only added
	functions, collations []string
	hooks                 []ConnectionHookFn
}

// ExecQuerierContext is the connection that a hook receives.
type ExecQuerierContext interface {
	driver.ExecerContext
	driver.QueryerContext
}

// ConnectionHookFn is called with each new connection and its data source name.
type ConnectionHookFn func(conn ExecQuerierContext, dsn string) error

// RegisterConnectionHook adds a hook.
func (d *Driver) RegisterConnectionHook(hook ConnectionHookFn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hooks = append(d.hooks, hook)
}

// RegisterConnectionHook adds a hook to the driver sqlite.
func RegisterConnectionHook(hook ConnectionHookFn) { registered.RegisterConnectionHook(hook) }

// Open implements [driver.Driver].
func (d *Driver) Open(dsn string) (driver.Conn, error) { return d.open(context.Background(), dsn) }

func (d *Driver) open(ctx context.Context, dsn string) (driver.Conn, error) {
	name, err := standin.ParseName(dsn)
	if err != nil {
		return nil, err
	}
	version, err := realVersion()
	if err != nil {
		return nil, err
	}
	fitToVersion(name, version)
	pragmas, err := pragmasOf(name)
	if err != nil {
		return nil, err
	}
	dialect, err := dialectOf(name, version)
	if err != nil {
		return nil, err
	}
	opened, err := standin.Open(ctx, name, dialect, pragmas)
	if err != nil {
		return nil, err
	}
	c := &conn{opened, name.ReadOnly()}
	if err := d.complete(c, dsn); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// complete gives a new connection what the program has registered.
func (d *Driver) complete(c *conn, dsn string) error {
	d.mu.Lock()
	functions, collations, hooks := d.functions, d.collations, d.hooks
	d.mu.Unlock()
	for _, name := range functions {
		standin.RegisterFunction(c.Conn, name)
	}
	for _, name := range collations {
		standin.RegisterCollation(c.Conn, name)
	}
	for _, hook := range hooks {
		if err := hook(c, dsn); err != nil {
			return fmt.Errorf("connection hook: %w", err)
		}
	}
	return standin.Refusal(c.Conn)
}

// ErrMultiStatementPragma is the error for a key _pragma with several statements, after StrictPragmas.
var ErrMultiStatementPragma = errors.New("sqlite: _pragma value is more than one SQL statement")

var strictPragmas atomic.Bool

// StrictPragmas sets whether a key _pragma must be one statement, and returns the previous value.
func StrictPragmas(on bool) (previous bool) { return strictPragmas.Swap(on) }

// StrictPragmasEnabled returns the value of StrictPragmas.
func StrictPragmasEnabled() bool { return strictPragmas.Load() }

// pragmasOf returns the pragmas for the keys of a name. The node refuses those that would change results.
func pragmasOf(name *standin.Name) ([]string, error) {
	if quotes := name.Get("_dqs"); quotes != "" {
		if on, err := strconv.ParseBool(quotes); err != nil || !on {
			return nil, errors.New("the key _dqs is not supported by rsqld, which accepts strings in double quotes: leave it out")
		}
	}
	given := sortedPragmas(name)
	for _, pragma := range given {
		if _, rest := sqltext.Split(pragma); StrictPragmasEnabled() && sqltext.Skip(rest) != "" {
			return nil, fmt.Errorf("%w: _pragma=%q", ErrMultiStatementPragma, pragma)
		}
	}
	common, err := name.Pragmas()
	return append(given, common...), err
}

// NewConnector returns a connector of the driver sqlite.
func NewConnector(dsn string) (driver.Connector, error) {
	_, query, _ := strings.Cut(dsn, "?")
	keys, err := url.ParseQuery(query)
	if err != nil {
		return nil, err
	}
	for _, vfs := range keys["vfs"] {
		if vfs != keys.Get("vfs") {
			return nil, fmt.Errorf("conflicting vfs query parameters: %v", keys["vfs"])
		}
	}
	return connector(dsn), nil
}

type connector string

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	return registered.open(ctx, string(c))
}

func (connector) Driver() driver.Driver { return registered }
