package formats

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire"
)

// checkDatabases checks the catalog and the rows of a sample with the databases default and shop, and closes it.
func checkDatabases(t *testing.T, set *engine.Set, shop [][]any) {
	t.Helper()
	defer func() { check(t, set.Close()) }()
	databases := set.Databases()
	checkDecoded(t, databases, []model.Database{{Name: "default"}, {ID: 4, Name: "shop", MaxBytes: 1 << 30}}, nil)
	checkPlaces(t, set, model.DefaultID, [][]any{{"default"}})
	checkPlaces(t, set, 4, shop)
}

// checkPlaces checks the rows of one database.
func checkPlaces(t *testing.T, set *engine.Set, id model.DatabaseID, want [][]any) {
	t.Helper()
	e, err := set.Engine(id)
	check(t, err)
	var packed packedRows
	_, err = e.Query(t.Context(), model.SessionValues{}, "SELECT place FROM t", nil, &packed)
	check(t, err)
	rows, err := wire.DecodeRows(packed, 1, len(want))
	checkDecoded(t, rows, want, err)
}

// sampleConfig returns the configuration for a copy of a sample, which has the fingerprint of Linux.
func sampleConfig(t *testing.T, name string) engine.Config {
	t.Helper()
	return engine.Config{Dir: copySample(t, name), Logger: slog.New(slog.DiscardHandler),
		AnyPlatform: runtime.GOOS != "linux"}
}

// TestDatabasesAreOpened opens the directory db of a stopped node.
func TestDatabasesAreOpened(t *testing.T) {
	set, err := engine.OpenSet(sampleConfig(t, "databases-1"))
	check(t, err)
	checkDatabases(t, set, [][]any{{"shop"}})
}

// TestDatabasesAreRestored restores an archive with a snapshot of both databases, and a further row of shop in its log.
func TestDatabasesAreRestored(t *testing.T) {
	store := archive.Directory(copySample(t, "archive-databases-1"))
	histories, err := archive.Read(t.Context(), store)
	check(t, err)
	history, err := archive.Find(histories, archive.Target{})
	check(t, err)
	restorer := archive.Restorer{Store: store, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	set, err := restorer.RestoreSet(t.Context(), history, archive.Target{})
	check(t, err)
	checkDatabases(t, set, [][]any{{"shop"}, {"log"}})
}

// TestOutageIsOpened opens a directory whose position has version 2. The file of shop is intact, but lacks an entry
// that the node has skipped, so it must not be served.
func TestOutageIsOpened(t *testing.T) {
	set, err := engine.OpenSet(sampleConfig(t, "databases-2"))
	check(t, err)
	defer func() { check(t, set.Close()) }()
	checkPlaces(t, set, model.DefaultID, [][]any{{"default"}, {"meanwhile"}})
	if _, err := set.Engine(4); err == nil || !strings.Contains(err.Error(), "damaged at entry 10") {
		t.Errorf("the database with a skipped entry has the error %v", err)
	}
	checkDecoded(t, set.DamagedDatabases(), []model.Database{{ID: 4, Name: "shop", MaxBytes: 1 << 30}}, nil)
}
