//go:build figures

package figures

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/orders"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// A result is the measurement of a job. Its sizes are in bytes, and all but database and changed are peaks.
type result struct {
	size     float64
	job      string
	database int64
	took     time.Duration
	// cpu is the processor time in the observed time, and ownCPU its part beyond the rate of the baseline.
	observed, cpu, ownCPU time.Duration
	memory, disk          int64

	// The rest is measured only under load.
	baseline     *result // nil for the baseline and for jobs without load
	requests     orders.Sample
	wal, walFile int64
	changed      int64 // the pages that were written before the job ended
}

func megabytes(bytes int64) float64 { return float64(bytes) / 1e6 }
func mebibytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

func (f *largeFigure) record(r result, details string) {
	*f.results = append(*f.results, r)
	fmt.Printf("figure=large size=%v job=%s database_mb=%.0f seconds=%.1f seconds_per_gb=%.1f cpu=%.1f "+
		"memory_mib=%.0f %s\n", r.size, r.job, megabytes(r.database), r.took.Seconds(),
		r.took.Seconds()*1e9/float64(r.database), r.cpu.Seconds(), mebibytes(r.memory), details)
}

// databaseFile returns the path and the size of the default database of the node.
func (f *largeFigure) databaseFile() (string, int64) {
	dir := filepath.Join(f.node.Data, "db")
	current, err := os.ReadFile(filepath.Join(dir, "current"))
	harness.Must(f.t, err)
	path := filepath.Join(dir, strings.TrimSpace(string(current)), "main.sqlite")
	info, err := os.Stat(path)
	harness.Must(f.t, err)
	return path, info.Size()
}

// underLoad measures the node and its clients during a job. With untilReset it observes them until SQLite's write-ahead
// log is next reset, because the checkpoint that a job has delayed belongs to its cost.
func (f *largeFigure) underLoad(job string, untilReset bool, do func()) {
	r := result{size: f.size, job: job}
	var path string
	path, r.database = f.databaseFile()
	tail := walTail{path: path + "-wal", pages: make(map[uint32]bool)}
	harness.Must(f.t, tail.follow())
	clear(tail.pages)
	var resets, changed atomic.Int64
	resets.Store(int64(tail.resets))
	pid, data := f.node.PID(), f.node.Data
	stopSamples := sampleEvery(f.t, func() error {
		walErr := tail.follow()
		resets.Store(int64(tail.resets))
		changed.Store(int64(len(tail.pages)) * tail.pageSize)
		files := newCensus().directory(filepath.Join(data, "db"))
		files.bytes = 0 // links to these files need no space
		files.directory(filepath.Join(data, "snapshots")).unnamed(pid)
		memory, err := anonymous(pid)
		r.wal, r.walFile = max(r.wal, tail.used), max(r.walFile, tail.size)
		r.memory, r.disk = max(r.memory, memory), max(r.disk, files.bytes)
		return errors.Join(walErr, files.err, err)
	})
	stopProfile := f.profile(job)
	began, used := time.Now(), process.CPU(f.t, f.node)
	do()
	r.took, r.changed = time.Since(began), changed.Load()
	if seen := resets.Load(); untilReset {
		harness.EventuallyWithin(f.t, largePatience, "a reset of the write-ahead log", func(context.Context) error {
			if expectRunning(f.t, f.node); resets.Load() == seen && !f.t.Failed() {
				return errors.New("it still grows")
			}
			return nil
		})
	}
	r.requests = f.drain(job)
	r.observed, r.cpu = time.Since(began), process.CPU(f.t, f.node)-used
	stopSamples()
	stopProfile()
	for _, b := range *f.results {
		if b.size == f.size && b.job == "baseline" {
			r.baseline = &b
			r.ownCPU = r.cpu - time.Duration(float64(b.cpu)*r.observed.Seconds()/b.observed.Seconds())
		}
	}
	f.record(r, fmt.Sprintf("observed=%.1f cpu_beyond_baseline=%.1f wal_mb=%.0f wal_file_mb=%.0f read_max_ms=%.0f "+
		"write_p50_ms=%.1f write_max_ms=%.0f writes=%d failed=%d snapshots_mb=%.0f changed_mb=%.0f",
		r.observed.Seconds(), r.ownCPU.Seconds(), megabytes(r.wal), megabytes(r.walFile),
		r.requests.Reads.Milliseconds(1), r.requests.Writes.Milliseconds(0.5), r.requests.Writes.Milliseconds(1),
		len(r.requests.Writes), r.requests.Failed, megabytes(r.disk), megabytes(r.changed)))
}

