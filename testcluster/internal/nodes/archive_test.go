package nodes_test

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// archivedUpTo waits until an archive contains the newest entry of a node, and returns its history.
func archivedUpTo(t *testing.T, store archive.Store, index raft.Index) *archive.History {
	t.Helper()
	var h archive.History
	eventually(t, fmt.Sprintf("waiting until entry %d is archived", index), func() error {
		histories, err := archive.Read(t.Context(), store)
		if err != nil || len(histories) == 0 {
			return fmt.Errorf("%d histories, %w", len(histories), err)
		}
		h = histories[len(histories)-1]
		for _, r := range h.Ranges() {
			if r.Last >= index {
				return nil
			}
		}
		return fmt.Errorf("the archive contains %+v", h.Ranges())
	})
	return &h
}

// restored returns the result of a query on the database as of a target.
func restored(t *testing.T, store archive.Store, h *archive.History, dir string, target archive.Target, query string) string {
	t.Helper()
	return queryFile(t, restoredFile(t, store, h, dir, target), query)[0]
}

// restoredFile returns the database as of a target.
func restoredFile(t *testing.T, store archive.Store, h *archive.History, dir string, target archive.Target) []byte {
	t.Helper()
	return restoredDatabase(t, store, h, dir, target, driver.DefaultDatabase)
}

func restoredDatabase(t *testing.T, store archive.Store, h *archive.History, dir string, target archive.Target, name string) []byte {
	t.Helper()
	r := archive.Restorer{Store: store, Program: db.ArchiveProgram(nil), Dir: dir}
	restored, err := offline.RestoreArchive(t.Context(), &r, h, target)
	noError(t, err)
	defer restored.Close()
	d, _ := restored.Lookup(name)
	export, err := restored.Export(t.Context(), d, func(string) {})
	noError(t, err)
	defer export.Close()
	content, err := io.ReadAll(io.NewSectionReader(export, 0, export.Bytes))
	noError(t, err)
	return content
}

// TestArchive proves that every moment of a cluster can be restored, also after another node has become the leader, and that
// an interrupted restore continues.
func TestArchive(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	configure := func(_ int, config *db.Config) { config.Archive = store }
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		conn := c.open(0)
		mustRun(t, conn, "create table t(a integer primary key, b)")
		type moment struct {
			archive.Target
			rows string
		}
		var moments []moment
		const query = "select count(*) || ' ' || coalesce(sum(a * b), 0) || ' ' || coalesce(max(b), 0) from t"
		note := func() {
			index := raft.Index(conn.Index())
			rows := strings.Trim(mustRun(t, conn, query)[0], "[]")
			moments = append(moments, moment{archive.Target{Index: index}, rows}, moment{archive.Target{Time: time.Now()}, rows})
		}
		for round := range 6 {
			for i := range 20 {
				mustRun(t, conn, "insert into t(b) values (random() % 1000), (?)", i*round)
			}
			mustRun(t, conn, "update t set b = b + ? where a % 3 = 0", round)
			note()
			mustRun(t, conn, "delete from t where a % 7 = ?", round)
			if round == 2 {
				archivedUpTo(t, store, moments[len(moments)-2].Index)
				mustControl(t, conn, "transfer")
			}
		}
		h := archivedUpTo(t, store, raft.Index(conn.Index()))
		first := h.Ranges()[0].First
		dir := t.TempDir()
		for i, m := range moments {
			if moments[i&^1].Index < first {
				continue // before the archive began
			}
			if got := restored(t, store, h, dir, m.Target, query); got != m.rows {
				t.Errorf("at %+v: got %s, want %s", m.Target, got, m.rows)
			}
		}
		if _, err := (&archive.Restorer{Store: store, Program: db.ArchiveProgram(nil), Dir: dir}).Restore(t.Context(), h, archive.Target{Index: 1 << 40}); !errors.Is(err, archive.ErrNoSuchMoment) {
			t.Errorf("a moment in the future: %v", err)
		}
	})
}

// TestArchiveClock proves that a clock that was years ahead for a moment loses nothing: all indexes can be restored, and so can
// times before and after.
func TestArchiveClock(t *testing.T) {
	long(t)
	t.Parallel()
	store, dir := archive.Directory(t.TempDir()), t.TempDir()
	var ahead atomic.Int64
	n := openWith(t, db.Machine{Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}.Apply(db.Config{Data: dir, Archive: store}))
	conn := open(t, n, dir)
	write := func() (moment archive.Target) {
		mustRun(t, conn, "create table if not exists t(a); insert into t values(1)")
		moment.Time = time.Now().Add(time.Millisecond) // the archive rounds times up to milliseconds
		archivedUpTo(t, store, raft.Index(conn.Index()))
		return moment
	}
	before := write()
	ahead.Store(int64(10 * 365 * 24 * time.Hour))
	write()
	wrong := archive.Target{Index: raft.Index(conn.Index())}
	ahead.Store(0)
	mustControl(t, conn, "settime")
	after := write()
	h := archivedUpTo(t, store, raft.Index(conn.Index()))
	for i, target := range []archive.Target{before, wrong, after} {
		if got := restored(t, store, h, t.TempDir(), target, "select count(*) from t"); got != strconv.Itoa(i+1) {
			t.Errorf("at %+v there are %s rows, want %d", target, got, i+1)
		}
	}
}

// TestArchiveOfBriefLeader proves that a cluster which stops before its first regular upload can be restored.
func TestArchiveOfBriefLeader(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	configure := func(_ int, config *db.Config) { config.Archive = store }
	withCluster(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *cluster) {
		conn := c.open(0)
		mustRun(t, conn, "create table t as select 7 as a")
		if err := errors.Join(conn.Close(), c.nodes[0].Close(t.Context())); err != nil {
			t.Fatal(err)
		}
		histories, err := archive.Read(t.Context(), store)
		if err != nil || len(histories) != 1 {
			t.Fatalf("%d histories, %v", len(histories), err)
		}
		if got := restored(t, store, &histories[0], t.TempDir(), archive.Target{}, "select a from t"); got != "7" {
			t.Errorf("got %s", got)
		}
	})
}
