package standins

import (
	"context"
	"database/sql"
	"log/slog"
	"net/url"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/standin"
)

// TestConnectionsOutliveUpgrades returns to the execution version that has no LIKE on blobs, and upgrades again.
func TestConnectionsOutliveUpgrades(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	node, err := db.Open(t.Context(), config)
	must(node, err)
	defer func() { must(nil, node.Abort(context.Background())) }()
	admin, err := node.Connector().Open(t.Context())
	must(admin, err)
	defer admin.Close()
	upgrade := func(args ...string) {
		results, err := admin.Control(t.Context(), "upgrade", args...)
		must(results, err)
		must(nil, results.Close())
	}
	cred := url.QueryEscape(filepath.Join(config.Data, "admin.pem"))
	name, err := standin.ParseName("rsqld://" + node.Address() + "/?cred=" + cred)
	must(name, err)
	name.Traits.LikeBlobs = true
	early, late := sql.OpenDB(plain{name: name}), sql.OpenDB(plain{name: name})
	defer early.Close()
	defer late.Close()
	expect := func(want bool) {
		t.Helper()
		for i, pool := range []*sql.DB{early, late} {
			var matches bool
			must(nil, pool.QueryRow("INSERT INTO t VALUES (x'61') RETURNING b LIKE 'a'").Scan(&matches))
			if matches != want {
				t.Errorf("connection %d: LIKE on a blob is %t", i, matches)
			}
		}
	}
	must(early.Exec("PRAGMA busy_timeout=0; PRAGMA foreign_keys=on; CREATE TABLE t(b)"))
	for range engine.NewestVersion - 4 {
		upgrade("back")
	}
	expect(false)
	if !testing.Short() {
		upgrade()
		time.Sleep(5 * time.Second) // the delay that the manual promises
		expect(true)
	}
}
