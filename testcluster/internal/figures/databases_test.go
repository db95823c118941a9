//go:build figures && linux

package figures

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

var (
	fewDatabases  = flag.Int("databases.few", 100, "the smaller number of named databases in TestFigureDatabases")
	manyDatabases = flag.Int("databases.many", 1000, "the larger number of named databases in TestFigureDatabases")
	idleTime      = flag.Duration("databases.idle", 45*time.Second, "how long TestFigureDatabases lets unused files close, and then measures idle nodes")
)

const (
	mostDescriptors = 4096 // the lowest limit with which a node keeps the usual number of databases open
	mostPrivateMB   = 400
	// mostGrowth limits the cost of a database among many, relative to its cost among few.
	mostGrowth = 1.2
	// idleNoise is the factor by which the processor time of equal idle clusters differs.
	idleNoise = 1.3
	// cpuTick is the resolution of the processor time of a process.
	cpuTick = 10 * time.Millisecond
)

// TestFigureDatabases measures what few and many databases cost three nodes that may open 4,096 files: a start, a snapshot for a new
// learner, verify, and doing nothing. It also proves that each database keeps its rows if all nodes are killed.
func TestFigureDatabases(t *testing.T) {
	var costs []map[string]cost
	for _, count := range []int{*fewDatabases, *manyDatabases} {
		if !t.Run(fmt.Sprint(count), func(t *testing.T) { costs = append(costs, measureDatabases(t, count)) }) {
			return
		}
	}
	few, many := costs[0], costs[1]
	for _, phase := range []string{"start", "start_after_kill", "snapshot", "verify", "idle"} {
		most := mostGrowth * float64(*manyDatabases) / float64(*fewDatabases)
		if phase == "idle" {
			most = idleNoise
		}
		wall, cpu := float64(many[phase].wall)/float64(few[phase].wall), float64(many[phase].cpu)/float64(max(few[phase].cpu, cpuTick))
		fmt.Printf("figure=databases growth=%d..%d phase=%s wall_ratio=%.2f cpu_ratio=%.2f most=%.1f\n", *fewDatabases, *manyDatabases, phase, wall, cpu, most)
		if wall > most || cpu > most {
			t.Errorf("%s takes %.2f times the time and %.2f times the processor time, want at most %.1f", phase, wall, cpu, most)
		}
	}
}

// cost is what a phase has taken.
type cost struct {
	// cpu is the sum over the nodes.
	wall, cpu time.Duration
	// privateMB has the peak of the private memory of each node.
	privateMB []int
}

// databasesFigure is a cluster with many databases.
type databasesFigure struct {
	t     *testing.T
	nodes []*process.Process
	// names lists the named databases.
	names []string
	costs map[string]cost
}

// measureDatabases returns the costs of all phases with a number of named databases.
func measureDatabases(t *testing.T, count int) map[string]cost {
	f := &databasesFigure{t: t, costs: make(map[string]cost)}
	for range 3 {
		f.add().Start()
	}
	process.AwaitVoters(t, 3, f.nodes...)
	f.record("create", count, f.measure(f.nodes, func() { f.names = process.CreateDatabases(t, f.nodes[0].Config(), 1+count)[1:] }))
	f.record("write", count, f.measure(f.nodes, f.write))

	process.KillAll(f.nodes)
	f.record("start_after_kill", count, f.start(f.nodes...))
	f.record("verify", count, medianOf(3, func() cost { return f.measure(f.nodes, f.verify) }))
	f.record("read", count, f.measure(f.nodes, func() { f.read(f.nodes...) }))
	f.record("start", count, medianOf(5, func() cost {
		follower := process.Except(f.nodes, process.LeaderOf(t, f.nodes...))[0]
		follower.Stop()
		return f.start(follower)
	}))

	f.record("snapshot", count, f.snapshot())
	f.record("verify_with_learner", count, f.measure(f.nodes, f.verify))
	f.record("read_at_learner", count, f.measure(f.nodes, func() { f.read(f.nodes[3]) }))

	<-time.After(*idleTime)
	f.record("idle", count, f.measure(f.nodes, func() { <-time.After(*idleTime) }))
	return f.costs
}

// add returns a further node that is not started.
func (f *databasesFigure) add(args ...string) *process.Process {
	p := process.New(f.t, fmt.Sprint("n", len(f.nodes)+1), args...).LimitDescriptors(mostDescriptors)
	if len(f.nodes) > 0 {
		p.Joins(f.nodes[0], f.nodes[0])
	}
	f.nodes = append(f.nodes, p)
	return p
}

