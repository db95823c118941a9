package standins

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestAlwaysConcurrent proves that the setting alone lets the transactions of a program overlap.
func TestAlwaysConcurrent(t *testing.T) {
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	node, err := db.Open(t.Context(), config)
	check(t, err)
	defer func() { check(t, node.Abort(context.Background())) }()
	admin, err := node.Connector().Open(t.Context())
	check(t, err)
	defer admin.Close()
	set := func(setting string) {
		t.Helper()
		results, err := admin.Control(t.Context(), "set", setting)
		check(t, err)
		check(t, results.Close())
	}
	dsn := "rsqld://" + node.Address() + "/?cred=" + url.QueryEscape(filepath.Join(config.Data, "admin.pem"))
	expect := func(lock string, want bool) {
		t.Helper()
		name, err := standin.ParseName(dsn + "&_txlock=" + lock)
		check(t, err)
		pool := sql.OpenDB(plain{name: name})
		defer pool.Close()
		_, err = pool.Exec("CREATE TABLE IF NOT EXISTS a(n); CREATE TABLE IF NOT EXISTS b(n)")
		check(t, err)
		write := func(table string, meanwhile func()) error {
			tx, err := pool.Begin()
			if err != nil {
				return err
			}
			if _, err := tx.Exec("INSERT INTO " + table + " VALUES (1)"); err != nil {
				return errors.Join(err, tx.Rollback())
			}
			meanwhile()
			return tx.Commit()
		}
		check(t, write("a", func() {
			if err := write("b", func() {}); want && err != nil || !want && !errors.Is(err, rsqld.ErrBusy) {
				t.Errorf("_txlock=%s: the inner transaction returns %v", lock, err)
			}
		}))
	}
	set("sql.transactions=concurrent")
	expect("deferred", false)
	set("sql.transactions=always-concurrent")
	expect("deferred", true)
	expect("immediate", true)
	expect("exclusive", false)
}
