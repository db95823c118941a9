package nodes_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// fakeDisk is a disk that has no space while it is full.
type fakeDisk struct{ free atomic.Int64 }

const fakeDiskSize = 8 << 30

func (d *fakeDisk) space() (free, size int64, err error) { return d.free.Load(), fakeDiskSize, nil }

// onDisks returns the options of a cluster whose nodes have these disks, which are empty at first.
func onDisks(disks []fakeDisk) whole.Options {
	return whole.Options{Configure: func(node int, config *db.Config) {
		disks[node-1].free.Store(fakeDiskSize)
		db.MachineOf(config).DiskSpace = disks[node-1].space
	}}
}

// A node that has no free space besides the reserve accepts deletions and settings, and refuses other writes. Its database
// file becomes smaller after a deletion.
func TestReserve(t *testing.T) {
	long(t)
	dir, disk := t.TempDir(), new(fakeDisk)
	disk.free.Store(fakeDiskSize)
	n := openWith(t, db.Machine{DiskSpace: disk.space}.Apply(db.Config{Data: dir}))
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	mustRun(t, conn, "insert into t with recursive c(i) as (select 1 union all select i + 1 from c where i < 1000) select zeroblob(20000) from c")
	disk.free.Store(db.DefaultDiskReserve)
	eventually(t, "to refuse a row", func() error {
		_, err := run(t, conn, driver.Request{SQL: "insert into t values(1)"})
		if !errors.Is(err, driver.ErrDiskFull) || !strings.Contains(err.Error(), "node 1 has 256 MiB free and reserves 256 MiB (limit disk.reserve)") {
			return fmt.Errorf("inserting on a full disk: %v", err)
		}
		return nil
	})
	if _, err := control(t, conn, "set", "sql.max_rows=1000000"); err != nil {
		t.Errorf("changing a setting on a full disk: %v", err)
	}
	refuses(t, conn, "not ready: disk full", "health")
	before := fileSize(t, dir)
	mustRun(t, conn, "delete from t where rowid > 10")
	mustRun(t, conn, "insert into t values(1)") // in the place of the deleted rows
	eventually(t, "a smaller database", func() error {
		if now := fileSize(t, dir); now > before/2 {
			return fmt.Errorf("it has %d bytes, and had %d", now, before)
		}
		return nil
	})
	disk.free.Store(0)
	eventually(t, "to refuse a deletion without any space", func() error {
		if _, err := run(t, conn, driver.Request{SQL: "delete from t"}); !errors.Is(err, driver.ErrDiskFull) {
			return fmt.Errorf("deleting: %v", err)
		}
		return nil
	})
	disk.free.Store(fakeDiskSize)
	mustRun(t, conn, "insert into t values(1)")
}

// Deletions may use the reserve also if they write to a full-text index, in a trigger or by its command.
func TestReserveWithFullText(t *testing.T) {
	dir, disk := t.TempDir(), new(fakeDisk)
	disk.free.Store(fakeDiskSize)
	conn := open(t, openWith(t, db.Machine{DiskSpace: disk.space}.Apply(db.Config{Data: dir})), dir)
	mustRun(t, conn, `create table t(a); create virtual table f using fts5(a, content=t);
		create trigger removed after delete on t begin insert into f(f, rowid, a) values('delete', old.rowid, old.a); end;
		insert into t values('one'), ('two'), ('three'); insert into f(f) values('rebuild')`)
	disk.free.Store(db.DefaultDiskReserve)
	eventually(t, "to refuse a row", func() error {
		if _, err := run(t, conn, driver.Request{SQL: "insert into t values(null)"}); !errors.Is(err, driver.ErrDiskFull) {
			return fmt.Errorf("inserting on a full disk: %v", err)
		}
		return nil
	})
	mustRun(t, conn, "with old as (select 1) delete from t where rowid in old")
	mustRun(t, conn, "insert into f(f, rowid, a) values('delete', 2, 'two')")
	if got := fmt.Sprint(mustRun(t, conn, "select rowid from f('one OR two OR three')")); got != "[[3]]" {
		t.Errorf("the index has the rows %s", got)
	}
}

