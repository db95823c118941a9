//go:build verify

package migration

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

var samples = flag.String("samples", "", "write the stored samples of package migrate to this `file`")

const queries = `SELECT id, typeof(v), hex(v), dice, at FROM vals; SELECT k, n, typeof(v), hex(v) FROM pairs; SELECT rowid, * FROM child;
	SELECT rowid, * FROM texts WHERE texts MATCH 'note OR dice' ORDER BY rowid; SELECT * FROM boxes; SELECT rowid, * FROM raw;
	SELECT * FROM repeated; SELECT * FROM sqlite_sequence; PRAGMA user_version; PRAGMA integrity_check`

func (w *world) rows(program, node string) string {
	return w.client(program, node, "sql", "--format", "csv", "--level", "strong", "-c", queries)
}

// single writes the directory single, which was killed under load, and early, its database before most entries. It returns
// the rows that the old program has with all entries, which are also in single.sqlite.
func (w *world) single(writes int) (rows string, acknowledged int) {
	w.credential = w.path("single", "admin.pem")
	p := w.up(w.old, "single", "--set", "sql.recursive_triggers=on")
	w.run(w.writer, "first", w.dsn("single"))
	w.client(w.old, "single", "backup", "backup")
	p.Stop(w.T)
	w.copy("single/db", "early")

	p = w.up(w.old, "single")
	w.client(w.old, "single", "sql", "-c", "INSERT INTO raw VALUES ('replaced by the restore')")
	w.client(w.old, "single", "restore", "backup", "--yes")
	w.client(w.old, "single", "set", "sql.max_rows=500", "sql.max_steps=100000", "cluster.replace_after=7m")
	w.must(os.WriteFile(w.path("learner-token"), []byte(w.client(w.old, "single", "token", "--learner")), 0o600))
	w.run(w.writer, "second", w.dsn("single"))
	acknowledged = w.killUnderLoad("single", writes, p)
	w.run(w.writer, "append", "single")

	w.copy("single", "truth")
	p = w.up(w.old, "truth")
	defer p.Kill()
	rows = w.rows(w.old, "truth")
	w.client(w.old, "truth", "backup", "single.sqlite")
	return rows, acknowledged
}

// cluster writes the directories n1, n2 and n3. The first was killed early, the others under load. It returns the rows
// before the load, which are also in cluster.sqlite.
func (w *world) cluster(writes int) (rows string, acknowledged int) {
	w.credential = w.path("n1", "admin.pem")
	old := w.patientOld()
	n1 := w.up(old, "n1")
	n2, n3 := w.up(old, "n2", n1.JoinFlags()...), w.up(old, "n3", n1.JoinFlags()...)
	n1.AwaitVoters(w.T, 3)
	w.run(w.writer, "first", w.dsn("n1"))
	n1.Kill()
	// The writer would not wait for the election.
	n2.AwaitSuccess(w.T, "sql", "--level", "strong", "-c", "SELECT * FROM raw")
	w.run(w.writer, "second", w.dsn("n2"))
	rows = w.rows(w.old, "n2")
	w.client(w.old, "n2", "backup", "cluster.sqlite")
	return rows, w.killUnderLoad("n2", writes, n2, n3)
}

func (w *world) expect(program, node, rows string, acknowledged int) {
	w.Helper()
	if got := w.rows(program, node); got != rows {
		w.Errorf("%s has the rows\n%s\nand the old program had\n%s", node, got, rows)
	}
	count := w.client(program, node, "sql", "--format", "csv", "-c", fmt.Sprint("SELECT count(*) FROM load WHERE id <= ", acknowledged))
	if !strings.HasSuffix(strings.TrimSpace(count), fmt.Sprint("\n", acknowledged)) {
		w.Errorf("%s has %q of %d acknowledged writes", node, count, acknowledged)
	}
}

