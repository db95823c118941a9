package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

const (
	// longestPause is what a job on a slow disk may cost a client, and the time of a stop.
	longestPause = 5 * time.Second
	// jobPatience limits a job on a slow disk.
	jobPatience = 2 * time.Minute
	// meetDamage needs the page that spoil destroys.
	meetDamage = "update orders set body = 'paid' where id = 1000"
)

// fillShop creates the database shop with 16 MB in two tables that have grown side by side.
func fillShop(p *Process) {
	mustRun(p, "database", "create", "shop")
	const visits = "create table visits as select 0 as n"
	p.Exec(visits)
	p.In("shop").Exec(visits, "create table orders(id integer primary key, body)", "create table items(body)",
		"create trigger copy after insert on orders begin insert into items values(upper(new.body)); end",
		"insert into orders select value, printf('order%d.%.3000c', value, 'x') from generate_series(1, 2000)")
}

// mustRun runs a subcommand at a node.
func mustRun(p *Process, args ...string) {
	p.t.Helper()
	out, code := RunWithin(p.t, jobPatience, "", append(args, "--addr", p.Address, "--cred", AdminOf(p))...)
	if code != 0 {
		p.t.Fatalf("%v: exit %d:\n%s", args, code, out)
	}
}

// makeLeader transfers the leadership to a node.
func makeLeader(p *Process) {
	p.t.Helper()
	p.eventually("to lead", func(ctx context.Context) error {
		if role, err := p.role(ctx); err != nil || role == "leader" {
			return err
		}
		return harness.Manage(ctx, p.Config(), "transfer", p.Name)
	})
}

// awaitMessage waits until a node has logged a text.
func awaitMessage(p *Process, text string) {
	p.t.Helper()
	harness.EventuallyWithin(p.t, jobPatience, p.Name+" to log "+text, func(context.Context) error {
		if !strings.Contains(p.Logs.String(), text) {
			return errors.New("it has not")
		}
		return nil
	})
}

// shopOf returns the file of shop.
func (d *slowDisk) shopOf(p *Process) string {
	found, err := filepath.Glob(d.dataOf(p) + "/db/databases/*/*/*/main.sqlite")
	if len(found) != 1 {
		d.t.Fatalf("%s has the files %v, want one: %v", p.Name, found, err)
	}
	return found[0]
}

// evict removes shop from the page cache, into which a large database does not fit.
func (d *slowDisk) evict(p *Process) {
	file, err := os.Open(d.shopOf(p))
	harness.Must(d.t, err)
	harness.Must(d.t, errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close()))
}

// spoil restarts a node with one damaged page in shop.
func (d *slowDisk) spoil(p *Process) {
	p.In("shop").EventuallyValue(2000, "select max(id) from orders")
	p.Stop()
	content, err := os.ReadFile(d.shopOf(p))
	harness.Must(d.t, err)
	clear(content[bytes.Index(content, []byte("order1000."))&^4095:][:4096])
	harness.Must(d.t, os.WriteFile(d.shopOf(p), content, 0o600))
	d.evict(p)
	p.Start()
}

// besideClient runs a job while a client writes and reads 20 times a second. No request may fail, be lost or wait for
// longestPause.
func besideClient(in Database, name string, job func()) {
	t := in.node.t
	t.Helper()
	want, began := in.Value("select n from visits").(int64), time.Now()
	visit := "update visits set n = n + 1 where n <> '" + strings.Repeat("x", 16<<10) + "'"
	var longest time.Duration
	var client sync.WaitGroup
	running, stop := context.WithCancel(t.Context())
	client.Go(func() {
		err := harness.WithConn(t.Context(), in.Config(), func(conn *driver.Conn) error {
			for pace := time.Tick(50 * time.Millisecond); running.Err() == nil; <-pace {
				sent := time.Now()
				if _, err := harness.Query(t.Context(), conn, driver.LevelSession, visit); err != nil {
					return err
				}
				want++
				rows, err := harness.Query(t.Context(), conn, driver.LevelSession, "select n from visits")
				if err != nil || rows[0][0] != want {
					return fmt.Errorf("it reads %v, want %d: %v", rows, want, err)
				}
				longest = max(longest, time.Since(sent))
			}
			return nil
		})
		t.Logf("%s: %.1f s, the longest pause of a client %.2f s", name, time.Since(began).Seconds(), longest.Seconds())
		if err != nil || longest > longestPause {
			t.Errorf("%s: the client has waited for %v, and has the error %v", name, longest, err)
		}
	})
	defer client.Wait()
	defer stop()
	job()
}

