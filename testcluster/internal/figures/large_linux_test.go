//go:build figures

package figures

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/orders"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

const (
	largeMemory = 256 << 20
	// largePatience limits the wait for a job.
	largePatience = time.Hour
	allJobs       = "restore,check,backup,join,archive,recover"
)

var (
	largeSizes    = flag.String("large.sizes", "0.5,5", "sizes of the database in GB")
	largeJobs     = flag.String("large.jobs", allJobs, "jobs to measure; recover includes archive")
	largeCache    = flag.String("large.cache", "", "directory that keeps the source files and the loaded nodes")
	largeBaseline = flag.Duration("large.baseline", 20*time.Second, "duration of the load without a job")
	largeProfiles = flag.String("large.profiles", "", "directory for CPU profiles of the node during the jobs")

	memoryFlag       = fmt.Sprintf("--memory=%dMiB", largeMemory>>20)
	archivedSnapshot = regexp.MustCompile(`msg="archived a snapshot" (.*)`)
)

// TestLarge measures what the maintenance of a large database costs a node and its clients. `make large` runs it.
func TestLarge(t *testing.T) {
	jobs := strings.Split(*largeJobs, ",")
	for _, job := range jobs {
		if !slices.Contains(strings.Split(allJobs, ","), job) {
			t.Fatalf("%q is no job: choose among %s", job, allJobs)
		}
	}
	var sizes []float64
	for text := range strings.SplitSeq(*largeSizes, ",") {
		size, err := strconv.ParseFloat(text, 64)
		if err != nil || !(size >= 0.02) {
			t.Fatalf("%q is no size: give a number of GB, at least 0.02", text)
		}
		sizes = append(sizes, size)
	}
	slices.Sort(sizes)
	var results []result
	for _, size := range sizes {
		t.Run(fmt.Sprint(size, "GB"), func(t *testing.T) {
			dir := filepath.Join(cmp.Or(*largeCache, t.TempDir()), fmt.Sprint(size, "GB"))
			harness.Must(t, os.MkdirAll(dir, 0o755)) // make cold shares the cache, and PostgreSQL is another user
			f := &largeFigure{t: t, size: size, dir: dir, results: &results}
			f.run(func(job string) bool { return slices.Contains(jobs, job) })
		})
	}
	harness.Must(t, printTargets(results))
}

// A largeFigure runs the jobs for one size on a single node.
type largeFigure struct {
	t       *testing.T
	size    float64 // in GB
	dir     string  // of the source file and the node
	results *[]result

	node  *process.Process
	token string // for profiles
	rows  int64  // of the table before the load
	pool  *sql.DB
	load  *orders.Load
}

func (f *largeFigure) run(chosen func(job string) bool) {
	if chosen("restore") || !exists(f.t, f.marker()) {
		f.restore()
	} else {
		f.start()
		f.rows = f.node.Value(orders.Count).(int64)
	}
	if !slices.ContainsFunc(strings.Split(allJobs, ",")[1:], chosen) {
		f.stop()
		return
	}
	f.startLoad()
	<-time.After(*largeBaseline / 4)
	f.drain("the warm-up")
	f.underLoad("baseline", false, func() { <-time.After(*largeBaseline) })
	if chosen("check") {
		f.underLoad("check", true, func() { f.command(f.t.TempDir(), f.at("verify")...) })
	}
	if chosen("backup") {
		dir := f.t.TempDir()
		f.underLoad("backup", true, func() { f.command(dir, f.at("backup", filepath.Join(dir, "backup.sqlite"))...) })
		harness.Must(f.t, os.RemoveAll(dir))
		f.drain("the removal of the backup")
	}
	if chosen("join") {
		f.join()
	}
	f.stopLoad()
	f.stop()
	if chosen("archive") || chosen("recover") {
		store := f.archive()
		if chosen("recover") {
			f.recover(store)
		}
	}
}

// marker is the name of a file that exists while a later run can use the node.
func (f *largeFigure) marker() string { return filepath.Join(f.dir, "loaded") }

