package rsqldtest_test

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
)

// Databases are separate. A pool outlives its database and continues in the next one of this name, but a connection in use does not.
func TestDatabases(t *testing.T) {
	ctx, node := t.Context(), rsqldtest.NewNode(t)
	ann, bob := rsqldtest.NewDatabase(t, node, "ann"), rsqldtest.NewDatabase(t, node, "bob")
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const create = "CREATE TABLE note(text)"
	must(ann.Exec(create))
	must(bob.Exec(create))
	if err := node.CreateDatabase(ctx, "ann"); !errors.Is(err, db.ErrDatabaseExists) {
		t.Errorf("creating it again: %v", err)
	}
	if err := node.DropDatabase(ctx, "eve"); !errors.Is(err, driver.ErrNoDatabase) {
		t.Errorf("dropping an unknown one: %v", err)
	}

	held, err := ann.Conn(ctx)
	must(nil, err)
	defer held.Close()
	must(held.ExecContext(ctx, "DELETE FROM note"))
	must(ann.Exec("DELETE FROM note")) // leaves an idle connection
	must(nil, errors.Join(node.DropDatabase(ctx, "ann"), node.CreateDatabase(ctx, "ann")))
	must(ann.Exec(create))
	if _, err := held.ExecContext(ctx, "INSERT INTO note VALUES (1)"); !errors.Is(err, driver.ErrNoDatabase) {
		t.Errorf("the connection from before the drop: %v", err)
	}
	must(nil, node.DropDatabase(ctx, "ann"))
	if _, err := ann.Exec(create); !errors.Is(err, driver.ErrNoDatabase) {
		t.Errorf("without the database: %v", err)
	}
	must(bob.Exec("DELETE FROM note"))
}
