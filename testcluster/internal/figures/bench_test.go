//go:build figures

package figures

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// benchRounds is the number of measurements per figure. The median is used, because the machine may be shared.
const benchRounds = 5

// bencher runs `rsqld bench` against a cluster of three processes.
type bencher struct {
	*testing.T
	nodes []*process.Process
	tcp   bool            // use TCP instead of the Unix sockets of the nodes
	proxy *delayProxy     // through which the clients connect; nil: none
	line  strings.Builder // the summary line
}

// benchRun is the result of `rsqld bench`.
type benchRun struct {
	Ops    float64 `json:"ops"`
	Errors int     `json:"errors"`
	Rate   float64 `json:"rows_per_second"`
	P50    float64 `json:"p50_ms"`
	P999   float64 `json:"p999_ms"`
	// cpu is the processor time of a request in all processes in microseconds. It is 0 except on Linux.
	cpu float64
}

// nodesCPU returns the processor time that all nodes have used.
func (b *bencher) nodesCPU() (sum time.Duration) {
	for _, p := range b.nodes {
		sum += process.CPU(b.T, p)
	}
	return sum
}

// bench runs a workload once.
func (b *bencher) bench(node *process.Process, args string) (r benchRun) {
	b.Helper()
	data := node.Data
	if b.tcp {
		data = b.TempDir()
	}
	address := node.Address + "/?data=" + data
	if b.proxy != nil {
		address = b.proxy.address + "/?discover=false&data=" + data
	}
	command := exec.Command(process.Binary, "bench", address, "--cred", process.AdminOf(b.nodes[0]), "--json", "--duration", "4s")
	command.Args, command.Stderr = append(command.Args, strings.Fields(args)...), os.Stderr
	var before time.Duration
	if runtime.GOOS == "linux" {
		before = b.nodesCPU()
	}
	out, err := command.Output()
	if err := errors.Join(err, json.Unmarshal(out, &r)); err != nil || r.Errors > 0 {
		b.Fatalf("bench %s: %v: %s", args, err, out)
	}
	if runtime.GOOS == "linux" {
		const withWarmUp = 1.1 // Ops omits the requests of the warm-up
		used := b.nodesCPU() - before + command.ProcessState.UserTime() + command.ProcessState.SystemTime()
		r.cpu = float64(used.Microseconds()) / (withWarmUp * r.Ops)
	}
	return r
}

// measure runs a workload benchRounds times and prints the medians. If reference is not nil, it runs in turns with the
// workload and returns a rate for comparison, or 0.
func (b *bencher) measure(name string, node *process.Process, args string, reference func() float64) {
	b.Helper()
	var rates, medians, tails, costs, ratios []float64
	for range benchRounds {
		r := b.bench(node, args)
		rates, medians, tails, costs = append(rates, r.Rate), append(medians, r.P50), append(tails, r.P999), append(costs, r.cpu)
		if reference != nil {
			if other := reference(); other > 0 {
				ratios = append(ratios, r.Rate/other)
			}
		}
	}
	fmt.Printf("figure=bench name=%s per_second=%.0f p50_ms=%.3f p999_ms=%.1f cpu_us=%.0f\n", name, median(rates), median(medians), median(tails), median(costs))
	fmt.Fprintf(&b.line, " %s=%.0f", name, median(rates))
	if len(ratios) > 0 {
		fmt.Fprintf(&b.line, " %s_ratio=%.2f", name, median(ratios))
	}
}

// floor returns the writes per second of the program in RSQLD_FLOOR, or 0 if it is not set.
func (b *bencher) floor(clients string) (rate float64) {
	b.Helper()
	program := os.Getenv("RSQLD_FLOOR")
	if program == "" {
		return 0
	}
	command := exec.Command(program, "-c", clients, "-d", "4s")
	command.Dir = b.TempDir()
	out, err := command.CombinedOutput()
	if err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	var n int
	if _, err := fmt.Sscanf(string(out), "clients=%d writes/s=%f", &n, &rate); err != nil {
		b.Fatalf("%q: %v", out, err)
	}
	fmt.Printf("figure=floor %s", out)
	return rate
}

func median(rates []float64) float64 {
	slices.Sort(rates)
	return rates[len(rates)/2]
}

// TestFigureBench runs all workloads of `rsqld bench` against three processes, and measures reads in the node's own
// process. If RSQLD_FLOOR is set, it also runs that program for comparison with the writes. Linearizable reads on the
// leader are compared with local ones. The summary line contains the median of each figure.
func TestFigureBench(t *testing.T) {
	nodes := process.Trio(t)
	leader := process.LeaderOf(t, nodes...)
	follower := process.Except(nodes, leader)[0]
	b := &bencher{T: t, nodes: nodes}
	for _, clients := range []string{"1", "16", "64", "256"} {
		b.measure("writes_"+clients, leader, "--workload write --clients "+clients, func() float64 { return b.floor(clients) })
	}
	const oneReader, readers = "--workload read --clients 1 --level ", "--workload read --clients 16 --level "
	b.measure("bulk_100_rows", leader, "--workload bulk --batch 100 --clients 16", nil)
	b.measure("bulk_1000_rows", leader, "--workload bulk --batch 1000 --clients 4", nil)
	b.measure("reads_local_1", leader, oneReader+"local", nil)
	b.measure("reads_local", leader, readers+"local", nil)
	b.measure("reads_session", leader, readers+"session", nil)
	b.measure("reads_linearizable_leader", leader, readers+"linearizable", func() float64 { return b.bench(leader, readers+"local").Rate })
	b.measure("reads_linearizable_follower", follower, readers+"linearizable", nil)
	b.measure("reads_strong", leader, readers+"strong", nil)
	b.measure("transactions", leader, "--workload tx --clients 1", nil)
	b.tcp = true
	b.measure("reads_tcp_1", leader, oneReader+"local", nil)
	b.measure("reads_tcp_16", leader, readers+"local", nil)
	for _, p := range nodes {
		p.Stop() // the next measurement needs an idle machine
	}
	var rates []float64
	for range benchRounds {
		rates = append(rates, embeddedReads(t))
	}
	fmt.Printf("figure=bench cores=%d rounds=%d%s embedded_reads_local=%.0f\n", runtime.NumCPU(), benchRounds, &b.line, median(rates))
}

// embeddedReads returns the reads per second by primary key through database/sql on a node in the same process, on all
// cores.
func embeddedReads(t *testing.T) float64 {
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	node, err := db.Open(ctx, db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close(ctx)
	pool := sql.OpenDB(node.Connector())
	defer pool.Close()
	pool.SetMaxIdleConns(runtime.NumCPU())
	if _, err := pool.ExecContext(ctx, `create table t(id integer primary key, a, b);
		insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 100000) select i, i, 'some text of a row' from n`); err != nil {
		t.Fatal(err)
	}
	read, err := pool.PrepareContext(ctx, "select a, b from t where id = ?")
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	var reads atomic.Int64
	var readers sync.WaitGroup
	began := time.Now()
	for range runtime.NumCPU() {
		readers.Go(func() {
			local := driver.WithLevel(ctx, driver.LevelLocal)
			for i := int64(0); time.Since(began) < 4*time.Second; i++ {
				var a int64
				var b string
				if err := read.QueryRowContext(local, i%100_000+1).Scan(&a, &b); err != nil {
					t.Error(err)
					return
				}
				reads.Add(1)
			}
		})
	}
	readers.Wait()
	rate := float64(reads.Load()) / time.Since(began).Seconds()
	fmt.Printf("figure=embedded reads_per_second=%.0f\n", rate)
	return rate
}