func exists(t *testing.T, path string) bool {
	_, err := os.Stat(path)
	harness.Must(t, unlessGone(err))
	return !errors.Is(err, fs.ErrNotExist)
}

// source returns the file with the table, which it creates if no earlier run has.
func (f *largeFigure) source() string {
	path := filepath.Join(f.dir, "source.sqlite")
	if exists(f.t, path) {
		return path
	}
	began, partial := time.Now(), path+".partial"
	harness.Must(f.t, os.RemoveAll(partial))
	conn, err := sqlite.Open(partial, sqlite.Options{Create: true, CacheBytes: 256 << 20})
	harness.Must(f.t, err)
	harness.Must(f.t, conn.Exec("pragma journal_mode=off; pragma synchronous=off"))
	for _, statement := range orders.SQLite.Statements(orders.Rows(f.size)) {
		harness.Must(f.t, conn.Exec(statement))
	}
	harness.Must(f.t, conn.Close())
	file, err := os.Open(partial)
	harness.Must(f.t, err)
	harness.Must(f.t, errors.Join(file.Sync(), file.Close(), os.Rename(partial, path)))
	fmt.Printf("figure=large size=%v job=source seconds=%.1f\n", f.size, time.Since(began).Seconds())
	return path
}

func (f *largeFigure) start(args ...string) {
	args = append(args, memoryFlag, "--http", "127.0.0.1:0")
	if f.size < 0.2 { // otherwise the log would serve a new node
		args = append(args, "--log-keep-bytes", "1MiB")
	}
	f.node = process.New(f.t, "n1", args...)
	f.node.Data = filepath.Join(f.dir, "n1")
	f.node.Start()
	if *largeProfiles != "" && f.token == "" {
		f.token = f.node.NewUser(fmt.Sprint("profiler", time.Now().Unix()), "admin")
	}
}

func (f *largeFigure) stop() {
	if code := f.node.Stop(); code != 0 {
		f.t.Fatalf("the node exits with %d", code)
	}
}

// at completes a command with the flags that connect it to the node.
func (f *largeFigure) at(args ...string) []string {
	return append(args, "--addr", f.node.Address, "--cred", process.AdminOf(f.node))
}

func openPool(t *testing.T, p *process.Process) *sql.DB {
	config := p.Config()
	config.Level = driver.LevelSession // so that the latencies of reads do not include those of writes
	connector, err := driver.NewConnector(config)
	harness.Must(t, err)
	pool := sql.OpenDB(connector)
	t.Cleanup(func() { pool.Close() })
	return pool
}

func (f *largeFigure) startLoad() {
	f.pool = openPool(f.t, f.node)
	load, err := orders.Start(f.pool, orders.Rows(f.size))
	harness.Must(f.t, err)
	f.load = load
	pool := f.pool
	f.t.Cleanup(func() {
		pool.Close() // after a failure, the waiting requests need not be sent
		load.Stop()
	})
}

func (f *largeFigure) drain(during string) orders.Sample {
	s := f.load.Drain()
	if s.Failed > 0 {
		f.t.Errorf("%d requests have failed during %s, the first with: %v", s.Failed, during, s.Err)
	}
	return s
}

func (f *largeFigure) stopLoad() {
	f.rows += f.load.Stop()
	f.drain("the end of the load")
	harness.Must(f.t, f.pool.Close())
	expectOrders(f.t, f.node, f.rows)
}

func expectOrders(t *testing.T, p *process.Process, want int64) {
	t.Helper()
	if got := p.Value(orders.Count); got != want {
		t.Errorf("%s has %v rows, want %d", p.Name, got, want)
	}
}

// restore loads the source file into a new node.
func (f *largeFigure) restore() {
	source := f.source()
	harness.Must(f.t, errors.Join(os.RemoveAll(f.marker()), os.RemoveAll(filepath.Join(f.dir, "n1"))))
	f.start()
	f.withoutLoad("restore", f.node, f.node.Data, f.at("restore", "--yes", source)...)
	f.rows = orders.Rows(f.size)
	expectOrders(f.t, f.node, f.rows)
	harness.Must(f.t, os.WriteFile(f.marker(), nil, 0o600))
}

