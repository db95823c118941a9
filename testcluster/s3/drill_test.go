package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/shell/cli"
	"github.com/rsqld/rsqld/testcluster"
)

var (
	lasting   = flag.Duration("lasting", 20*time.Second, "duration of the load in TestDrill")
	encrypted = flag.Bool("key", false, "encrypt the archive in TestDrill")
)

const (
	restores = 20
	// longestGap is the maximum time between an acknowledgement and the archive while the object store works.
	longestGap = 10 * time.Second
	rows       = "select a, b from t order by a"
)

// drill is a cluster under load that archives to S3, while its leaders are killed and the object store fails.
type drill struct {
	*gateway
	store   archive.Store
	flags   []string // of the commands for the archive
	cluster *testcluster.Cluster
	// clients have seen all acknowledged writes.
	clients *driver.Connector
	pool    *sql.DB
	// working is when the object store has started, or nil while it is down.
	working atomic.Pointer[time.Time]
	writes  atomic.Int64
	// gap is the longest one so far. Only the goroutine of watch writes it.
	gap     time.Duration
	moments []moment
}

// moment is a log entry with the hash of the rows after it.
type moment struct {
	index raft.Index
	hash  [sha256.Size]byte
}

// TestDrill restores random moments of a cluster under load from S3. Meanwhile the leaders were killed, and the object store was
// down, which writers did not notice.
func TestDrill(t *testing.T) {
	d := newDrill(t)
	ctx, stop := context.WithCancel(t.Context())
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() { d.write(ctx) })
	}
	group.Go(func() { d.watch(ctx) })
	group.Go(func() { d.record(ctx) })
	kills, outages, during := d.disturb()
	stop()
	group.Wait()
	equal := d.compare(d.complete())
	d.verify()
	d.inspect()
	fmt.Printf("archive: key=%v time=%v writes=%d leaders killed=%d outages of S3=%d writes in outages=%d longest gap=%.1fs equal restores=%d of %d\n",
		*encrypted, *lasting, d.writes.Load(), kills, outages, during, d.gap.Seconds(), equal, restores)
	if d.gap > longestGap || equal < restores || during == 0 {
		t.Errorf("the gap may be %v, all restores must be equal, and an outage must not stop writers", longestGap)
	}
}

func newDrill(t *testing.T) *drill {
	d := &drill{gateway: startGateway(t)}
	d.store = d.gateway.store()
	if *encrypted {
		d.encrypt()
	}
	d.started()
	dir := t.TempDir()
	var err error
	if d.cluster, err = testcluster.Start(t.Context(), testcluster.Config{Nodes: 3, Dir: dir, Archive: d.store}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.cluster.Close(); err != nil {
			t.Error(err)
		}
	})
	config := driver.Config{Credential: d.cluster.Credential(), Spread: true, Timeout: patience}
	for i := range 3 {
		config.Addresses = append(config.Addresses, d.cluster.Address(i+1))
	}
	if d.clients, err = driver.NewConnector(config); err != nil {
		t.Fatal(err)
	}
	d.pool = sql.OpenDB(d.clients)
	t.Cleanup(func() { d.pool.Close() })
	if _, err := d.pool.Exec("create table t(a integer primary key, b); create table moments(a integer primary key)"); err != nil {
		t.Fatal(err)
	}
	return d
}

// encrypt gives the nodes and the commands a key.
func (d *drill) encrypt() {
	key, err := archive.NewKey()
	keys, failed := archive.ParseKeys([]byte(key))
	file := filepath.Join(d.TempDir(), "archive.key")
	if err := errors.Join(err, failed, os.WriteFile(file, []byte(key), 0o600)); err != nil {
		d.Fatal(err)
	}
	d.store, d.flags = archive.Encrypted(d.store, keys), []string{"--archive-key", "@" + file}
}

func (d *drill) started() {
	now := time.Now()
	d.working.Store(&now)
}

// write writes until ctx ends. Some writes fail because leaders are killed.
func (d *drill) write(ctx context.Context) {
	for ctx.Err() == nil {
		if _, err := d.pool.ExecContext(ctx, "insert or replace into t values (abs(random() % 1000), hex(randomblob(20)))"); err == nil {
			d.writes.Add(1)
		}
	}
}

