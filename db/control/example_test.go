package control_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// A service signs up a tenant: it creates a database, and a user who can see only that one. After a failure it may run
// all steps again.
func Example() {
	ctx := context.Background()
	config, err := driver.ParseDSN("rsqld://" + os.Getenv("RSQLD_TOKEN") + "@localhost:4001")
	if err != nil {
		log.Fatal(err)
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		log.Fatal(err)
	}
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	admin := control.New(conn.Control)

	const tenant = "customer-1042" // from the service's own records, so that no other tenant has this name
	_, err = admin.CreateDatabase(ctx, tenant, control.DatabaseOptions{MaxBytes: 1 << 30})
	if err != nil && !errors.Is(err, driver.ErrUnique) {
		log.Fatal(err)
	}
	options := control.UserOptions{Database: tenant}
	token, err := admin.AddUser(ctx, tenant, options)
	if errors.Is(err, driver.ErrUnique) {
		token, err = admin.NewCredential(ctx, tenant, options)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(token)
}
