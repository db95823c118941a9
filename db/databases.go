package db

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// ErrDatabaseExists is wrapped by the error of CreateDatabase if the cluster has a database with the name.
var ErrDatabaseExists = model.ErrDatabaseExists

// CreateDatabase adds an empty database to the cluster. ConnectorWith opens it, with the name as [driver.Config.Database].
func (n *Node) CreateDatabase(ctx context.Context, name string) error {
	err := n.administer(ctx, func(c control.Client) error {
		_, err := c.CreateDatabase(ctx, name, control.DatabaseOptions{})
		return err
	})
	if errors.Is(err, driver.ErrUnique) {
		return fmt.Errorf("creating %q: %w", name, ErrDatabaseExists)
	}
	return err
}

// DropDatabase deletes a database on all nodes, and the users who are bound to it. If there is none with the name, the error is
// [driver.ErrNoDatabase].
func (n *Node) DropDatabase(ctx context.Context, name string) error {
	return n.administer(ctx, func(c control.Client) error {
		return c.DropDatabase(ctx, name, control.DatabaseOptions{})
	})
}

// administer calls f with a session, so that its commands reach the leader and are audited like those of a client.
func (n *Node) administer(ctx context.Context, f func(control.Client) error) error {
	connector := n.Connector()
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(control.New(conn.Control))
}
