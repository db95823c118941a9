//go:build figures

package figures

import (
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

const (
	scaleShare   = 0.2 // of a core for each node, so that five nodes and the clients fit on two cores
	scaleReaders = 20
	scaleRows    = 20_000
	scaleTime    = 15 * time.Second // of each measurement
)

// TestFigureScale measures the scans per second of an application with one address and spread=true: with one node, and after two
// voters and two learners have joined. Each node has the same limited processor time.
func TestFigureScale(t *testing.T) {
	first := process.New(t, "n1").Start()
	first.Exec("create table f(k integer primary key, v)", "create table w(v)",
		fmt.Sprintf("with recursive n(k) as (select 1 union all select k+1 from n where k < %d) insert into f select k, hex(k) from n", scaleRows))
	config := first.Config()
	config.Spread = true
	connector, err := driver.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	pool := sql.OpenDB(connector)
	defer pool.Close()
	pool.SetMaxIdleConns(scaleReaders + 1)

	first.Throttle(scaleShare)
	one, oneCores := scanRate(t, pool, first)
	nodes := []*process.Process{first}
	for i, args := range [][]string{nil, nil, {"--learner"}, {"--learner"}} {
		nodes = append(nodes, process.New(t, fmt.Sprint("n", i+2), args...).Joins(first, first).Start())
	}
	process.AwaitVoters(t, 3, nodes...)
	for _, p := range nodes[1:] {
		p.Throttle(scaleShare)
	}
	five, fiveCores := scanRate(t, pool, nodes...)
	fmt.Printf("figure=scale scans_one_node=%.1f cores=%.2f scans_five_nodes=%.1f cores=%.2f ratio=%.2f\n", one, oneCores, five, fiveCores, five/one)
	if five < 4*one {
		t.Errorf("five nodes answer %.2f times the scans of one, want at least 4", five/one)
	}
}

// scanRate returns the scans per second of readers next to a writer of two rows a second, after the pool has had time to spread.
// cores is what the nodes have used meanwhile. It is below their limits if the machine is busy, or if the reads are not balanced.
func scanRate(t *testing.T, pool *sql.DB, nodes ...*process.Process) (rate, cores float64) {
	used := func() (sum time.Duration) {
		for _, p := range nodes {
			sum += process.CPU(t, p)
		}
		return sum
	}
	var scans atomic.Int64
	var over atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer over.Store(true)
	for range scaleReaders {
		clients.Go(func() {
			for !over.Load() {
				var rows, matches int
				if err := pool.QueryRow("select count(*), sum(v like '%77%') from f").Scan(&rows, &matches); err != nil || rows != scaleRows {
					t.Errorf("a scan returns %d rows: %v", rows, err)
					return
				}
				scans.Add(1)
			}
		})
	}
	clients.Go(func() {
		for ; !over.Load(); <-time.After(500 * time.Millisecond) {
			if _, err := pool.Exec("insert into w values(1)"); err != nil {
				t.Errorf("writing: %v", err)
				return
			}
		}
	})
	<-time.After(5 * time.Second)
	before, usedBefore := scans.Load(), used()
	<-time.After(scaleTime)
	return float64(scans.Load()-before) / scaleTime.Seconds(), float64(used()-usedBefore) / float64(scaleTime)
}
