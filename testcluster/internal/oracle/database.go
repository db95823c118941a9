package oracle

import (
	"context"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/driver"
)

// database is a database of a cluster.
type database struct {
	*cluster
	name string
	// token belongs to a user who may write. In a named database, the user is bound, so that the token selects the database.
	token string
	// connectors has an element for each node, at its number. Its sessions move to another node if this one stops.
	connectors [nodes + 1]*driver.Connector
}

// create creates the database, its user and its connectors.
func (db *database) create(ctx context.Context) error {
	addUser := []string{"add", "oracle_" + db.name}
	if db.name != driver.DefaultDatabase {
		if _, err := db.control(ctx, "database", "create", db.name); err != nil {
			return err
		}
		addUser = append(addUser, "database="+db.name)
	}
	user, err := db.control(ctx, "user", addUser...)
	if err != nil {
		return err
	}
	db.token = user[0][0].(string)
	for node := 1; node <= nodes && err == nil; node++ {
		addresses := []string{db.Address(node), db.Address(node%nodes + 1)}
		db.connectors[node], err = driver.NewConnector(driver.Config{Addresses: addresses, Credential: db.Credential(), Database: db.name})
	}
	return err
}

func (db *database) disconnect() (err error) {
	for _, connector := range db.connectors {
		if connector != nil {
			err = errors.Join(err, connector.Close())
		}
	}
	return err
}

// session calls f with a session in the process of a node.
func (db *database) session(ctx context.Context, node int, f func(driverDoor) error) error {
	connector, err := db.Node(node).ConnectorWith(driver.Config{Database: db.name})
	if err != nil {
		return err
	}
	conn, err := connector.Open(ctx)
	if err == nil {
		err = f(driverDoor{conn})
	}
	return errors.Join(err, connector.Close())
}

// read executes queries on the replica of a node, when it contains all acknowledged writes.
func (db *database) read(ctx context.Context, node int, queries request) (a answer, err error) {
	err = db.session(ctx, node, func(d driverDoor) error {
		if err = d.conn.SetLevel(driver.LevelLinearizable); err == nil {
			a, err = d.send(ctx, queries)
		}
		return err
	})
	return a, err
}

// reset drops all objects of users, executes a text, and returns the log index of this write.
func (db *database) reset(ctx context.Context, node int, setup string) (index uint64, err error) {
	objects, err := db.read(ctx, node, single("select 'drop ' || type || ' ' || name "+scriptObjects+" and type in ('table', 'view')"))
	if err != nil || objects.failure() != nil {
		return 0, errors.Join(err, fmt.Errorf("listing the tables: %v", objects))
	}
	texts := []string{"pragma foreign_keys=0", "pragma user_version=0"}
	for _, row := range objects[0].rows {
		texts = append(texts, row[0].(string))
	}
	err = db.session(ctx, node, func(d driverDoor) error {
		if _, err := must(ctx, d, newRequest(atomic, append(texts, setup)...)); err != nil {
			return err
		}
		index = d.conn.Index()
		_, err := must(ctx, d, single("select count(*) from sqlite_schema")) // waits until the node has applied the write
		return err
	})
	return index, err
}
