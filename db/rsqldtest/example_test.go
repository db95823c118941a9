package rsqldtest_test

import (
	"testing"

	"github.com/rsqld/rsqld/db/rsqldtest"
)

var t testing.TB // the parameter of a test function

// The first line of a test creates its database.
func ExampleNew() {
	db := rsqldtest.New(t)
	if _, err := db.Exec("CREATE TABLE planet(name TEXT, moons INTEGER); INSERT INTO planet VALUES('Mars', 2)"); err != nil {
		t.Fatal(err)
	}
	var moons int
	if err := db.QueryRow("SELECT moons FROM planet WHERE name = ?", "Mars").Scan(&moons); err != nil || moons != 2 {
		t.Errorf("got %d moons and %v, want 2", moons, err)
	}
}

// The databases of two customers are in one cluster.
func ExampleNewDatabase() {
	node := rsqldtest.NewNode(t)
	ann, bob := rsqldtest.NewDatabase(t, node, "ann"), rsqldtest.NewDatabase(t, node, "bob")
	if _, err := ann.Exec("CREATE TABLE note(text)"); err != nil {
		t.Fatal(err)
	}
	if _, err := bob.Exec("DELETE FROM note"); err == nil {
		t.Error("bob has the table of ann")
	}
}
