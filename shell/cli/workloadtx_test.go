package cli

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/rsqldtest"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// A conflict is repeated and counted, and is no error. The third attempt takes the lock.
func TestBenchConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := benchWorld("--workload", "create", "--txlock", "concurrent", "--clients", "1", "--duration", "900ms")
		quick, begin := w.cluster.answer, ""
		w.cluster.answer = func(ctx context.Context, request driver.Request) ([][]any, error) {
			rows, err := quick(ctx, request)
			if strings.HasPrefix(request.SQL, "BEGIN") {
				begin = request.SQL
			} else if request.SQL == "COMMIT" && begin != "BEGIN EXCLUSIVE" {
				err = &driver.Error{Class: driver.ClassBusy, Code: 5, ExtendedCode: 517}
			}
			return rows, err
		}
		if code, out := w.run(), w.out.String(); code != 0 || !strings.Contains(out, " ops=100 ") || !strings.HasSuffix(out, " errors=0 conflicts=200\n") {
			t.Errorf("exit code %d: %s%s", code, out, w.err.String())
		}
	})
}

// On a real node, each transaction of create and tpcb adds one row, with all kinds at once, and the bank is in balance.
func TestBenchTransactionsOnNode(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	pool := rsqldtest.New(t)
	session := func(f func(repl.Client) error) {
		conn, err := pool.Conn(t.Context())
		if err == nil {
			defer conn.Close()
			err = conn.Raw(func(c any) error { return f(repl.Session{Conn: c.(*driver.Conn)}) })
		}
		if err != nil {
			t.Error(err)
		}
	}
	const each = 10
	for workload, check := range map[string]string{
		"create": "SELECT count(*) FROM %s",
		"tpcb": `SELECT count(*) FROM %s WHERE (SELECT sum(delta), sum(delta), sum(delta) FROM %[1]s) =
			(SELECT (SELECT sum(balance) FROM %[1]s_account), (SELECT sum(balance) FROM %[1]s_teller), (SELECT sum(balance) FROM %[1]s_branch))`,
	} {
		b := newBenchmark(benchOptions{workload: workload, batch: 1}, nil, nil, nil)
		for _, table := range b.tables() {
			session(func(client repl.Client) error {
				if err := createTable(t.Context(), client, table); err != nil {
					return err
				}
				return b.fill(t.Context(), client, table)
			})
		}
		var group sync.WaitGroup
		for lock := range beginTexts {
			group.Go(func() {
				for range each {
					session(func(client repl.Client) error {
						return (&worker{client: client}).transact(t.Context(), lock, transactions[workload](b))
					})
				}
			})
		}
		group.Wait()
		var rows int
		if err := pool.QueryRow(fmt.Sprintf(check, b.table)).Scan(&rows); err != nil || rows != each*len(beginTexts) {
			t.Errorf("%s: %d rows, %v", workload, rows, err)
		}
	}
}

func TestBenchExclusive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := benchWorld("--workload", "create", "--txlock", "exclusive", "--clients", "1", "--duration", "30ms")
		if code := w.run(); code != 0 || w.target.txlock != "exclusive" {
			t.Errorf("exit code %d with txlock=%s: %s", code, w.target.txlock, w.err.String())
		}
	})
}
