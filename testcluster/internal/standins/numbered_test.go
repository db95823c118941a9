package standins

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// The node gets a bulk insert without the numbers of its parameters, which SQLite would compile slowly.
func TestBulkInsertLosesItsNumbers(t *testing.T) {
	const parameters = 1200
	ctx := t.Context()
	node := startNode(t)
	pool := sql.OpenDB(plain{name: node.name(""), stop: func() {}})
	defer pool.Close()

	rows := make([]string, parameters)
	for i := range rows {
		rows[i] = fmt.Sprintf("($%d)", i+1)
	}
	// The open transaction keeps its last statement in the list of sessions.
	_, err := pool.Exec("CREATE TABLE t(n); BEGIN IMMEDIATE; INSERT INTO t VALUES " + strings.Join(rows, ", "))
	harness.Must(t, err)

	admin, err := rsqld.ParseDSN(node.dsn())
	harness.Must(t, err)
	sessions, err := harness.ControlAt(ctx, admin, "sessions")
	harness.Must(t, err)
	if shown := fmt.Sprint(sessions); !strings.Contains(shown, "INSERT INTO t VALUES (? ") {
		t.Errorf("the sessions are %.600s", shown)
	}
}
