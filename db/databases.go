package db

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/restore"
)

// ErrDatabaseExists is wrapped by the error of CreateDatabase if the cluster has a database with the name.
var ErrDatabaseExists = engine.ErrDatabaseExists

// CreateDatabase adds an empty database to the cluster. ConnectorWith opens it, with the name as [driver.Config.Database].
func (n *Node) CreateDatabase(ctx context.Context, name string) error {
	err := n.command(ctx, "database", "create", name)
	if errors.Is(err, driver.ErrUnique) {
		return fmt.Errorf("creating %q: %w", name, ErrDatabaseExists)
	}
	return err
}

// DropDatabase deletes a database on all nodes, and the users who are bound to it. If there is none with the name, the error is
// [driver.ErrNoDatabase].
func (n *Node) DropDatabase(ctx context.Context, name string) error {
	return n.command(ctx, "database", "drop", name)
}

// command executes an administrative command in a session, so that it reaches the leader and is audited like that of a client.
func (n *Node) command(ctx context.Context, verb string, args ...string) error {
	connector := n.Connector()
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	results, err := conn.Control(ctx, verb, args...)
	if err == nil {
		_, err = restore.Visit(results, func([]any) error { return nil })
	}
	return err
}
