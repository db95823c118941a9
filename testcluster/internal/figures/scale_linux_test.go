//go:build figures

package figures

import (
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

const (
	scaleShare   = 0.2 // of a core for each node, so that six nodes and the clients fit on two cores
	scaleReaders = 4   // for each node
	scaleRows    = 20_000
	scaleTime    = 30 * time.Second
	scaleScan    = "select count(*), sum(v like '%77%') from f"
)

// TestFigureScale measures the scans per second of an application with one address and spread=true, on three voters and two
// learners. A single node outside of the cluster answers the same scans in the same seconds, because the speed of a machine
// changes. Each node has the same limited processor time and the same number of readers, which affects the cost of a scan.
//
// The factor is the rate of the cluster divided by that of the fastest of all six nodes, so it cannot exceed five. Uneven
// spreading lowers it, and so does the processor time that membership in a cluster costs.
func TestFigureScale(t *testing.T) {
	single, first := scanned(t, "single"), scanned(t, "n1")
	cluster := []*process.Process{first}
	for i, args := range [][]string{nil, nil, {"--learner"}, {"--learner"}} {
		cluster = append(cluster, process.New(t, fmt.Sprint("n", i+2), args...).Joins(first, first).Start())
	}
	process.AwaitVoters(t, 3, cluster...)
	nodes := append([]*process.Process{single}, cluster...)
	for _, p := range nodes {
		p.Throttle(scaleShare)
	}
	keepScanning(t, single, scaleReaders)
	answered := keepScanning(t, first, scaleReaders*len(cluster))
	<-time.After(5 * time.Second) // the pool spreads

	read := func() []reading { return append(readings(t, single), readings(t, cluster...)...) }
	before := read()
	answeredBefore := answered.Load()
	<-time.After(scaleTime)
	received := float64(answered.Load()-answeredBefore) / scaleTime.Seconds()
	rates, cores := make([]float64, len(nodes)), make([]float64, len(nodes))
	for i, after := range read() {
		seconds := after.at.Sub(before[i].at).Seconds()
		rates[i], cores[i] = float64(after.scans-before[i].scans)/seconds, (after.used-before[i].used).Seconds()/seconds
	}

	var five float64
	for _, rate := range rates[1:] {
		five += rate
	}
	factor := five / slices.Max(rates)
	// A node stays below its share of a core if the machine is busy, or if the reads are not balanced.
	fmt.Printf("figure=scale scans_single_node=%.1f scans_five_nodes=%.1f each=%.1f cores=%.2f factor=%.2f\n", rates[0], five, rates[1:], cores, factor)
	if math.Abs(five-received) > received/20 {
		t.Errorf("the five nodes have counted %.1f scans per second, and their clients %.1f", five, received)
	}
	if factor < 4 {
		t.Errorf("five nodes answer %.2f times the scans of the fastest node, want at least 4", factor)
	}
}

// scanned starts the first node of a cluster, with the table to scan.
func scanned(t *testing.T, name string) *process.Process {
	p := process.New(t, name).Start()
	p.Exec("create table f(k integer primary key, v)", "create table w(v)",
		fmt.Sprintf("with recursive n(k) as (select 1 union all select k+1 from n where k < %d) insert into f select k, hex(k) from n", scaleRows))
	return p
}

// A reading is what a node has done since its start.
type reading struct {
	at    time.Time
	scans int64
	used  time.Duration
}

// readings returns a reading for each node of a cluster.
func readings(t *testing.T, nodes ...*process.Process) (all []reading) {
	statements, err := harness.ControlAt(t.Context(), nodes[0].Config(), "statements")
	harness.Must(t, err)
	for _, p := range nodes {
		const node, count, text = 0, 2, 8 // columns
		i := slices.IndexFunc(statements, func(row []any) bool {
			return row[node] == p.Name && strings.HasPrefix(strings.ToLower(row[text].(string)), "select count")
		})
		if i < 0 {
			t.Fatalf("%s has answered no scan: %v", p.Name, statements)
		}
		all = append(all, reading{time.Now(), statements[i][count].(int64), process.CPU(t, p)})
	}
	return all
}

// keepScanning runs readers and a writer of two rows a second on the cluster of a node until the test ends. It returns the
// counter of their scans.
func keepScanning(t *testing.T, seed *process.Process, readers int) *atomic.Int64 {
	config := seed.Config()
	config.Spread, config.Level = true, driver.LevelSession
	connector, err := driver.NewConnector(config)
	harness.Must(t, err)
	pool := sql.OpenDB(connector)
	pool.SetMaxIdleConns(readers + 1)
	var scans atomic.Int64
	var clients sync.WaitGroup
	t.Cleanup(func() {
		clients.Wait()
		pool.Close()
	})
	for range readers {
		clients.Go(func() {
			for t.Context().Err() == nil {
				var rows, matches int
				if err := pool.QueryRow(scaleScan).Scan(&rows, &matches); err != nil || rows != scaleRows {
					t.Errorf("a scan returns %d rows: %v", rows, err)
					return
				}
				scans.Add(1)
			}
		})
	}
	clients.Go(func() {
		for ; t.Context().Err() == nil; <-time.After(500 * time.Millisecond) {
			if _, err := pool.Exec("insert into w values(1)"); err != nil {
				t.Errorf("writing: %v", err)
				return
			}
		}
	})
	return &scans
}
