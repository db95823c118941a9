package standins

import (
	"database/sql"
	"fmt"
	"log"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/standin"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// skippingRuns gives each run of the test its own table, because a process logs a statement only once.
var skippingRuns int

func TestSkippedWritesAreLogged(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		harness.Must(t, err)
	}
	name := startNode(t).name("")
	name.Traits = standin.Traits{QueriesRunLast: true, LazyQueries: true}
	pool := sql.OpenDB(plain{name: name})
	defer pool.Close()
	skippingRuns++
	table := fmt.Sprint("t", skippingRuns)
	must(pool.Exec("CREATE TABLE " + table + "(a)"))

	defer log.SetOutput(log.Writer())
	for _, c := range []struct {
		query       string
		next, warns bool
	}{
		{"SELECT * FROM %s; SELECT 1", true, false},
		{"INSERT INTO %s VALUES ('secret')", true, false},
		{"INSERT INTO %s VALUES ('secret'); SELECT 1", true, true},
		{"INSERT INTO %s VALUES ('again'); SELECT 1", true, false},
		{"UPDATE %s SET a = 'secret'", false, true},
	} {
		var logged strings.Builder
		log.SetOutput(&logged)
		rows, err := pool.Query(fmt.Sprintf(c.query, table))
		must(rows, err)
		if c.next {
			rows.Next()
		}
		must(nil, rows.Close())
		if got := logged.String(); strings.Contains(got, table) != c.warns || strings.Contains(got, "secret") {
			t.Errorf("%+v: the log is %q", c, got)
		}
	}
}