// record stores the hashes of all rows at some moments.
func (d *drill) record(ctx context.Context) {
	tick := time.NewTicker(*lasting / (3 * restores))
	defer tick.Stop()
	for ctx.Err() == nil {
		if m, err := d.moment(ctx); err == nil {
			d.moments = append(d.moments, m)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// moment reads all rows in a write, so that the answer contains the exact index.
func (d *drill) moment(ctx context.Context) (m moment, err error) {
	conn, err := d.clients.Open(ctx)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	results, err := conn.Execute(ctx, driver.Request{Atomic: true, Statements: []driver.Statement{{SQL: "insert into moments default values"}, {SQL: rows}}})
	if err != nil {
		return m, err
	}
	hash := sha256.New()
	for results.NextResult() {
		for results.Next() {
			fmt.Fprintln(hash, results.Row()...)
		}
		m.index = raft.Index(results.Done().Index)
	}
	m.hash = [sha256.Size]byte(hash.Sum(nil))
	return m, errors.Join(results.Err(), results.Close())
}

// watch measures how long acknowledged writes are not in the archive while the object store works.
func (d *drill) watch(ctx context.Context) {
	type acknowledged struct {
		index uint64
		at    time.Time
	}
	var waiting []acknowledged
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		waiting = append(waiting, acknowledged{d.clients.Index(), time.Now()})
		if working := d.working.Load(); working != nil {
			last, err := d.archived(ctx)
			for err == nil && len(waiting) > 0 && waiting[0].index <= uint64(last) {
				waiting = waiting[1:]
			}
			if len(waiting) > 0 && d.working.Load() == working {
				d.gap = max(d.gap, min(time.Since(waiting[0].at), time.Since(*working)))
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// archived returns the last entry that can be restored.
func (d *drill) archived(ctx context.Context) (raft.Index, error) {
	histories, err := archive.Read(ctx, d.store)
	if err != nil || len(histories) != 1 || len(histories[0].Ranges()) != 1 {
		return 0, fmt.Errorf("the archive has %d histories, or gaps: %w", len(histories), err)
	}
	return histories[0].Ranges()[0].Last, nil
}

// disturb kills leaders and stops the object store by turns, and sometimes at the same time, until the time is over. during is
// the number of writes while the object store was down.
func (d *drill) disturb() (kills, outages int, during int64) {
	ctx := d.Context()
	pause := func() {
		select {
		case <-time.After(2*time.Second + rand.N(3*time.Second)):
		case <-ctx.Done():
		}
	}
	for end := time.Now().Add(*lasting); time.Now().Before(end); pause() {
		before := d.writes.Load()
		down := rand.IntN(3) > 0
		if down {
			d.working.Store(nil)
			d.stop()
			outages++
			pause()
		}
		if !down || rand.IntN(2) > 0 {
			leader, err := d.cluster.Leader(ctx)
			if err = errors.Join(err, d.cluster.Kill(leader)); err != nil {
				d.Fatal(err)
			}
			kills++
			pause()
			if err := d.cluster.Restart(ctx, leader); err != nil {
				d.Fatal(err)
			}
		}
		if down {
			during += d.writes.Load() - before
			d.start()
			d.started()
		}
	}
	return kills, outages, during
}

// complete waits until the archive contains all recorded moments.
func (d *drill) complete() *archive.History {
	var histories []archive.History
	d.eventually("until the archive is complete", func() error {
		last, err := d.archived(d.Context())
		if err == nil && last < d.moments[len(d.moments)-1].index {
			err = fmt.Errorf("it ends at entry %d", last)
		}
		if err == nil {
			histories, err = archive.Read(d.Context(), d.store)
		}
		return err
	})
	return &histories[0]
}

// compare restores random moments and returns how many are equal to what was recorded.
func (d *drill) compare(h *archive.History) (equal int) {
	first := h.Ranges()[0].First
	r := archive.Restorer{Store: d.store, Program: db.ArchiveProgram(nil), Dir: d.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	for _, i := range rand.Perm(len(d.moments)) {
		m := d.moments[i]
		if m.index < first {
			continue // before the archive began
		}
		if d.hashAt(&r, h, m.index) == m.hash {
			equal++
		} else {
			d.Errorf("the rows after entry %d differ from those of the cluster", m.index)
		}
		if equal == restores {
			break
		}
	}
	return equal
}

// verify checks the archive by the command for it.
func (d *drill) verify() {
	d.Helper()
	e, out := cli.OS(), new(bytes.Buffer)
	e.Args, e.Stdout, e.Stderr = append([]string{"archive", "verify", "s3://bucket/some/prefix"}, d.flags...), out, out
	if code := cli.Main(e); code != 0 || !strings.Contains(out.String(), "can be restored up to entry") {
		d.Errorf("archive verify exits with %d: %s", code, out)
	}
}

// inspect checks that zstd unpacks the objects with data in the bucket, or none if there is a key.
func (d *drill) inspect() {
	bucket := d.gateway.store()
	objects, err := bucket.List(d.Context(), "")
	decoder, failed := zstd.NewReader(nil)
	if err := errors.Join(err, failed); err != nil {
		d.Fatal(err)
	}
	defer decoder.Close()
	objects = slices.DeleteFunc(objects, func(o archive.Object) bool {
		return !strings.Contains(o.Name, "/log/") && !strings.Contains(o.Name, "/snapshot/")
	})
	unpacked := 0
	for _, o := range objects {
		content, err := bucket.Get(d.Context(), o.Name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the leader may have merged it
			d.Fatal(err)
		}
		if raw, _ := decoder.DecodeAll(content, nil); len(raw) > 0 { // the hash at the end is an error for zstd
			unpacked++
		}
	}
	if len(objects) == 0 || (unpacked == 0) != *encrypted {
		d.Errorf("zstd unpacks %d of %d objects", unpacked, len(objects))
	}
}

// hashAt restores an entry, and hashes its rows as moment does.
func (d *drill) hashAt(r *archive.Restorer, h *archive.History, index raft.Index) [sha256.Size]byte {
	must := func(err error) {
		if err != nil {
			d.Fatalf("restoring entry %d: %v", index, err)
		}
	}
	restored, err := offline.RestoreArchive(d.Context(), r, h, archive.Target{Index: index})
	must(err)
	export, err := restored.Export(d.Context(), restored.Databases[0], func(string) {})
	must(err)
	content, err := io.ReadAll(io.NewSectionReader(export, 0, export.Bytes))
	file := filepath.Join(d.TempDir(), "restored")
	must(errors.Join(err, export.Close(), restored.Close(), os.WriteFile(file, content, 0o600)))
	conn, err := sqlite.Open(file, sqlite.Options{})
	must(err)
	stmt, _, err := conn.Prepare(rows)
	must(err)
	hash := sha256.New()
	for {
		more, err := stmt.Step()
		if must(err); !more {
			break
		}
		fmt.Fprintln(hash, stmt.ColumnInt64(0), stmt.ColumnText(1))
	}
	must(errors.Join(stmt.Finalize(), conn.Close(), os.Remove(file)))
	return [sha256.Size]byte(hash.Sum(nil))
}
