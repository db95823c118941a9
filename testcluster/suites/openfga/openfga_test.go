package openfga

import (
	"database/sql"
	"testing"

	"github.com/openfga/openfga/assets"
	"github.com/openfga/openfga/pkg/storage/sqlcommon"
	"github.com/openfga/openfga/pkg/storage/sqlite"
	"github.com/openfga/openfga/pkg/storage/test"
	"github.com/pressly/goose/v3"
)

// file is in RSQLD_FILES.
const file = "file:/rsqld-suite.db"

func TestDatastore(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := sql.Open("sqlite", file)
	check(err)
	defer db.Close()
	goose.SetBaseFS(assets.EmbedMigrations)
	check(goose.SetDialect("sqlite"))
	check(goose.Up(db, assets.SqliteMigrationDir))

	store, err := sqlite.New(file, sqlcommon.NewConfig())
	check(err)
	defer store.Close()
	test.RunAllTests(t, store)
}
