package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
	noError(t, os.RemoveAll(filepath.Join(dir, "db", "changes")))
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

// A reader receives the rows of the tables that SQLite knows by the selected names. It is told to copy a table that gets a
// selected name, unless it has received its rows.
func TestChangesOfSelectedTables(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"changes.keep": "1h"}})
	conn, reader := open(t, n, dir), open(t, n, dir)
	mustRun(t, conn, "create table t(a); create table u(a); create table x(a); create table Ä(a); create table ä(a); create table \u212a(a)")
	for _, test := range []struct{ sql, want string }{
		{"insert into ä values(1); insert into Ä values(1); insert into \u212a values(1); insert into T values(1)", "insert:Ä insert:t"},
		{"create table new(a); insert into new select a from t; drop table t; alter table new rename to t", "schema: schema: schema: restore:t"},
		{"alter table t rename to old; insert into old values(2)", "schema:"},
		{`/**/ ALTER TABLE "main" . [old] RENAME /**/ TO 'T'; insert into t values(3)`, "schema: restore:T insert:T"},
		{"drop table u; alter table t rename to u", "schema: schema:"},
		{"drop table Ä; alter table ä rename to Ä", "schema: schema: restore:Ä"},
	} {
		var got []string
		for change, err := range reader.Changes(t.Context(), indexOf(t, conn, driver.Request{SQL: test.sql, Atomic: true}), "t", "U", "Ä", "k") {
			if err != nil {
				t.Fatal(err)
			}
			if change.Operation != driver.OperationPosition {
				if got = append(got, fmt.Sprint(change.Operation, ":", change.Table)); change.Last {
					break
				}
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.sql, got, test.want)
		}
	}
}

// CREATE TABLE AS reports the rowids also if a query cannot return them: it has no room, or all their names are taken.
func TestChangesOfCreatedTable(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"changes.keep": "1h"}})
	conn, reader := open(t, n, dir), open(t, n, dir)
	wide := make([]string, 2000)
	for i := range wide {
		wide[i] = fmt.Sprint("value c", i)
	}
	for i, columns := range []string{strings.Join(wide, ","), "value rowid, 0 oid, 0 _rowid_"} {
		sql := fmt.Sprintf("create table t%d as select %s from json_each('[8, 7]')", i, columns)
		var got []any
		for change, err := range reader.Changes(t.Context(), indexOf(t, conn, driver.Request{SQL: sql})) {
			noError(t, err)
			if len(change.After) == 0 {
				continue
			}
			got = append(got, change.After[:2])
			if change.Last {
				break
			}
		}
		if want := "[[1 8] [2 7]]"; fmt.Sprint(got) != want {
			t.Errorf("the rows of t%d begin with %v, want %s", i, got, want)
		}
	}
}

// The rowid does not hide a column.
func TestChangesWithoutNameForRowid(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Settings: map[string]string{"changes.keep": "1h"}})
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(ROWID, oid, _rowid_, Rowid_)")
	index := indexOf(t, conn, driver.Request{SQL: "insert into t values(5, 6, 7, 8)"})
	for change, err := range open(t, n, dir).Changes(t.Context(), index) {
		noError(t, err)
		if change.Operation == driver.OperationPosition {
			continue
		}
		const want = "[rowid__ ROWID oid _rowid_ Rowid_] [1 5 6 7 8]"
		if got := fmt.Sprint(change.Columns, change.After); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		break
	}
}
