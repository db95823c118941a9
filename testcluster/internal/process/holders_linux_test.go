package process

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// insertMiB returns a statement that adds about so many MiB to the table t.
func insertMiB(n int) string {
	return fmt.Sprintf(`with recursive n(i) as (select 1 union all select i + 1 from n where i < %d)
		insert into t select zeroblob(21000) from n`, 50*n)
}

func (p *Process) manage(verb string, args ...string) {
	p.t.Helper()
	harness.Must(p.t, harness.Manage(p.t.Context(), p.Config(), verb, args...))
}

// restart also empties SQLite's write-ahead logs.
func (p *Process) restart() {
	p.t.Helper()
	p.Stop()
	p.Start()
}

// nodeWithRows starts a node on a small disk, with 30 MiB in the table t and a second database. It is the only
// voter, so it needs no long election timeout. After a restart, it counts an absent member as present for that long.
func nodeWithRows(t *testing.T) *Process {
	p := New(t, "n1", "--disk-reserve", "8MiB", defaultElections)
	p.onSmallDisk(400)
	p.foundOnSmallDisk()
	p.manage("database", "create", "other")
	p.In("other").Exec("create table t(b)")
	p.Exec("create table t(b); create table small(a)", insertMiB(30))
	return p
}

// holdReplaced leaves what a confirmed healing does.
func holdReplaced(t *testing.T, p *Process) {
	p.Stop()
	const healed = `{"incidents": [{"kind": "damaged", "repaired": 1, "kept": "replaced/default.sqlite"}],
		"origins": {"0": {"received": 1, "confirmed": 2}}}`
	dir := p.inside(p.Data)
	harness.Must(t, errors.Join(os.Mkdir(dir+"/replaced", 0o700),
		os.WriteFile(dir+"/replaced/default.sqlite", make([]byte, 24<<20), 0o600),
		os.WriteFile(dir+"/healed.json", []byte(healed), 0o600)))
	p.Start()
}

// holdLog writes large entries while a member is away.
func holdLog(t *testing.T, p *Process) {
	New(t, "absent", "--learner").Joins(p, p).Start().Stop()
	p.restart()
	noise := make([]byte, 500<<10)
	for range 110 {
		rand.Read(noise)
		harness.Must(t, harness.Execute(t.Context(), p.Config(), "insert into small values(length(?))", noise))
	}
}

// holdView lets a learner refuse a snapshot, which then keeps the pages that change.
func holdView(t *testing.T, p *Process) {
	for range 1050 { // so that a new node gets a snapshot
		p.Exec("insert into small values(1)")
	}
	p.restart()
	learner := New(t, "small", "--learner").Joins(p, p)
	learner.onSmallDisk(20)
	learner.Launch()
	learner.eventually("to refuse the snapshot", func(context.Context) error {
		if !strings.Contains(p.Logs.String(), "of a snapshot; delete rows") {
			return errors.New("the leader has not logged that")
		}
		return nil
	})
	p.Exec("update t set b = randomblob(21000)")
	p.awaitFile("snapshots/outgoing-pages-*", func(size int64) bool { return size >= 30<<20 })
	// A short disk empties SQLite's write-ahead log, whose space would be enough for the later write.
	defer p.fillDiskExcept(15 << 20)()
	p.awaitFile("db/1/main.sqlite-wal", func(size int64) bool { return size < 1<<20 })
}

// awaitFile waits until the one file with a pattern on the small disk has a suitable size.
func (p *Process) awaitFile(pattern string, isSuitable func(size int64) bool) {
	p.t.Helper()
	p.eventually("to change "+pattern, func(context.Context) error {
		names, err := filepath.Glob(p.inside(filepath.Join(p.Data, pattern)))
		if len(names) != 1 {
			return fmt.Errorf("found %v, %v", names, err)
		}
		info, err := os.Stat(names[0])
		if err == nil && !isSuitable(info.Size()) {
			return fmt.Errorf("it has %d bytes", info.Size())
		}
		return err
	})
}

// holdFeed records the changes of a database, which is not open afterwards unless it is default.
func holdFeed(database string) func(*testing.T, *Process) {
	return func(_ *testing.T, p *Process) {
		p.manage("set", "changes.keep=24h")
		p.In(database).Exec(insertMiB(12), "delete from t where rowid > (select max(rowid) - 600 from t)", "vacuum")
		p.restart()
	}
}