// measure returns the cost of do in nodes that keep running.
func (f *databasesFigure) measure(nodes []*process.Process, do func()) (c cost) {
	used := func() (sum time.Duration) {
		for _, p := range nodes {
			sum += process.CPU(f.t, p)
		}
		return sum
	}
	peaks := make([]int, len(nodes))
	ctx, cancel := context.WithCancel(f.t.Context())
	var sampler sync.WaitGroup
	defer sampler.Wait()
	defer cancel()
	sampler.Go(func() {
		for ; ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
			for i, p := range nodes {
				peaks[i] = max(peaks[i], process.Memory(f.t, p, "RssAnon")<<10/1e6)
			}
		}
	})
	before, began := used(), time.Now()
	do()
	return cost{wall: time.Since(began), cpu: used() - before, privateMB: peaks}
}

// record prints and keeps the cost of a phase, and checks its memory.
func (f *databasesFigure) record(phase string, count int, c cost) {
	f.costs[phase] = c
	fmt.Printf("figure=databases count=%d phase=%s seconds=%.3f cpu_seconds=%.2f private_MB=%s\n", count, phase, c.wall.Seconds(), c.cpu.Seconds(),
		strings.ReplaceAll(strings.Trim(fmt.Sprint(c.privateMB), "[]"), " ", ","))
	if peak := slices.Max(c.privateMB); peak >= mostPrivateMB {
		f.t.Errorf("%s: a node has %d MB of private memory, want less than %d", phase, peak, mostPrivateMB)
	}
}

// medianOf returns the median times of several measurements, and the peak memory of all.
func medianOf(rounds int, measure func() cost) (c cost) {
	var walls, cpus []float64
	for range rounds {
		one := measure()
		walls, cpus = append(walls, float64(one.wall)), append(cpus, float64(one.cpu))
		if c.privateMB == nil || slices.Max(one.privateMB) > slices.Max(c.privateMB) {
			c.privateMB = one.privateMB
		}
	}
	c.wall, c.cpu = time.Duration(median(walls)), time.Duration(median(cpus))
	return c
}

// write gives each database a table whose rows contain its name.
func (f *databasesFigure) write() {
	for i, name := range f.names {
		f.nodes[i%len(f.nodes)].In(name).Exec("create table t(id integer primary key, name)",
			fmt.Sprintf("insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 100) select i, '%s' from n", name))
	}
}

// read checks the rows of each database at one of the nodes.
func (f *databasesFigure) read(nodes ...*process.Process) {
	for i, name := range f.names {
		d := nodes[i%len(nodes)].In(name)
		if got := d.Value(fmt.Sprintf("select count(*) from t where name = '%s'", name)); got != int64(100) {
			f.t.Fatalf("%v has %v of 100 rows", d, got)
		}
	}
}

// start launches nodes, and returns the cost until each has answered from the newest database.
func (f *databasesFigure) start(nodes ...*process.Process) cost {
	for _, p := range nodes {
		p.Launch()
	}
	return f.measure(nodes, func() {
		for _, p := range nodes {
			f.awaitRows(p)
		}
	})
}

// awaitRows waits until a node is healthy and has the rows of the newest database.
func (f *databasesFigure) awaitRows(p *process.Process) {
	harness.EventuallyWithin(f.t, 10*harness.Patience, p.Name+" to be healthy", func(ctx context.Context) error {
		return harness.Manage(ctx, p.Config(), "health")
	})
	p.In(f.names[len(f.names)-1]).EventuallyValue(int64(100), "select count(*) from t")
}

// verify proves that all nodes have the same hash.
func (f *databasesFigure) verify() {
	p := f.nodes[0]
	printed, code := process.RunWithin(f.t, 10*harness.Patience, "", "verify", "--addr", p.Address, "--cred", process.AdminOf(p))
	if code != 0 || strings.Count(printed, ",equal") != len(f.nodes) {
		f.t.Fatalf("verify exits with %d: %s", code, printed)
	}
}

// snapshot adds a learner after the logs have lost their beginning, and returns the cost until it answers.
func (f *databasesFigure) snapshot() cost {
	leader := process.LeaderOf(f.t, f.nodes...)
	leader.Exec("create table load(k integer primary key, b)")
	outgrowLog(f.t, leader)
	process.Settle(f.t, f.nodes...)
	<-time.After(2 * time.Second) // the log is compacted
	learner := f.add("--learner")
	learner.Launch()
	c := f.measure(f.nodes, func() { f.awaitRows(learner) })
	if n := installed(learner); n != 1 {
		f.t.Fatalf("the learner has installed %d snapshots, want 1", n)
	}
	return c
}
