package db_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// A reader of changes continues after a restart of its node without loss or repetition. If the node has lost its recorded
// changes, the error contains the index from which the tables can be copied.
func TestChanges(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"changes.keep": "1h"}})
	config := driver.Config{Addresses: []string{n.Address()}, Credential: filepath.Join(dir, "admin.pem")}
	connector := newConnector(t, n, config)
	write := func(sql string) uint64 {
		conn := open(t, n, dir)
		defer conn.Close()
		return indexOf(t, conn, driver.Request{SQL: sql, Atomic: true})
	}
	first := write("create table t(a)")
	write("insert into t values(1), (2)")
	var got []string
	last := uint64(0)
	for change, err := range connector.Changes(t.Context(), first, "t") {
		if err != nil {
			t.Fatal(err)
		}
		if change.Operation != driver.OperationPosition {
			got = append(got, fmt.Sprint(change.Operation, change.After, change.Last))
		}
		switch len(got) {
		case 2: // the first of two changes of an entry
			closeNode(t, n)
			n = openWith(t, db.Config{Data: dir, Listen: config.Addresses[0]})
		case 3:
			write("insert into t values(3)")
		case 4:
			last = change.Index
		}
		if last > 0 {
			break
		}
	}
	if want := "[schema[] true insert[1 1] false insert[2 2] true insert[3 3] true]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}

	closeNode(t, n)
	remove(t, filepath.Join(dir, "db"), "changes")
	n = openWith(t, db.Config{Data: dir, Listen: config.Addresses[0]})
	for _, err := range connector.Changes(t.Context(), first) {
		var gone *driver.Error
		if !errors.Is(err, driver.ErrGone) || !errors.As(err, &gone) || gone.Index() < last {
			t.Fatalf("after the loss of the changes: %v", err)
		}
		last = gone.Index()
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for change, err := range connector.Changes(ctx, 0) {
		if cancel(); err == nil && (change.Operation != driver.OperationPosition || change.Index < last) || err != nil && !errors.Is(err, driver.ErrCancelled) {
			t.Errorf("%+v, %v", change, err)
		}
	}
}
