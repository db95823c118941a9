//go:build figures && linux

package figures

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureSnapshot measures snapshots of a database of RSQLD_BYTES (default 268435456) between processes with 16
// writers: one for a new learner, one whose receiver is killed three times, and one for a replica that was stopped
// while some rows changed, either adjacent or distributed. RSQLD_CSV is the path of a file with rows for the database.
// By default the test generates them.
func TestFigureSnapshot(t *testing.T) {
	size := fromEnvironment(t, "RSQLD_BYTES", 256<<20)
	nodes := process.Trio(t)
	leader := process.LeaderOf(t, nodes...)
	fillCities(t, leader, size)
	leader.Exec("create table load(k integer primary key, b)")
	outgrowLog(t, leader)
	process.Settle(t, nodes...)
	f := snapshotFigure{t: t, nodes: nodes, leader: leader}
	f.writing(func() {
		f.phase("before", func() { <-time.After(20 * time.Second) })
		n4 := process.New(t, "n4", "--learner").Joins(nodes[0], leader)
		f.phase("joining", func() { f.join(n4) })
		n5 := process.New(t, "n5", "--learner").Joins(nodes[0], leader)
		f.phase("cut", func() { f.cut(n5) })
		f.away(n4, "in_one_place", "id between 100000 and 150000")
		f.away(n4, "all_over", "id in (with recursive n(i) as (select 77 union all select i + 1000 from n where i < 1000000) select i from n)")
		f.phase("after", func() { <-time.After(10 * time.Second) })
	})
}

// fillCities creates a table of places with an index until the database has a size.
func fillCities(t *testing.T, leader *process.Process, size int) {
	t.Helper()
	if file := os.Getenv("RSQLD_CSV"); file != "" {
		if out, code := process.RunWithin(t, 20*harness.Patience, "", "sql", leader.Address, "--cred", process.AdminOf(leader), "-c", ".import --csv "+file+" seed"); code != 0 {
			t.Fatalf("import exits with %d:\n%s", code, out)
		}
	} else {
		leader.Exec("create table seed(name, lat, lng, country, admin1, admin2)",
			`insert into seed with recursive n(i) as (select 1 union all select i + 1 from n where i < 100000)
			select printf('Place of %x', abs(random() % 1000000)), random() % 90, random() % 180, char(65 + i % 26, 65 + i % 7), printf('%02d', i % 37), '' from n`)
	}
	leader.Exec("create table cities(id integer primary key, name, lat, lng, country, admin1, admin2)", "create index by_country on cities(country)")
	for {
		leader.Exec("insert into cities(name, lat, lng, country, admin1, admin2) select * from seed")
		if pages := leader.Value("select page_count from pragma_page_count").(int64); int(pages)*4096 >= size {
			return
		}
	}
}

