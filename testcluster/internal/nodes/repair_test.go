package nodes_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// A single node with a damaged log starts if its database contains the damaged entries. Otherwise it refuses to start
// with an error that contains the command to accept the loss. Inspect and AcceptLoss refuse a running node.
func TestDamagedSingleNode(t *testing.T) {
	dir, saved := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "db")
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(x)")
	closeNode(t, n)
	noError(t, os.CopyFS(saved, os.DirFS(filepath.Join(dir, "db"))))
	n = openNode(t, dir)
	conn := open(t, n, dir)
	mustRun(t, conn, "insert into t values('one')")
	mustRun(t, conn, "insert into t values('two')")
	mustRun(t, conn, "insert into t values('three')")
	if _, err := offline.Inspect(dir); !errors.Is(err, db.ErrInUse) {
		t.Errorf("a running node was inspected: %v", err)
	}
	if _, err := offline.AcceptLoss(dir); !errors.Is(err, db.ErrInUse) {
		t.Errorf("the loss of entries was accepted on a running node: %v", err)
	}
	closeNode(t, n)
	flipInLog(t, dir, "'two'")

	n = openNode(t, dir) // the database contains all entries
	expect(t, open(t, n, dir), driver.Request{SQL: "select count(*) from t"}, "[[3]]")
	mustRun(t, open(t, n, dir), "insert into t values('four')")
	closeNode(t, n)
	flipInLog(t, dir, "'four'")
	noError(t, os.RemoveAll(filepath.Join(dir, "db")))
	noError(t, os.CopyFS(filepath.Join(dir, "db"), os.DirFS(saved)))
	_, err := tryOpen(t, db.Config{Data: dir})
	if !errors.Is(err, raft.ErrLost) || !strings.Contains(err.Error(), "rsqld inspect --accept-loss "+dir) ||
		!strings.Contains(err.Error(), ".wal") {
		t.Errorf("opening a log without the entries that the database needs returns %v", err)
	}
	done, err := offline.AcceptLoss(dir)
	if err != nil || done.Lost.Index <= done.Last.Index {
		t.Fatalf("accepting the loss: %+v, %v", done, err)
	}
	n = openNode(t, dir)
	expect(t, open(t, n, dir), driver.Request{SQL: "select count(*) from t"}, "[[0]]")
	mustRun(t, open(t, n, dir), "insert into t values('again')")
}

// flipInLog flips a bit of the newest record that contains text.
func flipInLog(t *testing.T, dir, text string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if at := bytes.LastIndex(content, []byte(text)); at >= 0 {
			content[at] ^= 1
			if err := os.WriteFile(name, content, 0o600); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("%q does not occur in %q", text, names)
}

// unreadPage is a disk that cannot read the second to last page of the log's segments until it is written.
type unreadPage struct {
	wal.Files
	written atomic.Bool
}

func (d *unreadPage) Open(name string, flag int) (wal.File, error) {
	f, err := d.Files.Open(name, flag)
	if err != nil || filepath.Ext(name) != ".wal" {
		return f, err
	}
	size, err := f.Size()
	return &unreadPageFile{f, d, size - 8192}, err
}

type unreadPageFile struct {
	wal.File
	disk *unreadPage
	page int64
}

func (f *unreadPageFile) ReadAt(b []byte, at int64) (int, error) {
	if at < f.page+4096 && f.page < at+int64(len(b)) && !f.disk.written.Load() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(b, at)
}

func (f *unreadPageFile) WriteAt(b []byte, at int64) (int, error) {
	if at <= f.page && f.page+4096 <= at+int64(len(b)) {
		f.disk.written.Store(true)
	}
	return f.File.WriteAt(b, at)
}

// A node starts although its disk cannot read an unused part of the log. It logs a warning once, because it then
// overwrites that part.
func TestUnreadableLogPage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	n := openNode(t, dir)
	mustRun(t, open(t, n, dir), "create table t(x)")
	closeNode(t, n)
	var logged bytes.Buffer
	config := db.Machine{LogFiles: &unreadPage{Files: wal.OS()}}.Apply(db.Config{Data: dir, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	for range 2 {
		n = openWith(t, config)
		mustRun(t, open(t, n, dir), "insert into t values(1)")
		closeNode(t, n)
	}
	if count := strings.Count(logged.String(), "the disk cannot read an unused part of the log's files"); count != 1 {
		t.Errorf("the unreadable page is logged %d times:\n%s", count, &logged)
	}
}
