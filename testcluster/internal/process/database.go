package process

import (
	"context"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// CreateDatabases gives a cluster count databases and returns their names. The first one is the default database.
func CreateDatabases(t *testing.T, config driver.Config, count int) []string {
	t.Helper()
	names := []string{driver.DefaultDatabase}
	for i := 1; i < count; i++ {
		name := fmt.Sprint("db", i)
		harness.Eventually(t, "the database "+name, func(ctx context.Context) error {
			err := harness.Manage(ctx, config, "database", "create", name)
			if err != nil && harness.Execute(ctx, within(name, config), "select 1") == nil {
				return nil // an election has made the outcome of a creation unknown
			}
			return err
		})
		names = append(names, name)
	}
	return names
}

// within returns a configuration of clients with another database.
func within(database string, config driver.Config) driver.Config {
	config.Database = database
	return config
}

// Database is a database at one node.
type Database struct {
	node *Process
	name string
}

// In returns a database of the node.
func (p *Process) In(database string) Database { return Database{p, database} }

func (d Database) String() string { return d.name + " on " + d.node.Name }

// Config returns the configuration of clients for this database, with the administrator's credential.
func (d Database) Config() driver.Config { return within(d.name, d.node.Config()) }

// Exec executes statements.
func (d Database) Exec(statements ...string) {
	d.node.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	err := harness.WithConn(ctx, d.Config(), func(c *driver.Conn) error {
		for _, sql := range statements {
			if _, err := harness.Query(ctx, c, driver.LevelSession, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return nil
	})
	if err != nil {
		d.node.t.Fatalf("%v: %v", d, err)
	}
}

// Value returns the only value of a query. The read is linearizable: a command that was given the address of this node may
// have sent its writes to the leader.
func (d Database) Value(sql string) any {
	d.node.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	rows, err := harness.QueryAt(ctx, d.Config(), driver.LevelLinearizable, sql)
	if err != nil || len(rows) != 1 || len(rows[0]) != 1 {
		d.node.t.Fatalf("%s in %v: %v, %v", sql, d, rows, err)
	}
	return rows[0][0]
}

func (d Database) local(ctx context.Context, sql string) ([][]any, error) {
	return harness.QueryAt(ctx, d.Config(), driver.LevelLocal, sql)
}

// EventuallyValue waits until the result of a query at LevelLocal is want.
func (d Database) EventuallyValue(want any, sql string) {
	d.node.t.Helper()
	harness.Eventually(d.node.t, fmt.Sprintf("%v to return %v for %s", d, want, sql), func(ctx context.Context) error {
		rows, err := d.local(ctx, sql)
		if err != nil {
			return err
		}
		if len(rows) != 1 || fmt.Sprint(rows[0]) != fmt.Sprint([]any{want}) {
			return fmt.Errorf("it returns %v", rows)
		}
		return nil
	})
}