// outgrowLog proposes large writes without an effect, until the logs no longer contain the earlier entries.
func outgrowLog(t *testing.T, leader *process.Process) {
	t.Helper()
	text := strings.Repeat("x", 4<<20)
	err := harness.WithConn(t.Context(), leader.Config(), func(c *driver.Conn) error {
		for range 30 {
			if _, err := harness.Query(t.Context(), c, driver.LevelSession, "insert into load(b) select 1 where length(?) < 0", text); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// snapshotFigure is the state that all phases share.
type snapshotFigure struct {
	t      *testing.T
	nodes  []*process.Process
	leader *process.Process
	times  process.Latencies
}

// writing executes do while 16 clients write.
func (f *snapshotFigure) writing(do func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var group sync.WaitGroup
	for i := range 16 {
		group.Go(func() { loadWriter(ctx, f.t, f.nodes[i%len(f.nodes)], &f.times) })
	}
	do()
	cancel()
	group.Wait()
}

// phase prints the latency of the writes during do.
func (f *snapshotFigure) phase(name string, do func()) {
	f.t.Helper()
	terms := process.TermOf(f.t, f.leader)
	f.times.Drain()
	began := time.Now()
	do()
	took, all := time.Since(began), f.times.Drain()
	if len(all) == 0 {
		f.t.Fatalf("no write succeeded in %v", took)
	}
	fmt.Printf("figure=snapshot phase=%s seconds=%.1f writes_per_second=%.0f median=%v p99=%v max=%v elections=%d\n", name, took.Seconds(),
		float64(len(all))/took.Seconds(), process.Quantile(all, 0.5), process.Quantile(all, 0.99), all[len(all)-1], process.TermOf(f.t, f.leader)-terms)
}

// join measures the snapshot of a new learner, and the memory of the sender and the receiver.
func (f *snapshotFigure) join(p *process.Process) {
	before := [2]int{process.Memory(f.t, f.leader, "RssAnon"), process.Memory(f.t, f.leader, "VmHWM")}
	p.Launch()
	most := [2]int{}
	f.await(p, 1, func() {
		most[0], most[1] = max(most[0], process.Memory(f.t, f.leader, "RssAnon")), max(most[1], process.Memory(f.t, p, "RssAnon"))
	})
	f.report("join", p, 1)
	fmt.Printf("figure=snapshot memory sender_anon_before_MB=%d sender_anon_most_MB=%d receiver_anon_most_MB=%d sender_hwm_before_MB=%d sender_hwm_MB=%d receiver_hwm_MB=%d\n",
		before[0]>>10, most[0]>>10, most[1]>>10, before[1]>>10, process.Memory(f.t, f.leader, "VmHWM")>>10, process.Memory(f.t, p, "VmHWM")>>10)
}

// cut kills the receiver three times, after each quarter of the snapshot.
func (f *snapshotFigure) cut(p *process.Process) {
	p.Launch()
	for quarter := int64(1); quarter <= 3; quarter++ {
		harness.EventuallyWithin(f.t, 10*harness.Patience, "the next quarter to arrive", func(context.Context) error {
			there, whole := arrived(p)
			if whole == 0 || there < whole*quarter/4 {
				return fmt.Errorf("%d of %d bytes", there, whole)
			}
			return nil
		})
		p.Kill()
		p.Launch()
	}
	f.await(p, 1, func() {})
	f.report("cut", p, 1)
}

// away measures the snapshot of a replica that was stopped while rows changed.
func (f *snapshotFigure) away(p *process.Process, name, rows string) {
	p.Kill()
	<-time.After(2 * time.Second) // the others detect it
	f.leader.Exec("update cities set lat = lat + 1 where " + rows)
	outgrowLog(f.t, f.leader)
	<-time.After(2 * time.Second) // the log is compacted
	before := installed(p)
	skip := len(transfers(f, p))
	f.phase("away_"+name, func() {
		p.Launch()
		f.await(p, before+1, func() {})
	})
	fmt.Printf("figure=snapshot change=%s rows=%d\n", name, f.leader.Value("select count(*) from cities where "+rows))
	f.report("away_"+name, p, skip+1)
}

// await waits until a node has installed count snapshots.
func (f *snapshotFigure) await(p *process.Process, count int, meanwhile func()) {
	f.t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for end := time.Now().Add(10 * time.Minute); installed(p) < count; <-ticker.C {
		if meanwhile(); time.Now().After(end) {
			f.t.Fatalf("no snapshot was installed:\n%s", launch.Tail(p.Logs.String(), 20))
		}
	}
	p.Await()
}

func installed(p *process.Process) int {
	return strings.Count(p.Logs.String(), `msg="snapshot installed"`)
}

var (
	travelled = regexp.MustCompile(`msg="the transfer of a snapshot ended" .*`)
	field     = regexp.MustCompile(`(\w+)=(\S+)`)
)

// transfers returns the log lines of the senders about transfers to a node.
func transfers(f *snapshotFigure, p *process.Process) (all []map[string]string) {
	id := ""
	for _, m := range regexp.MustCompile(`msg="node is up" .*`).FindAllString(p.Logs.String(), -1) {
		for _, kv := range field.FindAllStringSubmatch(m, -1) {
			if kv[1] == "node" {
				id = kv[2]
			}
		}
	}
	for _, sender := range f.nodes {
		for _, line := range travelled.FindAllString(sender.Logs.String(), -1) {
			fields := make(map[string]string)
			for _, kv := range field.FindAllStringSubmatch(line, -1) {
				fields[kv[1]] = kv[2]
			}
			if fields["peer"] == id {
				all = append(all, fields)
			}
		}
	}
	return all
}

// report prints the transfers to a node, beginning with the one at from, and their sum.
func (f *snapshotFigure) report(name string, p *process.Process, from int) {
	f.t.Helper()
	var differing, wire, bytes float64
	var took time.Duration
	number := func(text string) float64 {
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			f.t.Error(err)
		}
		return value
	}
	for _, fields := range transfers(f, p)[from-1:] {
		dur, err := time.ParseDuration(fields["dur"])
		if err != nil {
			f.t.Error(err)
		}
		fmt.Printf("figure=snapshot transfer=%s index=%s bytes=%s differing=%s wire=%s whole=%s seconds=%.2f\n", name, fields["index"], fields["bytes"],
			fields["differing"], fields["wire"], fields["whole"], dur.Seconds())
		differing, wire, took, bytes = differing+number(fields["differing"]), wire+number(fields["wire"]), took+dur, number(fields["bytes"])
	}
	fmt.Printf("figure=snapshot transfer=%s MB=%.1f differing_MB=%.1f wire_MB=%.1f seconds=%.2f MB_per_second=%.0f\n", name, bytes/1e6, differing/1e6, wire/1e6,
		took.Seconds(), differing/1e6/took.Seconds())
}

// arrived returns the number of bytes that a node has stored of an incoming snapshot, and its size.
func arrived(p *process.Process) (there, whole int64) {
	names, err := filepath.Glob(filepath.Join(p.Data, "snapshots", "incoming-*.sqlite"))
	if err != nil || len(names) == 0 {
		return 0, 0
	}
	file, err := os.Stat(names[0])
	if err != nil {
		return 0, 0
	}
	return file.Sys().(*syscall.Stat_t).Blocks * 512, file.Size()
}
