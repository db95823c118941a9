package standins

import (
	"database/sql"
	"errors"
	"testing"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestAlwaysConcurrent proves that the setting alone lets the transactions of a program overlap.
func TestAlwaysConcurrent(t *testing.T) {
	node := startNode(t)
	admin, err := node.Connector().Open(t.Context())
	harness.Must(t, err)
	defer admin.Close()
	set := func(setting string) {
		t.Helper()
		results, err := admin.Control(t.Context(), "set", setting)
		harness.Must(t, err)
		harness.Must(t, results.Close())
	}
	expect := func(lock string, want bool) {
		t.Helper()
		pool := sql.OpenDB(plain{name: node.name("&_txlock=" + lock)})
		defer pool.Close()
		_, err := pool.Exec("CREATE TABLE IF NOT EXISTS a(n); CREATE TABLE IF NOT EXISTS b(n)")
		harness.Must(t, err)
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
		harness.Must(t, write("a", func() {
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
