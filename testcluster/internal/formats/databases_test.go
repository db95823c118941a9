package formats

import (
	"log/slog"
	"testing"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/transport/wire"
)

// checkDatabases checks the catalog and the rows of a sample with the databases default and shop, and closes it.
func checkDatabases(t *testing.T, set *engine.Set, shop [][]any) {
	t.Helper()
	defer func() { check(t, set.Close()) }()
	databases := set.Databases()
	checkDecoded(t, databases, []engine.Database{{Name: "default"}, {ID: 4, Name: "shop", MaxBytes: 1 << 30}}, nil)
	for i, want := range [][][]any{{{"default"}}, shop} {
		e, err := set.Engine(databases[i].ID)
		check(t, err)
		var packed packedRows
		_, err = e.Query(t.Context(), engine.SessionValues{}, "SELECT place FROM t", nil, &packed)
		check(t, err)
		rows, err := wire.DecodeRows(packed, 1, len(want))
		checkDecoded(t, rows, want, err)
	}
}

// TestDatabasesAreOpened opens the directory db of a stopped node.
func TestDatabasesAreOpened(t *testing.T) {
	set, err := engine.OpenSet(engine.Config{Dir: copySample(t, "databases-1"), Logger: slog.New(slog.DiscardHandler)})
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
