package db_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/durable"
)

// cachedBytes is the size of the content in these tests. They are not parallel, because they count the reads of the
// process.
const cachedBytes = 8 << 20

// readsDisk reports whether the kernel reads at least cachedBytes from a device during f.
func readsDisk(t *testing.T, f func() error) bool {
	t.Helper()
	var before, after unix.Rusage
	succeed(t, unix.Getrusage(unix.RUSAGE_SELF, &before), f(), unix.Getrusage(unix.RUSAGE_SELF, &after))
	return (after.Inblock-before.Inblock)*512 >= cachedBytes
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func dirOnDisk(t *testing.T) string {
	dir, system := t.TempDir(), new(unix.Statfs_t)
	succeed(t, unix.Statfs(dir, system))
	if system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		t.Skip("TMPDIR is not on ext4 or XFS")
	}
	return dir
}

// Only a start after an orderly end keeps the page cache.
func TestStartReadsDisk(t *testing.T) {
	for left, want := range map[string]bool{"node.json": false, durable.FailureMark: true, "db/1/main.sqlite-wal": true} {
		dir, names := dirOnDisk(t), []string{"wal/1.wal", "db/1/main.sqlite", "db/databases/0/7/1/main.sqlite-wal"}
		succeed(t, os.Symlink(t.TempDir(), filepath.Join(dir, "wal")))
		for _, name := range append(names, left) {
			path := filepath.Join(dir, name)
			succeed(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, make([]byte, cachedBytes), 0o600))
		}
		d, err := datadir.Open(dir)
		succeed(t, err)
		for _, name := range names {
			if got := readsDisk(t, func() error { _, err := os.ReadFile(d.File(name)); return err }); got != want {
				t.Errorf("beside %s, %s is read from the disk: %t", left, name, got)
			}
		}
		succeed(t, d.Close())
	}
}

// The consistency check reads the disk although all pages are cached. They stay cached, and the file stays locked.
func TestVerifyReadsDisk(t *testing.T) {
	config, ctx := db.Config{Data: dirOnDisk(t), Listen: "127.0.0.1:0"}, t.Context()
	for _, file := range []string{"main.sqlite-wal", "main.sqlite"} { // the first Close moves the row
		n, err := db.Open(ctx, config)
		succeed(t, err)
		connector := n.Connector()
		pool := sql.OpenDB(connector)
		_, err = pool.Exec(fmt.Sprintf("create table if not exists t as select randomblob(%d) b", cachedBytes))
		succeed(t, err)
		conn, err := connector.Open(ctx)
		succeed(t, err)
		verify := func() error {
			results, err := conn.Control(ctx, "verify")
			if err != nil {
				return err
			}
			return results.Close()
		}
		if !readsDisk(t, verify) {
			t.Errorf("the check has read %s from the page cache", file)
		}
		database, err := os.Open(filepath.Join(config.Data, "db/1/main.sqlite"))
		succeed(t, err)
		lock := unix.Flock_t{Type: unix.F_WRLCK}
		succeed(t, unix.FcntlFlock(database.Fd(), unix.F_OFD_GETLK, &lock), database.Close())
		if lock.Type == unix.F_UNLCK {
			t.Error("the check has released SQLite's lock")
		}
		if readsDisk(t, func() error { _, err := os.ReadFile(filepath.Join(config.Data, "db/1", file)); return err }) {
			t.Errorf("the check has evicted %s", file)
		}
		succeed(t, conn.Close(), pool.Close(), n.Close(ctx))
	}
}
