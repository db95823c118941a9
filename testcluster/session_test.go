package testcluster_test

import (
	"context"
	"errors"

	"github.com/rsqld/rsqld/db/driver"
)

// withConn calls use with a new session.
func withConn(ctx context.Context, config driver.Config, use func(*driver.Conn) error) error {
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

// query returns all rows of a statement.
func query(ctx context.Context, c *driver.Conn, level driver.Level, sql string, args ...any) ([][]any, error) {
	results, err := c.Execute(ctx, driver.Request{SQL: sql, Args: args, Level: level})
	if err != nil {
		return nil, err
	}
	return collect(results)
}

func control(ctx context.Context, c *driver.Conn, verb string, args ...string) ([][]any, error) {
	results, err := c.Control(ctx, verb, args...)
	if err != nil {
		return nil, err
	}
	return collect(results)
}

func collect(results *driver.Results) (rows [][]any, err error) {
	for results.NextResult() {
		for results.Next() {
			rows = append(rows, append([]any(nil), results.Row()...))
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// queryAt is query in a new session.
func queryAt(ctx context.Context, config driver.Config, level driver.Level, sql string, args ...any) (rows [][]any, err error) {
	err = withConn(ctx, config, func(c *driver.Conn) (err error) {
		rows, err = query(ctx, c, level, sql, args...)
		return err
	})
	return rows, err
}

// execute executes a statement in a new session.
func execute(ctx context.Context, config driver.Config, sql string, args ...any) error {
	_, err := queryAt(ctx, config, driver.LevelSession, sql, args...)
	return err
}

// controlAt executes a control verb in a new session and returns its rows.
func controlAt(ctx context.Context, config driver.Config, verb string, args ...string) (rows [][]any, err error) {
	err = withConn(ctx, config, func(c *driver.Conn) (err error) {
		rows, err = control(ctx, c, verb, args...)
		return err
	})
	return rows, err
}

// manage is controlAt without the rows.
func manage(ctx context.Context, config driver.Config, verb string, args ...string) error {
	_, err := controlAt(ctx, config, verb, args...)
	return err
}