// withoutLoad measures a command that fills a directory, together with the node that it uses, if any. The disk includes
// the temporary files of both. The memory is that of the node, or else that of the command.
func (f *largeFigure) withoutLoad(job string, node *process.Process, dir string, args ...string) {
	r, temporary := result{size: f.size, job: job}, f.t.TempDir()
	stopProfile := func() {}
	if node != nil {
		stopProfile, r.cpu = f.profile(job), -process.CPU(f.t, node)
	}
	began := time.Now()
	command, wait := f.launch(temporary, args...)
	owner := command.Process.Pid
	if node != nil {
		owner = node.PID()
	}
	stopSamples := sampleEvery(f.t, func() error {
		files := newCensus().directory(dir).directory(temporary).unnamed(command.Process.Pid).unnamed(owner)
		memory, err := anonymous(owner)
		r.memory, r.disk = max(r.memory, memory), max(r.disk, files.bytes)
		return errors.Join(files.err, err)
	})
	wait()
	r.took = time.Since(began)
	stopSamples()
	ofCommand := command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	if r.cpu += ofCommand; node != nil {
		r.cpu += process.CPU(f.t, node)
	}
	stopProfile()
	r.ownCPU = r.cpu
	_, r.database = f.databaseFile()
	f.record(r, fmt.Sprintf("cpu_of_command=%.1f disk_mb=%.0f disk_times=%.2f",
		ofCommand.Seconds(), megabytes(r.disk), float64(r.disk)/float64(r.database)))
}

// launch starts a command of rsqld with a directory for temporary files. wait ends the test if the command fails.
func (f *largeFigure) launch(temporary string, args ...string) (command *exec.Cmd, wait func()) {
	var output strings.Builder
	command = exec.CommandContext(harness.Timeout(f.t, largePatience), process.Binary, args...)
	command.Env = append(os.Environ(), "TMPDIR="+temporary)
	command.Stdout, command.Stderr = &output, &output
	harness.Must(f.t, command.Start())
	return command, func() {
		if err := command.Wait(); err != nil {
			f.t.Fatalf("%v: %v\n%s", args, err, &output)
		}
	}
}

func (f *largeFigure) command(temporary string, args ...string) {
	_, wait := f.launch(temporary, args...)
	wait()
}

// profile stores CPU profiles of the node until stop is called, if the flag asks for them. A request must name its
// duration, so a job has many short profiles, which pprof adds up.
func (f *largeFigure) profile(job string) (stop func()) {
	if *largeProfiles == "" {
		return func() {}
	}
	url, err := f.node.URL()
	harness.Must(f.t, errors.Join(err, os.MkdirAll(*largeProfiles, 0o755)))
	var stopped atomic.Bool
	var profiler sync.WaitGroup
	profiler.Go(func() {
		for i := 0; !stopped.Load(); i++ {
			path := filepath.Join(*largeProfiles, fmt.Sprintf("%vGB-%s.%03d.pprof", f.size, job, i))
			if err := download(path, url+"/debug/pprof/profile?seconds=2", f.token); err != nil {
				f.t.Errorf("taking a profile: %v", err)
				return
			}
		}
	})
	stop = func() {
		stopped.Store(true)
		profiler.Wait()
	}
	f.t.Cleanup(stop)
	return stop
}

func download(path, url, token string) error {
	request, err := http.NewRequest("GET", url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s: %s", response.Status, body))
	}
	return os.WriteFile(path, body, 0o644)
}
