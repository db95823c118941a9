package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// limitFiles limits the size of files that the running process may write (setrlimit(2), RLIMIT_FSIZE).
func (p *Process) limitFiles(bytes uint64) {
	p.t.Helper()
	limit := syscall.Rlimit{Cur: bytes, Max: math.MaxInt64}
	if bytes == math.MaxInt64 {
		limit.Cur = math.MaxUint64
	}
	limit.Max = math.MaxUint64
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PRLIMIT64, uintptr(p.run.PID()), 1, uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	if errno != 0 {
		p.t.Fatal(errno)
	}
}

// ready returns the result of a readiness probe.
func (p *Process) ready() (said string, ready bool) {
	p.t.Helper()
	out, code := Run(p.t, "", "health", "--ready", "--addr", p.Address, "--cred", AdminOf(p))
	return out, code == 0
}

// starve executes writes on another node until the disk space of one node is exhausted, and then frees space with
// giveBack. It checks the readiness and the content of the node.
func starve(ctx context.Context, t *testing.T, nodes []*Process, starved *Process, giveBack func()) {
	t.Helper()
	through := Except(nodes, starved)[0]
	write := func(sql string) {
		t.Helper()
		if err := send(ctx, through, driver.Request{SQL: sql}); err != nil {
			t.Fatalf("a write while one node has no disk space: %v", err)
		}
	}
	for range 40 { // more than the space for SQLite's WAL and the database
		write("insert into t(b) values(randomblob(1000000))")
	}
	full := time.Now()
	var said string
	starved.eventually("to leave readiness", func(context.Context) error {
		text, ready := starved.ready()
		if said = text; ready {
			return errors.New("the node is ready")
		}
		return nil
	})
	if took := time.Since(full); soaking && took > time.Second {
		t.Errorf("the node was not ready only after %v", took)
	}
	if !strings.Contains(said, "not ready") || !strings.Contains(said, "full") {
		t.Errorf("the probe prints %q", said)
	}
	// The first pause need not be the last: a checkpoint makes room for a few more entries, but not for all.
	tooMuch := through.applied(ctx)
	for range 10 {
		write("insert into t(b) values('meanwhile')")
	}
	if now := starved.applied(ctx); now >= tooMuch {
		t.Errorf("the applied index is %d, although there is no disk space for entry %d", now, tooMuch)
	}
	giveBack()
	starved.Await()
	equalContent(ctx, t, nodes)
}

// TestFollowerWithoutSpace proves that a follower whose files cannot grow (EFBIG, which counts as a full disk) stops
// before the write that does not fit, is not ready, and catches up after it has space again. Writes on other nodes are
// not affected.
func TestFollowerWithoutSpace(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	ctx := harness.Timeout(t, 4*harness.Patience)
	nodes[0].Exec("create table t(id integer primary key, b)")
	starved := Except(nodes, LeaderOf(t, nodes...))[0]
	starved.limitFiles(wal.DefaultSegmentSize) // the size of log segments, which SQLite's files will exceed
	starve(ctx, t, nodes, starved, func() { starved.limitFiles(math.MaxInt64) })
}

// onSmallDisk makes the process run with its data directory on a temporary file system of a limited size, which exists
// until the end of the test. The test cannot run on a machine that does not support that.
func (p *Process) onSmallDisk(mebibytes int) {
	p.t.Helper()
	holder := exec.Command("unshare", "-Urm", "sh", "-c",
		fmt.Sprintf(`mkdir -p "%[1]s" && mount -t tmpfs -o size=%[2]dm tmpfs "%[1]s" && echo mounted && exec cat`, p.Data, mebibytes))
	stdin, inErr := holder.StdinPipe()
	stdout, outErr := holder.StdoutPipe()
	if err := errors.Join(inErr, outErr, holder.Start()); err != nil {
		machine.Lacks(p.t, "the program unshare: %v", err)
	}
	p.t.Cleanup(func() {
		stdin.Close()
		holder.Wait()
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	p.disk = strconv.Itoa(holder.Process.Pid)
	p.wrapper = []string{"nsenter", "--preserve-credentials", "-U", "-m", "-t", p.disk}
	if err != nil || line != "mounted\n" {
		machine.Lacks(p.t, "the permission to mount in a user namespace")
	}
}

// inside returns the path of a file on the small disk of the process.
func (p *Process) inside(path string) string { return filepath.Join("/proc", p.disk, "root", path) }

// fillDisk is another program that fills the small disk of the process with a file. The result removes the file.
func (p *Process) fillDisk() (free func()) {
	p.t.Helper()
	name := p.inside(filepath.Join(p.Data, "filler"))
	file, err := os.Create(name)
	for err == nil {
		_, err = file.Write(make([]byte, 64<<10))
	}
	file.Close()
	if !errors.Is(err, syscall.ENOSPC) {
		p.t.Fatal(err)
	}
	return func() {
		p.t.Helper()
		if err := os.Remove(name); err != nil {
			p.t.Fatal(err)
		}
	}
}

// fillDiskExcept is like fillDisk, but leaves so many bytes free. The process never sees less.
func (p *Process) fillDiskExcept(bytes int) (free func()) {
	p.t.Helper()
	var disk syscall.Statfs_t
	harness.Must(p.t, syscall.Statfs(p.inside(p.Data), &disk))
	name := p.inside(filepath.Join(p.Data, "filler"))
	harness.Must(p.t, os.WriteFile(name, make([]byte, int(disk.Bavail)*int(disk.Bsize)-bytes), 0o600))
	return func() { harness.Must(p.t, os.Remove(name)) }
}

// TestFollowerOnFullDisk proves that a follower with a full disk is not ready, loses nothing, and continues
// automatically when the disk has space. Writes on other nodes are not affected.
func TestFollowerOnFullDisk(t *testing.T) {
	long(t)
	t.Parallel()
	n1 := New(t, "n1").Start()
	n2 := New(t, "n2").Joins(n1, n1).Start()
	small := New(t, "n3").Joins(n1, n1)
	small.onSmallDisk(128)
	small.Start()
	nodes := []*Process{n1, n2, small}
	AwaitVoters(t, 3, nodes...)
	ctx := harness.Timeout(t, 4*harness.Patience)
	n1.Exec("create table t(id integer primary key, b)")
	equalContent(ctx, t, nodes)

	starve(ctx, t, nodes, small, small.fillDisk())
}
