package engine

import (
	"errors"
	"reflect"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// DropRows frees the space of the rows and keeps the state of the cluster. A kill before its note is written leaves the whole
// database, nothing can read the database without rows, and a snapshot replaces it.
func TestDropRows(t *testing.T) {
	t.Parallel()
	e, donor := openEngine(t, Config{}), openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a); insert into t values(zeroblob(3000000))")
	pin, err := e.Pin(t.Context(), e.NewSessionValues())
	if err != nil {
		t.Fatal(err)
	}
	defer pin.Close()
	before, why := *e.State(), errors.New("the disk was full")

	var killed Config
	var noted string
	if err := e.set.DropRows(e.Applied(), why, func(generation string) error { killed, noted = copyFiles(t, e), generation; return nil }); err != nil {
		t.Fatal(err)
	}
	if whole := openEngine(t, killed); whole.Generation() == noted || rowsOf(t, whole, "select length(a) from t") != "3000000" {
		t.Error("a kill during the note has lost the row")
	}
	if e.Size() > 200<<10 || e.Generation() != noted {
		t.Errorf("generation %s has %d bytes, and generation %s was noted", e.Generation(), e.Size(), noted)
	}
	restarted := openEngine(t, copyFiles(t, e)).State()
	if !reflect.DeepEqual(restarted.Base, before.Base) || !reflect.DeepEqual(restarted.Members, before.Members) ||
		restarted.Cluster != before.Cluster || restarted.Execution != before.Execution {
		t.Errorf("the state after a restart is %+v, want %+v", restarted, before)
	}
	if _, err := pin.Query(t.Context(), "select a from t", nil, &rows{}); !errors.Is(err, model.ErrSwitched) {
		t.Errorf("an older read returns %v", err)
	}
	if err := e.Reads().WithReader(t.Context(), func(*sqlite.Conn) error { return nil }); !errors.Is(err, why) {
		t.Errorf("a read that has waited gets %v", err)
	}

	l.must(donor, "update t set a = 7")
	image, err := donor.set.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()
	if err := e.set.Restore(image.Meta(), image); err != nil {
		t.Fatal(err)
	}
	if l.must(e, "insert into t values(8)"); rowsOf(t, e, "select a from t") != "7 8" {
		t.Error("the snapshot has not replaced the database")
	}
}

// DropRows changes nothing if its note fails, or if the node has entries that others may lack.
func TestDropRowsRefused(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.must(e, "create table t(a); insert into t values(1)")
	why, full := errors.New("the disk was full"), errors.New("no space for the note")
	if err := e.set.DropRows(e.Applied(), why, func(string) error { return full }); !errors.Is(err, full) {
		t.Errorf("without a note: %v", err)
	}
	if err := e.set.DropRows(e.Applied()-1, why, func(string) error { return nil }); err == nil {
		t.Error("rows were dropped that others may lack")
	}
	if l.must(e, "insert into t values(2)"); rowsOf(t, e, "select a from t") != "1 2" {
		t.Error("the database has changed")
	}
}
