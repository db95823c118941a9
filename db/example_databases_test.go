package db_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// A program keeps its orders in a database of their own, which it creates at its first start.
func ExampleNode_CreateDatabase() {
	dir, err := os.MkdirTemp("", "rsqld")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx := context.Background()
	node, err := db.Open(ctx, db.Config{Data: dir, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)

	if err := node.CreateDatabase(ctx, "shop"); err != nil && !errors.Is(err, db.ErrDatabaseExists) {
		log.Fatal(err)
	}
	connector, err := node.ConnectorWith(driver.Config{Database: "shop"})
	if err != nil {
		log.Fatal(err)
	}
	shop := sql.OpenDB(connector)
	defer shop.Close()
	if _, err := shop.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS orders(item TEXT)"); err != nil {
		log.Fatal(err)
	}

	other := sql.OpenDB(node.Connector()) // the database "default"
	defer other.Close()
	_, err = other.ExecContext(ctx, "DELETE FROM orders")
	fmt.Println(err)
	// Output: no such table: orders
}