// join measures a new node until it is ready, and then the consistency check that follows each snapshot.
func (f *largeFigure) join() {
	harness.Must(f.t, os.Remove(f.marker())) // a member that has disappeared would disturb later runs
	name := fmt.Sprint("learner", time.Now().Unix())
	learner := process.New(f.t, name, memoryFlag, "--learner").Joins(f.node, f.node)
	f.underLoad("join", false, func() {
		learner.Launch()
		awaitLog(f.t, learner, `msg="snapshot installed"`, `msg="the database was restored"`)
		awaitReady(f.t, learner)
	})
	if installed(learner) == 0 {
		f.t.Error("the log has served the new node, so no snapshot was measured")
	}
	f.underLoad("join-check", true, func() { awaitLog(f.t, learner, `result="all nodes were equal"`) })
	f.command(f.t.TempDir(), f.at("remove", name)...)
	learner.Kill()
	harness.Must(f.t, errors.Join(os.RemoveAll(learner.Data), os.WriteFile(f.marker(), nil, 0o600)))
}

// archive measures the first snapshot for an empty archive, which a node takes by itself soon after its start. It
// returns the address of the archive, which then has all writes.
func (f *largeFigure) archive() (store string) {
	store = "file://" + f.t.TempDir()
	f.start("--archive", store)
	f.startLoad()
	f.underLoad("archive", true, func() { awaitLog(f.t, f.node, `msg="archived a snapshot"`) })
	// The node's own duration lacks the seconds before the snapshot began.
	fmt.Printf("figure=large size=%v job=archive %s\n",
		f.size, archivedSnapshot.FindStringSubmatch(f.node.Logs.String())[1])
	f.stopLoad()
	harness.EventuallyWithin(f.t, largePatience, "the archive to have all writes", func(context.Context) error {
		last := fmt.Sprintf(" to %d ", appliedBy(f.t, f.node))
		if out, code := process.Run(f.t, "", "archive", "list", store); code != 0 || !strings.Contains(out, last) {
			return errors.New(out)
		}
		return nil
	})
	f.stop()
	return store
}

// recover creates a new cluster from the archive.
func (f *largeFigure) recover(store string) {
	fresh := process.New(f.t, "fresh", memoryFlag)
	f.withoutLoad("recover", nil, filepath.Dir(fresh.Data), "archive", "restore", store, "--data", fresh.Data)
	fresh.Launch()
	awaitReady(f.t, fresh)
	expectOrders(f.t, fresh, f.rows)
}

// awaitLog waits until a node has logged one of some texts.
func awaitLog(t *testing.T, p *process.Process, texts ...string) {
	harness.EventuallyWithin(t, largePatience, "the log of "+p.Name, func(context.Context) error {
		log := p.Logs.String()
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(log, text) }) {
			return nil
		}
		expectRunning(t, p)
		return fmt.Errorf("it has none of %q", texts)
	})
}

func awaitReady(t *testing.T, p *process.Process) {
	harness.EventuallyWithin(t, largePatience, p.Name+" to be ready", func(ctx context.Context) error {
		expectRunning(t, p)
		return harness.Manage(ctx, p.Config(), "health")
	})
}

func expectRunning(t *testing.T, p *process.Process) {
	if !exists(t, fmt.Sprint("/proc/", p.PID())) {
		t.Fatalf("%s has exited", p.Name)
	}
}

// appliedBy returns the index of the last entry that a node has applied.
func appliedBy(t *testing.T, p *process.Process) (index int64) {
	harness.Eventually(t, "the status of "+p.Name, func(ctx context.Context) error {
		rows, err := harness.ControlAt(ctx, p.Config(), "status")
		i := slices.IndexFunc(rows, func(row []any) bool { return row[0] == "applied" })
		if err != nil || i < 0 {
			return errors.Join(err, fmt.Errorf("the status is %v", rows))
		}
		index, err = strconv.ParseInt(rows[i][1].(string), 10, 64)
		return err
	})
	return index
}