// A cluster writes as long as a majority has free space besides the reserve, and a node with space leads it. Otherwise the
// error names the full nodes, and rows can be deleted.
func TestReserveOfMajority(t *testing.T) {
	t.Parallel()
	disks := make([]fakeDisk, 3)
	withCluster(t, onDisks(disks), func(t *testing.T, c *cluster) {
		first := c.leader()
		conn := c.open(first)
		mustRun(t, conn, "create table t(a)")

		disks[first].free.Store(db.DefaultDiskReserve)
		c.Until("another leader", func() error {
			if c.leader() == first {
				return fmt.Errorf("node %d leads with a full disk", c.nodes[first].ID())
			}
			return nil
		})
		mustRun(t, conn, "insert into t values(1)")

		second := c.leader()
		disks[second].free.Store(db.DefaultDiskReserve)
		c.Until("the refusal of a row", func() error {
			_, err := run(t, conn, driver.Request{SQL: "insert into t values(2)"})
			if !errors.Is(err, driver.ErrDiskFull) {
				return fmt.Errorf("inserting with two full disks: %v", err)
			}
			for _, full := range []int{first, second} {
				if name := fmt.Sprintf("node %d has 256 MiB free", c.nodes[full].ID()); !strings.Contains(err.Error(), name) {
					return fmt.Errorf("%q does not contain %q", err, name)
				}
			}
			return nil
		})
		mustRun(t, conn, "delete from t")

		disks[first].free.Store(fakeDiskSize)
		c.Until("a write", func() error {
			_, err := run(t, conn, driver.Request{SQL: "insert into t values(3)"})
			return err
		})
	})
}

// A restore and a copy are refused while a follower has no space. They succeed right after it has got some, although it reports
// that later.
func TestUploadAfterFreeingSpace(t *testing.T) {
	t.Parallel()
	file := prepare(t, sqliteFile(t, "create table t(a)"))
	disks := make([]fakeDisk, 3)
	withCluster(t, onDisks(disks), func(t *testing.T, c *cluster) {
		conn, follower := c.open(c.leader()), (c.leader()+1)%len(disks)
		refusal := fmt.Sprintf("the file has 1 MiB, but node %d has 255 MiB free", c.nodes[follower].ID())
		for _, request := range [][]string{
			{"database", "create", "copy", "from=default"},
			{"upload", file.args[0], file.args[1], "0", string(file.content)},
		} {
			disks[follower].free.Store(db.DefaultDiskReserve - 1)
			time.Sleep(2 * time.Second) // until the leader knows
			refuses(t, conn, refusal, request[0], request[1:]...)
			disks[follower].free.Store(fakeDiskSize)
			if _, err := control(t, conn, request[0], request[1:]...); err != nil {
				t.Errorf("%s with space: %v", request[0], err)
			}
		}
	})
}

// fileSize returns the size of the database file of a new node.
func fileSize(t *testing.T, dir string) int64 {
	t.Helper()
	file, err := os.Stat(filepath.Join(dir, "db", "1", "main.sqlite"))
	if err != nil {
		t.Fatal(err)
	}
	return file.Size()
}

// A write that was executed before the disk was full returns its result when another session repeats it, and not that the disk
// is full.
func TestRepeatedOnFullDisk(t *testing.T) {
	t.Parallel()
	dir, disk := t.TempDir(), new(fakeDisk)
	disk.free.Store(fakeDiskSize)
	n := openWith(t, db.Machine{DiskSpace: disk.space}.Apply(db.Config{Data: dir}))
	conn := open(t, n, dir)
	mustRun(t, conn, "create table t(a)")
	once := driver.Request{SQL: "insert into t values(1) returning rowid", Key: "order 7"}
	if rows, err := run(t, conn, once); err != nil || len(rows) != 1 {
		t.Fatalf("the first attempt: %v, %v", rows, err)
	}
	disk.free.Store(db.DefaultDiskReserve)
	eventually(t, "to refuse a row", func() error {
		if _, err := run(t, conn, driver.Request{SQL: "insert into t values(2)"}); !errors.Is(err, driver.ErrDiskFull) {
			return fmt.Errorf("inserting on a full disk: %v", err)
		}
		return nil
	})
	if rows, err := run(t, open(t, n, dir), once); err != nil || len(rows) != 1 || rows[0] != "[1]" {
		t.Errorf("the second attempt: %v, %v", rows, err)
	}
}