// Each job that grows with the database ends on a throttled disk, and keeps no client waiting.
func TestJobsOnSlowDisk(t *testing.T) {
	t.Parallel()
	const rate = 8
	d, backup := newSlowDisk(t), filepath.Join(t.TempDir(), "shop.sqlite")
	args := []string{"--log-keep-bytes=128KiB", "--log-max-bytes=16MiB", "--archive=file://" + t.TempDir()}
	n1 := New(t, "n1", args...).Start()
	New(t, "n2", args...).Joins(n1, n1).Start()
	fillShop(n1)
	for range 40 { // more than the log holds
		n1.Exec("delete from visits where n = '" + strings.Repeat("x", 512<<10) + "'")
	}
	slow, shop := d.place(New(t, "n3", args...)).Joins(n1, n1), n1.In("shop")

	d.limit(rate)
	besideClient(shop, "join", func() {
		slow.Launch()
		awaitMessage(slow, "snapshot installed")
		awaitMessage(slow, "all nodes were equal")
		AwaitVoters(t, 3, slow)
	})
	d.limit(0)
	d.spoil(slow)
	d.limit(rate)
	besideClient(shop, "repair", func() {
		shop.Exec(meetDamage)
		awaitMessage(slow, "replaced by the copy of a peer")
	})
	if copies := strings.Count(slow.Logs.String(), "kept a database that is replaced"); copies != 1 {
		t.Errorf("the repair has kept %d files", copies)
	}

	makeLeader(slow)
	term := TermOf(t, slow)
	for _, job := range [][]string{
		{"verify"}, {"backup", "--database", "shop", backup}, {"archive", "snapshot"},
		{"restore", "--database", "shop", "--yes", backup},
	} {
		d.evict(slow)
		besideClient(n1.In(driver.DefaultDatabase), job[0], func() { mustRun(slow, job...) })
	}
	if now := TermOf(t, slow); now != term {
		t.Errorf("the jobs have caused %d elections", now-term)
	}
	slow.In("shop").EventuallyValue("paid", "select body from orders where id = 1000")

	d.evict(slow)
	d.limit(2)
	besideClient(shop, "join at a slow leader", func() {
		n4 := New(t, "n4", args...).Joins(n1, n1)
		n4.Launch()
		n4.eventually("to say what it waits for", func(ctx context.Context) error {
			err := harness.Manage(ctx, n4.Config(), "health")
			if !strings.Contains(fmt.Sprint(err), "waits for the leader to prepare a snapshot") {
				return fmt.Errorf("its health: %v", err)
			}
			return nil
		})
		d.limit(rate)
		awaitMessage(n4, "all nodes were equal")
	})
	d.evict(slow)
	d.limit(1)
	besideClient(shop, "stop", func() { stopDuringSnapshot(slow) })
}

// stopDuringSnapshot stops a leader that has begun to read its databases for the archive.
func stopDuringSnapshot(p *Process) {
	read := func() (bytes int) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID()))
		harness.Must(p.t, err)
		_, value, _ := strings.Cut(string(text), "read_bytes:")
		_, err = fmt.Sscan(value, &bytes)
		harness.Must(p.t, err)
		return bytes
	}
	before := read()
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { p.t.Log("the snapshot ends with ", harness.Manage(p.t.Context(), p.Config(), "archive")) })
	p.eventually("to read for the snapshot", func(context.Context) error {
		if bytes := read() - before; bytes < 1<<20 {
			return fmt.Errorf("it has read %d bytes", bytes)
		}
		return nil
	})
	began := time.Now()
	if code := p.Stop(); code != 0 || time.Since(began) > longestPause {
		p.t.Errorf("the node exits with %d after %v", code, time.Since(began))
	}
}

