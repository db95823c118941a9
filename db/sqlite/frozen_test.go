package sqlite

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/testcluster/machine"
)

var frozenSeed = flag.Uint64("seed", 1, "the seed of TestFrozenSameAsCopy")

var errScratchFull = errors.New("the scratch is full")

// memoryScratch is a Scratch with room for limit bytes.
type memoryScratch struct {
	mu    sync.Mutex
	bytes []byte
	limit int
}

func (s *memoryScratch) Append(page []byte) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.bytes)+len(page) > s.limit {
		return 0, errScratchFull
	}
	s.bytes = append(s.bytes, page...)
	return int64(len(s.bytes) - len(page)), nil
}

func (s *memoryScratch) ReadAt(b []byte, offset int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.NewReader(s.bytes).ReadAt(b, offset)
}

// moment is a Frozen beside the pages that SQLite has returned in its transaction.
type moment struct {
	*Frozen
	scratch *memoryScratch
	want    []byte
}

// freezeAfter begins a transaction, calls meanwhile, and freezes what the transaction sees.
func freezeAfter(t *testing.T, path string, limit int, meanwhile func()) (moment, error) {
	t.Helper()
	conn, m := mustOpen(t, path, CheckpointOptions()), moment{scratch: &memoryScratch{limit: limit}}
	mustExec(t, conn, "BEGIN")
	stmt, err := conn.Internal("SELECT data FROM builtin.sqlite_dbpage ORDER BY pgno")
	for more := err == nil; more; {
		if more, err = stmt.Step(); more {
			m.want = append(m.want, stmt.ColumnRaw(0)...)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	stmt.Release()
	meanwhile()
	m.Frozen, err = Freeze(conn, path, m.scratch)
	if err == nil {
		t.Cleanup(m.Close)
	}
	return m, errors.Join(err, conn.Close())
}

func mustFreeze(t *testing.T, path string) moment {
	t.Helper()
	m, err := freezeAfter(t, path, 1<<30, func() {})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (m moment) compare() error {
	got, err := io.ReadAll(io.NewSectionReader(m, 0, m.Size()))
	if err == nil && !bytes.Equal(got, m.want) {
		return fmt.Errorf("the frozen %d bytes differ from the %d of the transaction", len(got), len(m.want))
	}
	return err
}

const fillT = `CREATE TABLE t(id INTEGER PRIMARY KEY, a);
	WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) INSERT INTO t SELECT i, randomblob(2000) FROM n`

func checkpoint(t *testing.T, c *Conn, mode CheckpointMode) {
	t.Helper()
	if _, _, err := c.WALCheckpoint(mode); err != nil {
		t.Fatal(err)
	}
}

// Whatever happens to a database, overlapping frozen databases keep the bytes of their moments, or fail for lack of space.
func TestFrozenSameAsCopy(t *testing.T) {
	random, path := rand.New(rand.NewPCG(*frozenSeed, 0)), tempFile(t)
	o := WriterOptions(NewClock())
	o.Limits = nil // VACUUM attaches a database
	writer := mustOpen(t, path, o)
	mustExec(t, writer, fillT)
	change := func(isPinned bool) {
		low := random.IntN(300)
		switch choice := random.IntN(12); {
		case choice < 3:
			mustExec(t, writer, fmt.Sprintf("UPDATE t SET a = randomblob(2000) WHERE id %% 7 = %d", low%7))
		case choice < 5:
			mustExec(t, writer, fmt.Sprintf("REPLACE INTO t VALUES (%d, randomblob(%d))", low, random.IntN(90_000)))
		case choice == 5:
			mustExec(t, writer, fmt.Sprintf("DELETE FROM t WHERE id - %d BETWEEN 0 AND 9; PRAGMA incremental_vacuum", low))
		case choice == 6:
			mustExec(t, writer, "VACUUM")
		case choice < 10 || isPinned:
			checkpoint(t, writer, CheckpointPassive)
		case choice == 10:
			checkpoint(t, writer, CheckpointTruncate) // it fails if a frozen database keeps the log
		default:
			if err := writer.Close(); err != nil { // the last connection makes a checkpoint
				t.Fatal(err)
			}
			writer = mustOpen(t, path, o)
		}
	}
	var open []moment
	compared, full := 0, 0
	for range 150 {
		limit := []int{40 * PageSize, 1 << 30, 1 << 30}[random.IntN(3)]
		m, err := freezeAfter(t, path, limit, func() {
			for range random.IntN(4) {
				change(true)
			}
		})
		if err == nil {
			open = append(open, m)
		} else if !errors.Is(err, errScratchFull) {
			t.Fatal(err)
		}
		for range random.IntN(5) {
			change(false)
		}
		for len(open) > random.IntN(6) {
			switch err := open[0].compare(); {
			case err == nil:
				compared++
			case errors.Is(err, errScratchFull) && open[0].scratch.limit < 1<<30:
				full++
			default:
				t.Fatalf("seed %d: %v", *frozenSeed, err)
			}
			open[0].Close()
			open = open[1:]
		}
	}
	if got := valueOf(t, writer, "PRAGMA integrity_check"); got != "ok" || compared < 50 || full == 0 {
		t.Errorf("the database is %s; %d copies were compared, and %d were full", got, compared, full)
	}
}

// A frozen database is read while checkpoints overwrite its pages, and its log has more frames than one region of its index.
func TestFrozenBesideCheckpoints(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, fillT+"; INSERT INTO t VALUES (0, randomblob(20000000))")
	if m := mustFreeze(t, path); len(m.scratch.bytes) != len(m.want) || m.compare() != nil {
		t.Errorf("%d of %d logged bytes were saved: %v", len(m.scratch.bytes), len(m.want), m.compare())
	} else {
		m.Close()
	}
	checkpoint(t, writer, CheckpointPassive)
	m := mustFreeze(t, path)
	if len(m.scratch.bytes) > 0 {
		t.Errorf("%d bytes were saved although the file has all pages", len(m.scratch.bytes))
	}
	compared := make(chan error)
	go func() { compared <- errors.Join(m.compare(), m.compare()) }()
	for i := range 20 {
		mustExec(t, writer, fmt.Sprintf("UPDATE t SET a = randomblob(2000) WHERE id %% 10 = %d AND id > 0", i%10))
		checkpoint(t, writer, CheckpointTruncate)
	}
	if err := errors.Join(<-compared, m.compare()); err != nil || len(m.scratch.bytes) > 110*PageSize {
		t.Errorf("got %v, with %d saved bytes for 100 changed pages", err, len(m.scratch.bytes))
	}
}

// A checkpoint skips the pages that a later commit has cut off, although an earlier transaction still reads them.
func TestFrozenAfterShrinking(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, fillT)
	m, err := freezeAfter(t, path, 1<<30, func() {
		mustExec(t, writer, "DELETE FROM t WHERE id > 100; PRAGMA incremental_vacuum")
		checkpoint(t, writer, CheckpointPassive)
	})
	if err == nil {
		err = m.compare()
	}
	if err != nil {
		t.Error(err)
	}
}

func TestFrozenOverlay(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, fillT)
	checkpoint(t, writer, CheckpointTruncate)
	m := mustFreeze(t, path)
	mustExec(t, writer, "DROP TABLE t; PRAGMA incremental_vacuum")
	checkpoint(t, writer, CheckpointTruncate)
	overlay, err := m.View()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(overlay.Close)
	o := CheckpointOptions()
	o.View = overlay
	conn := mustOpen(t, path+".view", o)
	if got := valueOf(t, conn, "SELECT count(*) FROM t") + valueOf(t, conn, "PRAGMA integrity_check"); got != "200ok" {
		t.Errorf("got %s", got)
	}
}