// Followers release their change feeds for a write that then fits, and keep them for a file.
func TestFollowerReleasesSpace(t *testing.T) {
	t.Parallel()
	var leader atomic.Int64 // once it is set, the disks of the others have 6 MiB for their feeds, besides the reserve
	configure := func(node int, config *db.Config) {
		config.DiskReserve = 4 << 20
		db.MachineOf(config).DiskSpace = func() (free, size int64, err error) {
			if leader.Load() == 0 || leader.Load() == int64(node) {
				return fakeDiskSize, fakeDiskSize, nil
			}
			free = 10 << 20
			feed, err := filepath.Glob(filepath.Join(config.Data, "db", "changes", "*"))
			for _, name := range feed {
				if info, gone := os.Stat(name); gone == nil {
					free -= info.Size()
				}
			}
			return free, fakeDiskSize, err
		}
	}
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		conn := c.open(c.leader())
		_, err := control(t, conn, "set", "changes.keep=24h")
		noError(t, err)
		mustRun(t, conn, "create table t(a)")
		for range 4 {
			mustRun(t, conn, "insert into t values(zeroblob(1 << 20))")
		}
		leader.Store(int64(c.leader() + 1))
		time.Sleep(5 * time.Second) // until the leader knows
		sum := strings.Repeat("0", 64)
		refuses(t, conn, "4 MiB of the change feed", "upload", sum, fmt.Sprint(5<<20), "0", "x")
		mustRun(t, conn, "insert into t values(zeroblob(2 << 20))")
	})
}

func TestUploadWithFullLearner(t *testing.T) {
	t.Parallel()
	disks := make([]fakeDisk, 3)
	withCluster(t, onDisks(disks), func(t *testing.T, c *cluster) {
		conn, learner := c.open(c.leader()), (c.leader()+1)%len(disks)
		_, err := control(t, conn, "demote", fmt.Sprint(c.nodes[learner].ID()))
		noError(t, err)
		disks[learner].free.Store(1)
		time.Sleep(2 * time.Second) // until the leader knows
		_, err = control(t, conn, "database", "create", "copy", "from=default")
		noError(t, err)
	})
}

// A copy that is larger than the log leaves no gap in a working archive.
func TestUploadAwaitsArchive(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	configure := func(_ int, config *db.Config) {
		config.Archive, config.LogMaxBytes, config.LogSegmentBytes = store, 8<<20, 256<<10
	}
	withCluster(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *cluster) {
		conn := c.open(0)
		mustRun(t, conn, "create table t(a)")
		for range 16 {
			mustRun(t, conn, "insert into t values(randomblob(1 << 20))")
		}
		archivedUpTo(t, store, raft.Index(conn.Index()))
		_, err := control(t, conn, "database", "create", "copy", "from=default")
		noError(t, err)
		mustRun(t, conn, "insert into t values(1)")
		if ranges := archivedUpTo(t, store, raft.Index(conn.Index())).Ranges(); len(ranges) != 1 {
			t.Errorf("the archive has %+v", ranges)
		}
	})
}

// A start removes the keys that a crash has left in temporary files, and no file of the operator.
func TestUnfinishedCredentials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	noError(t, openWith(t, db.Config{Data: dir}).Close(t.Context()))
	remains := map[string]bool{"tls/ca.key.123.new": false, "admin.pem.45.new": false, "admin.pem.new": true}
	for name := range remains {
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte("key"), 0o600))
	}
	openWith(t, db.Config{Data: dir})
	for name, want := range remains {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
			t.Errorf("%s must remain: %t, but got %v", name, want, err)
		}
	}
}
