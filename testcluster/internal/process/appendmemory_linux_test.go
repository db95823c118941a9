//go:build soak

package process

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestDrillTransactionsMemory proves that the memory, goroutines and open files of nodes do not grow under transactions
// of both kinds. The processes of TestDrillTransactions do not live long enough to show a leak.
func TestDrillTransactionsMemory(t *testing.T) {
	t.Parallel()
	const (
		clients, samples = 16, 200
		// A quarter of the commits fills the caches, of which the result chains hold the most entries.
		commits = 4 * (64 << 10)
	)
	// The index of the log grows until the first compaction, which by default would come after half of the commits.
	nodes := Trio(t, "--http", "127.0.0.1:0", "--log-keep-bytes", "1MiB")
	token := nodes[0].NewUser("monitor", "admin")
	// The values vary with the collector and the running requests, so that a tenth and slack more are no growth.
	resources := []struct {
		name    string
		slack   int
		measure func(*Process) int
	}{
		{"kib", 4 << 10, func(p *Process) int { return Memory(t, p, "RssAnon") }},
		{"goroutines", clients, func(p *Process) int { return p.gauge("go_goroutines", token) }},
		{"files", clients, func(p *Process) int { return p.gauge("process_open_fds", token) }},
	}
	databases := drillDatabases(t, nodes[0].Config())
	for _, database := range databases {
		nodes[0].In(database).Exec("create table account(id integer primary key, balance); create table recent(id integer primary key, client, text)",
			"create index recent_client on recent(client)",
			"insert into account with recursive n(i) as (select 0 union all select i + 1 from n where i < 99) select i, 0 from n")
	}
	stop := make(chan struct{})
	var group sync.WaitGroup
	finish := sync.OnceFunc(func() {
		close(stop)
		group.Wait()
	})
	defer finish()
	committed := make(progress, len(databases))
	for client := range clients {
		database := client % len(databases)
		config := within(databases[database], configFor(nodes...))
		if client/len(databases)%2 == 0 {
			config.TxLock = driver.TxLockConcurrent
		}
		connector, err := driver.NewConnector(config)
		harness.Must(t, err)
		pool, random := sql.OpenDB(connector), rand.New(rand.NewPCG(*seed, uint64(client)))
		group.Go(func() {
			defer pool.Close()
			for !harness.IsClosed(stop) {
				if err := deposit(t.Context(), pool, client, random); err != nil {
					t.Errorf("client %d: %v", client, err)
					return
				}
				committed[database].Add(1)
			}
		})
	}
	series := make(map[string][]int)
	for range samples {
		harness.AwaitMore(t, commits/samples, "commits", committed.total)
		for _, p := range nodes {
			for _, r := range resources {
				series[p.Name+r.name] = append(series[p.Name+r.name], r.measure(p))
			}
		}
	}
	finish()
	line := fmt.Sprintf("committed=%d", committed.total())
	for _, p := range nodes {
		for _, r := range resources {
			values := series[p.Name+r.name]
			early, late := middle(values[samples/4:samples/2]), middle(values[samples*3/4:])
			if early == 0 || late > early+early/10+r.slack {
				t.Errorf("%s has %d %s in the second quarter and %d in the last one: %v",
					p.Name, early, r.name, late, values)
			}
			line += fmt.Sprintf(" %s_%s=%d..%d", p.Name, r.name, early, late)
		}
	}
	for _, p := range nodes {
		for i, database := range databases {
			p.In(database).EventuallyValue(committed[i].Load(), "select sum(balance) from account")
		}
	}
	verified(t, nodes...)
	report("transactions_memory %s", line)
}

// deposit adds 1 to a random account and replaces the client's row, so that the database does not grow.
func deposit(ctx context.Context, pool *sql.DB, client int, random *rand.Rand) error {
	return driver.RunTx(ctx, pool, nil, func(tx *sql.Tx) error {
		var id, balance int64
		account := random.IntN(100)
		if err := tx.QueryRow("select balance from account where id = ?", account).Scan(&balance); err != nil {
			return err
		}
		if _, err := tx.Exec("update account set balance = ? where id = ?", balance+1, account); err != nil {
			return err
		}
		// Each text is new, which would fill a cache of statements without a limit.
		if err := tx.QueryRow(fmt.Sprintf("insert into recent(client, text) values(%d, '%x') returning id", client, random.Uint64())).Scan(&id); err != nil {
			return err
		}
		_, err := tx.Exec("delete from recent where client = ? and id <> ?", client, id)
		return err
	})
}

// gauge returns a metric without labels.
func (p *Process) gauge(name, token string) (value int) {
	p.t.Helper()
	p.eventually("to report "+name, func(ctx context.Context) error {
		_, metrics, err := p.fetch(ctx, "/metrics", token)
		if err == nil {
			_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
			_, err = fmt.Sscan(rest, &value)
		}
		return err
	})
	return value
}

// middle returns the median.
func middle(values []int) int { return slices.Sorted(slices.Values(values))[len(values)/2] }