// TestHoldersOfSpace fills a disk by each holder in turn. A deletion works, and so does a write afterwards. That one is
// larger than what the deletion frees, unless the holder has kept the deleted data.
func TestHoldersOfSpace(t *testing.T) {
	long(t)
	t.Parallel()
	execute := func(sql string) func(*Process) { return func(p *Process) { p.Exec(sql) } }
	deleteRow, dropTable := execute("delete from t where rowid = 1"), execute("drop table small")
	dropDatabase := func(p *Process) { p.manage("database", "drop", "other") }
	for _, c := range []struct {
		holder string
		hold   func(*testing.T, *Process)
		// named is a part of the error of a write that can never fit.
		named string
		// leftKiB is what another program leaves of the disk, whose reserve is 8 MiB.
		leftKiB int
		remove  func(*Process)
	}{
		{"replaced files", holdReplaced, "24 MiB of replaced/", 7 << 10, dropTable},
		{"the log for an absent member", holdLog, "MiB of the log", 7 << 10, deleteRow},
		{"a frozen view", holdView, "MiB of backups and snapshots", 7 << 10, dropDatabase},
		{"the feed", holdFeed("default"), "24 MiB of the change feed", 512, dropDatabase},
		{"the feed of a closed database", holdFeed("other"), "24 MiB of the change feed", 7 << 10, deleteRow},
		{"the feed of the deletion", func(_ *testing.T, p *Process) {
			p.manage("set", "changes.keep=24h")
			p.restart()
		}, "MiB of databases", 7 << 10, execute("delete from t where rowid > 0")},
		{"free pages", func(_ *testing.T, p *Process) { p.restart() },
			"MiB of databases", 2560, execute("delete from t where rowid <= 1000")},
	} {
		t.Run(c.holder, func(t *testing.T) {
			t.Parallel()
			p := nodeWithRows(t)
			c.hold(t, p)
			p.eventually("to name the holder", func(ctx context.Context) error {
				err := harness.Manage(ctx, p.Config(), "upload", strings.Repeat("0", 64), "1000000000", "0", "x")
				if !errors.Is(err, driver.ErrDiskFull) || !strings.Contains(err.Error(), c.named) {
					return fmt.Errorf("the error is %v", err)
				}
				return nil
			})
			p.fillDiskExcept(c.leftKiB << 10)
			c.remove(p)
			p.eventually("to write again", func(ctx context.Context) error {
				return send(ctx, p, driver.Request{SQL: insertMiB(4)})
			})
			p.Await()
		})
	}
}

// Neither a write that can never fit nor a backup costs another database its recorded changes.
func TestFeedOutlastsRefusedWork(t *testing.T) {
	long(t)
	t.Parallel()
	p := nodeWithRows(t)
	holdFeed("other")(t, p)
	p.fillDiskExcept(34 << 20)
	// A write counts as small until a check has seen it outgrow the reserve. So this one counts to 3,000 for each row,
	// or it could fill the disk between two checks.
	const runaway = `with recursive n(i) as (select 1 union all select i + 1 from n where i < 25000)
		insert into t select zeroblob(21000) from n
		where (select count(*) from generate_series(i, i + 3000) where hex(value) != '')`
	if err := send(t.Context(), p, driver.Request{SQL: runaway}); !errors.Is(err, driver.ErrDiskFull) {
		t.Errorf("the write returns %v", err)
	}
	printed, code := p.subcommand("backup", filepath.Join(t.TempDir(), "backup.sqlite"))
	if code == 0 || !strings.Contains(printed, "MiB of the change feed") {
		t.Errorf("the backup exits with %d: %s", code, printed)
	}
	if strings.Contains(p.Logs.String(), "deleted the oldest recorded changes") {
		t.Error("the feed has lost changes")
	}
}

// The log releases its space with a delay. Work that needs it succeeds at the first attempt anyway.
func TestWorkAwaitsTheLog(t *testing.T) {
	long(t)
	t.Parallel()
	const slow = `with recursive n(i) as (select 1 union all select i + 1 from n where i < 2e6)
		insert into small select count(*) from n; `
	for name, work := range map[string]func(*testing.T, *Process){
		"long write": func(t *testing.T, p *Process) {
			harness.Must(t, send(t.Context(), p, driver.Request{SQL: slow + insertMiB(14)}))
		},
		"backup": func(t *testing.T, p *Process) {
			if printed, code := p.subcommand("backup", filepath.Join(t.TempDir(), "backup.sqlite")); code != 0 {
				t.Error(printed)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := nodeWithRows(t)
			holdLog(t, p)
			p.fillDiskExcept(28 << 20)
			work(t, p)
		})
	}
}

// Commands that find the temporary directory full name it, and not a limit of the cluster.
func TestSmallTempDir(t *testing.T) {
	long(t)
	t.Parallel()
	archive, dump := "file://"+t.TempDir(), filepath.Join(t.TempDir(), "dump.sql")
	p, temp := New(t, "n1", "--archive", archive).Start(), New(t, "tmp")
	temp.onSmallDisk(2)
	p.Exec("create table t(b)", insertMiB(4))
	p.restart() // completes the archive
	rows := strings.Repeat("INSERT INTO u VALUES('"+strings.Repeat("x", 10000)+"');\n", 800)
	script := "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE u(a);\n" + rows + "COMMIT;\n"
	harness.Must(t, os.WriteFile(dump, []byte(script), 0o600))
	for _, args := range [][]string{
		{"restore", "--yes", dump, "--addr", p.Address},
		{"restore", "--yes", NumberedFile(t, 1, 4), "--addr", p.Address},
		{"sql", p.Address, "-f", dump},
		{"archive", "restore", archive, "--output", dump + ".sqlite"},
	} {
		whole := slices.Concat(temp.wrapper, []string{Binary}, args)
		command := exec.CommandContext(t.Context(), whole[0], whole[1:]...)
		command.Env = append(os.Environ(), "TMPDIR="+temp.Data, "RSQLD_CRED="+AdminOf(p))
		out, err := command.CombinedOutput()
		has := func(text string) bool { return strings.Contains(string(out), text) }
		if err == nil || !has(temp.Data+" is too small") || !has("TMPDIR") || has("disk.reserve") {
			t.Errorf("%v: %v, %s", args, err, out)
		}
	}
}
