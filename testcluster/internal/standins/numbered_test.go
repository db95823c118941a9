package standins

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/standin"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// The node gets a bulk insert without the numbers of its parameters, which SQLite would compile slowly.
func TestBulkInsertLosesItsNumbers(t *testing.T) {
	const parameters = 1200
	ctx := t.Context()
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	node, err := db.Open(ctx, config)
	harness.Must(t, err)
	defer func() { harness.Must(t, node.Abort(context.Background())) }()
	dsn := "rsqld://" + node.Address() + "/?cred=" + url.QueryEscape(filepath.Join(config.Data, "admin.pem"))
	name, err := standin.ParseName(dsn)
	harness.Must(t, err)
	pool := sql.OpenDB(plain{name: name, stop: func() {}})
	defer pool.Close()

	rows := make([]string, parameters)
	for i := range rows {
		rows[i] = fmt.Sprintf("($%d)", i+1)
	}
	// The open transaction keeps its last statement in the list of sessions.
	_, err = pool.Exec("CREATE TABLE t(n); BEGIN IMMEDIATE; INSERT INTO t VALUES " + strings.Join(rows, ", "))
	harness.Must(t, err)

	admin, err := rsqld.ParseDSN(dsn)
	harness.Must(t, err)
	sessions, err := harness.ControlAt(ctx, admin, "sessions")
	harness.Must(t, err)
	if shown := fmt.Sprint(sessions); !strings.Contains(shown, "INSERT INTO t VALUES (? ") {
		t.Errorf("the sessions are %.600s", shown)
	}
}