// A single node converts its directory when it starts, also if it is killed again and again, ever later, while it does so.
// The old credential and the old tokens work, and they can be replaced and revoked.
func TestSingleNode(t *testing.T) {
	w := newWorld(t)
	program := w.current()
	rows, acknowledged := w.single(300)
	w.copy("early", "single/db")
	w.copy("single", "unconverted")
	launch.Await(t, "a kill that interrupts the migration", func() error {
		w.copy("unconverted", "single")
		if w.convertWithKills(program) == 0 {
			return errors.New("the first kill was too late") // as on a busy machine
		}
		return nil
	})
	w.up(program, "single")
	w.expect(program, "single", rows, acknowledged)
	w.up(program, "learner", "--join", w.address("single"), "--token", "@learner-token", "--learner")
	t.Setenv("RSQLD_TOKEN", "@"+w.path("single", "join-token"))
	w.up(program, "voter", "--join", w.address("single"))
	w.client(program, "single", "verify")
	w.expect(program, "learner", rows, acknowledged)
	w.copy("single/admin.pem", "old.pem")
	w.client(program, "single", "ca", "rotate")
	w.run(program, "nodes", "--addr", w.address("voter"), "--cred", "old.pem")
	w.run(program, "user", "add", "second", "--role", "admin", "--addr", w.address("single"), "--cred", "old.pem")
	w.run(program, "user", "revoke", "admin", "--data", "single")
	if _, err := release.Run(w.dir, program, "nodes", "--addr", w.address("single"), "--cred", "old.pem"); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("the revoked admin.pem: %v", err)
	}
}

// convertWithKills starts and kills the node single until it is converted. It counts the interrupted migrations.
func (w *world) convertWithKills(program string) (interrupted int) {
	for delay := time.Duration(0); ; delay += delay/3 + time.Millisecond {
		began := time.Now()
		p := w.node(program, "single")
		p.Launch(w.T)
		p.Await(w.T, "the migration", func() error {
			staging, err := os.Stat(w.path("single", "migration.incomplete"))
			if err == nil && staging.ModTime().After(began) || w.converted("single") {
				return nil
			}
			return errors.New("it has not begun")
		})
		time.Sleep(delay)
		p.Kill()
		if w.converted("single") {
			return interrupted
		}
		interrupted++
	}
}

// converted reports whether a migration has ended, which removes the files of restores.
func (w *world) converted(node string) bool {
	_, err := os.Stat(w.path(node, "restore"))
	return os.IsNotExist(err)
}

// The members of a cluster are refused, and the old program can still run them. After migrate, the others join again.
func TestCluster(t *testing.T) {
	w := newWorld(t)
	program := w.current()
	rows, acknowledged := w.cluster(100)
	if _, err := release.Run(w.dir, program, "--data", "n2", "--listen", w.address("n2")); err == nil || !strings.Contains(err.Error(), "rsqld migrate") {
		t.Fatalf("the start of a member: %v", err)
	}
	out := w.run(program, "migrate", "--yes", "--data", "n1", "--data", "n2", "--data", "n3")
	_, chosen, _ := strings.Cut(out, "most advanced: ")
	if chosen = chosen[:2]; chosen == "n1" || !strings.Contains(out, "every acknowledged write is in this one") {
		t.Fatalf("migrate prints\n%s", out)
	}
	if again := w.run(program, "migrate", "--yes", "n1", "n2", "n3"); !strings.Contains(again, chosen+" has the formats of this program") {
		t.Errorf("the second migrate prints\n%s", again)
	}
	w.up(program, chosen)
	for _, node := range []string{"second", "third"} {
		w.up(program, node, "--join", w.address(chosen), "--token", "@n1/join-token")
	}
	w.nodes[chosen].AwaitVoters(t, 3)
	w.client(program, chosen, "verify")
	w.expect(program, "third", rows, acknowledged)
	w.run(program, "nodes", "--addr", w.address(chosen), "--cred", w.path(chosen, "admin.pem"))
}

// TestSamples proves that the stored samples of package migrate can be written again, and does so with the flag -samples.
func TestSamples(t *testing.T) {
	if testing.Short() && *samples == "" {
		t.Skip("-short omits packing the stores, which the other tests write and convert")
	}
	w := newWorld(t)
	w.single(3)
	w.cluster(3)
	for _, name := range []string{"truth", "backup", "n2/db", "n3/db", "n1/wal/spare", "n2/wal/spare", "n3/wal/spare", "single/wal/spare"} {
		w.must(os.RemoveAll(w.path(name)))
	}
	var packed bytes.Buffer
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	w.must(err)
	archive := tar.NewWriter(compressor)
	w.must(fs.WalkDir(os.DirFS(w.dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(w.path(name))
		w.must(err)
		w.must(archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}))
		_, err = archive.Write(content)
		return err
	}))
	w.must(archive.Close())
	w.must(compressor.Close())
	if packed.Len() > 64<<10 {
		t.Errorf("the samples have %d bytes", packed.Len())
	}
	if *samples != "" {
		w.must(os.WriteFile(*samples, packed.Bytes(), 0o644))
	}
}
