package harness

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/driver"
)

// WithConn calls use with a new session.
func WithConn(ctx context.Context, config driver.Config, use func(*driver.Conn) error) error {
	connector, err := driver.NewConnector(config)
	if err != nil {
		return err
	}
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(conn), conn.Close())
}

// Query returns all rows of a statement.
func Query(ctx context.Context, c *driver.Conn, level driver.Level, sql string, args ...any) ([][]any, error) {
	results, err := c.Execute(ctx, driver.Request{SQL: sql, Args: args, Level: level})
	if err != nil {
		return nil, err
	}
	return Collect(results)
}

func Control(ctx context.Context, c *driver.Conn, verb string, args ...string) ([][]any, error) {
	results, err := c.Control(ctx, verb, args...)
	if err != nil {
		return nil, err
	}
	return Collect(results)
}

func Collect(results *driver.Results) (rows [][]any, err error) {
	for results.NextResult() {
		for results.Next() {
			rows = append(rows, append([]any(nil), results.Row()...))
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// QueryAt is query in a new session.
func QueryAt(ctx context.Context, config driver.Config, level driver.Level, sql string, args ...any) (rows [][]any, err error) {
	err = WithConn(ctx, config, func(c *driver.Conn) (err error) {
		rows, err = Query(ctx, c, level, sql, args...)
		return err
	})
	return rows, err
}

// Execute executes a statement in a new session.
func Execute(ctx context.Context, config driver.Config, sql string, args ...any) error {
	_, err := QueryAt(ctx, config, driver.LevelSession, sql, args...)
	return err
}

// ControlAt executes a control verb in a new session and returns its rows.
func ControlAt(ctx context.Context, config driver.Config, verb string, args ...string) (rows [][]any, err error) {
	err = WithConn(ctx, config, func(c *driver.Conn) (err error) {
		rows, err = Control(ctx, c, verb, args...)
		return err
	})
	return rows, err
}

// Manage is controlAt without the rows.
func Manage(ctx context.Context, config driver.Config, verb string, args ...string) error {
	_, err := ControlAt(ctx, config, verb, args...)
	return err
}