// Another file with the name of the database is never read in its place.
func TestFrozenReplaced(t *testing.T) {
	machine.NeedsUnix(t, "renaming open files")
	path := tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), fillT)
	m := mustFreeze(t, path)
	for _, replace := range []func() error{
		func() error { return os.Rename(path, path+".old") },
		func() error { return os.WriteFile(path, make([]byte, m.Size()), 0o600) },
	} {
		if err := errors.Join(replace(), m.compare()); !errors.Is(err, ErrReplaced) {
			t.Errorf("got %v", err)
		}
	}
}

// After an overlay was read, the process still has its lock on the database.
func TestFrozenKeepsLocks(t *testing.T) {
	const variable = "RSQLD_TEST_LOCKED"
	if path := os.Getenv(variable); path != "" {
		o := CheckpointOptions()
		o.Pragmas = o.Pragmas[1:] // without the busy timeout
		_, err := Open(path, o)
		fmt.Println("opening:", err)
		return
	}
	if baseVFS() == "" {
		t.Skip("on this system, a connection does not exclude other processes")
	}
	path := tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), fillT)
	if err := mustFreeze(t, path).compare(); err != nil {
		t.Fatal(err)
	}
	other := exec.Command(os.Args[0], "-test.run=^TestFrozenKeepsLocks$")
	other.Env = append(os.Environ(), variable+"="+path)
	if out, err := other.CombinedOutput(); err != nil || !strings.Contains(string(out), "database is locked") {
		t.Errorf("another process prints %s, %v", out, err)
	}
}