// A write meets a damaged page at the leader, whose disk needs 16 s for the file. Another voter takes over meanwhile.
// With -v, the test prints the pause for a client of another database.
func TestDamagedPageAtLeader(t *testing.T) {
	t.Parallel()
	d := newSlowDisk(t)
	n1 := New(t, "n1").Start()
	n2 := New(t, "n2").Joins(n1, n1).Start()
	sick := d.place(New(t, "n3")).Joins(n1, n1).Start()
	AwaitVoters(t, 3, n1)
	fillShop(n1)
	d.spoil(sick)
	makeLeader(sick)
	d.limit(1)
	besideClient(n1.In(driver.DefaultDatabase), "a damaged page at the leader", func() {
		n1.In("shop").Exec(meetDamage)
	})
	if LeaderOf(t, n1, n2, sick) == sick {
		t.Error("the damaged node still leads")
	}
	began := time.Now()
	if code := sick.Stop(); code != 0 || time.Since(began) > longestPause {
		t.Errorf("during its check, the node exits with %d after %v", code, time.Since(began))
	}
	d.limit(0)
	sick.Start().In("shop").EventuallyValue("paid", "select body from orders where id = 1000")
}

// If all voters check the same damage at once, one of them leads, and the other databases continue afterwards.
// Their readers wait, because no voter could serve them.
func TestSameDamageOnAllVoters(t *testing.T) {
	t.Parallel()
	t.Run("three", func(t *testing.T) { damageAllVoters(t, "n2", "n3") })
	t.Run("one", func(t *testing.T) { damageAllVoters(t) })
}

// damageAllVoters lets a write meet damage at n1 and further voters, beside an intact learner.
func damageAllVoters(t *testing.T, others ...string) {
	d := newSlowDisk(t)
	n1 := d.place(New(t, "n1"))
	founder := &Process{Data: d.dataOf(n1)}
	founders.Store(n1, founder)
	nodes := []*Process{n1.Start()}
	for _, name := range others {
		nodes = append(nodes, d.place(New(t, name)).Joins(founder, n1).Start())
	}
	AwaitVoters(t, len(nodes), nodes...)
	New(t, "learner", "--learner").Joins(founder, n1).Start()
	fillShop(n1)
	for _, p := range nodes {
		d.spoil(p)
	}
	term := TermOf(t, LeaderOf(t, nodes...))
	d.limit(2 * len(nodes))
	var readers sync.WaitGroup
	var isChecking bool
	ctx := driver.WithProgress(t.Context(), func(p driver.Progress) {
		if isChecking || !strings.Contains(p.Stage, "checks a database") {
			return
		}
		isChecking = true
		config := driver.Config{Credential: AdminOf(n1), NoDiscovery: true}
		for _, n := range nodes {
			config.Addresses = append(config.Addresses, n.Address)
		}
		readers.Go(func() {
			_, err := harness.QueryAt(t.Context(), config, driver.LevelLinearizable, "select n from visits")
			if err != nil {
				t.Errorf("a read at the voters: %v", err)
			}
		})
	})
	if err := harness.Execute(ctx, n1.In("shop").Config(), meetDamage); err == nil || !isChecking {
		t.Errorf("a write to the damaged page has the error %v; it was told of the check: %t", err, isChecking)
	}
	readers.Wait()
	for _, p := range nodes {
		awaitMessage(p, "a database is damaged")
	}
	Settle(t, nodes...)
	// Each voter may get the leadership once, before it knows of its own damage.
	if elections := TermOf(t, LeaderOf(t, nodes...)) - term; elections > uint64(len(nodes)) {
		t.Errorf("the damage has caused %d elections", elections)
	}
}
