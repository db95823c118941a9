package archive

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

var (
	seeds     = flag.Int("seeds", 6, "number of seeds of TestSim")
	firstSeed = flag.Int("seed", 1, "first seed of TestSim")
)

// The simulation has longer intervals and smaller objects than a node, so that weeks take few steps.
const (
	simInterval  = 10 * time.Minute
	simCheck     = 6 * time.Hour
	simSpanBytes = 4096
	simLasting   = 21 * day
)

// TestSim runs the Uploaders of a cluster for weeks of virtual time, and compares restores with a model of the rows. A third of
// the seeds has a faultless store, a third one that fails, and a third one that also loses and damages objects. Even seeds have
// three databases, of which two are dropped and created again. The others have only default, whose snapshots have another form.
//
// A restore must return exactly the rows of the model or fail, and the next check must report a loss. If nothing was lost, every
// moment must be restorable until it expires. The archive must list each drop, and no event that has not happened, except a
// repeated drop whose first one has expired.
func TestSim(t *testing.T) {
	t.Parallel()
	count := *seeds
	if testing.Short() {
		count = 3 // each kind of store
	}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newWorld(t, seed).run() })
		})
	}
}

// state is the content of the databases after an entry, according to the model.
type state struct {
	index  raft.Index
	time   time.Time
	tables map[string]table // by the name of the database
}

// table is the content of a database. rows is nil until the table is created.
type table struct {
	database model.DatabaseID
	rows     map[int64]string
}

// era is an epoch of the simulated cluster. All its members share one Set.
type era struct {
	*node
	name   string
	began  time.Time
	states []state
}

// world is a simulated cluster with its archive.
type world struct {
	*testing.T
	random        *rand.Rand
	bucket        *bucket
	keep          time.Duration
	fails, losing bool
	several       bool // it has named databases
	members       [3]*member
	// harmed reports that moments may be lost without a fault of the archive.
	harmed bool
	// repeated contains the drops that have failed, with the index of the one that had succeeded.
	repeated map[Event]raft.Index

	mu     sync.Mutex // guards the fields below, the logs of the eras, and the members
	eras   []*era
	leader *member
	// first contains the first snapshot that was stored in each epoch.
	first map[string]Snapshot
}

func newWorld(t *testing.T, seed int) *world {
	w := &world{T: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), bucket: &bucket{objects: memory{}, flipped: map[string]bool{}},
		fails: seed%3 > 0, losing: seed%3 > 1, several: seed%2 == 0, first: map[string]Snapshot{}}
	w.repeated = make(map[Event]raft.Index)
	w.keep = 3*day + w.upTo(5*day)
	n := emptyNode(t, time.Now()).found()
	w.eras = []*era{{n, "0", time.Now(), []state{{n.Set.Applied(), time.Now(), map[string]table{model.DefaultDatabase: {rows: map[int64]string{}}}}}}}
	if w.several {
		w.create("a")
		w.create("b")
	}
	w.startAll()
	return w
}

func (w *world) era() *era { return w.eras[len(w.eras)-1] }

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// upTo returns a random duration in whole milliseconds.
func (w *world) upTo(d time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(d))).Truncate(time.Millisecond)
}

func (w *world) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) run() {
	defer w.stopAll()
	actions := []struct {
		weight  int
		enabled bool
		do      func()
	}{
		{30, true, w.write}, {6, true, w.burst}, {8, true, w.elect}, {4, true, w.replace}, {4, true, w.restart}, {8, true, w.compact},
		{3, w.several, w.recreate}, {1, true, w.recover}, {3, true, w.probe}, {8, w.fails, w.changeWeather}, {2, w.losing, w.overflow}, {3, w.losing, w.harm},
	}
	var choices []func()
	for _, a := range actions {
		if a.enabled {
			choices = append(choices, slices.Repeat([]func(){a.do}, a.weight)...)
		}
	}
	for end := time.Now().Add(simLasting); time.Now().Before(end) && !w.Failed(); w.sleep(time.Minute + w.upTo(10*time.Hour)) {
		if states := w.era().states; time.Since(states[len(states)-1].time) > 12*time.Hour {
			w.write() // a day without writes would delay the expiry
		}
		choices[w.random.IntN(len(choices))]()
	}
	if !w.Failed() {
		w.finish()
	}
}

// change executes one entry, and adds the state after it to the model.
func (w *world) change(f func(e *era, tables map[string]table)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.era()
	tables := maps.Clone(e.states[len(e.states)-1].tables)
	e.now = time.Now()
	f(e, tables)
	e.states = append(e.states, state{raft.Index(len(e.log)), e.now, tables})
	e.executed += longestReplay / 6
}

// write changes a row of a database. Large values are compressible.
func (w *world) write() {
	w.change(func(e *era, tables map[string]table) {
		name := slices.Sorted(maps.Keys(tables))[w.random.IntN(len(tables))]
		id, rows, key := tables[name].database, maps.Clone(tables[name].rows), w.random.Int64N(12)
		switch {
		case rows == nil:
			rows = make(map[int64]string)
			e.runIn(id, "create table t(a integer primary key, b)")
		case w.random.IntN(6) == 0:
			delete(rows, key)
			e.runIn(id, "delete from t where a = ?", key)
		default:
			rows[key] = fmt.Sprint(w.random.Uint32(), strings.Repeat("x", 1500*w.random.IntN(2)))
			e.runIn(id, "replace into t values (?, ?)", key, rows[key])
		}
		tables[name] = table{id, rows}
	})
}

// create creates a database. The entry fails if it exists.
func (w *world) create(name string) {
	w.change(func(e *era, tables map[string]table) {
		_, exists := tables[name]
		if err := e.attempt(creation(name)); exists != (err != nil) {
			w.Fatalf("creating %s: %v", name, err)
		}
		if !exists {
			tables[name] = table{database: model.DatabaseID(len(e.log))}
		}
	})
}

// recreate creates a database again. It drops it before, or tries that twice, or not at all.
func (w *world) recreate() {
	name := []string{"a", "b"}[w.random.IntN(2)]
	states := w.era().states
	old, exists := states[len(states)-1].tables[name]
	for attempts := []int{0, 1, 1, 2}[w.random.IntN(4)]; exists && attempts > 0; attempts-- {
		w.change(func(e *era, tables map[string]table) {
			_, still := tables[name]
			if err := e.attempt(drop(name, old.database)); still != (err == nil) {
				w.Fatalf("dropping %s: %v", name, err)
			}
			if index := raft.Index(len(e.log)); !still {
				w.repeated[Event{index, e.now.UTC(), true, old.database, name}] = index - 1
			}
			delete(tables, name)
		})
		w.sleep(time.Second + w.upTo([]time.Duration{time.Minute, 2 * simCheck}[w.random.IntN(2)]))
	}
	w.create(name)
}

// burst writes enough for a merge, and sometimes more than a span holds between two uploads.
func (w *world) burst() {
	pause := []time.Duration{time.Minute, 2 * simInterval}[w.random.IntN(2)]
	for range 14 {
		w.write()
		w.sleep(time.Second + w.upTo(pause))
	}
}

// member is the Source of a simulated node.
type member struct {
	*node
	world     *world
	uploader  *Uploader
	compacted raft.Index
	stop      func()
}

func (m *member) Leading() (leading bool) {
	m.world.locked(func() { leading = m.world.leader == m })
	return leading
}

func (m *member) Executed() (d time.Duration) {
	m.world.locked(func() { d = m.executed })
	return d
}

func (m *member) Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	if first <= m.compacted {
		return nil, wal.ErrCompacted
	}
	return m.node.Entries(first, last, maxBytes)
}

// start starts a node whose log begins after an entry.
func (w *world) start(i int, compacted raft.Index) {
	m := &member{node: w.era().node, world: w, compacted: compacted}
	now := func() time.Time {
		if !m.Leading() {
			return time.Time{}
		}
		return time.Now()
	}
	m.uploader = NewUploader(Config{Store: observed{remote{w.bucket, time.Second}, w}, Source: m, Cluster: "c", Epoch: w.era().name,
		Interval: simInterval, SnapshotInterval: simCheck, Keep: w.keep, Now: now, Databases: m.Databases})
	m.uploader.spanBytes = simSpanBytes
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { m.uploader.Run(ctx) })
	m.stop = func() {
		cancel()
		running.Wait()
	}
	w.members[i] = m
	w.sleep(time.Second + w.upTo(time.Second))
}

func (w *world) startAll() {
	for i := range w.members {
		w.start(i, 0)
	}
	w.elect()
}

func (w *world) stopAll() {
	for _, m := range w.members {
		m.stop()
	}
}

func (w *world) elect() { w.lead(w.members[w.random.IntN(len(w.members))]) }

func (w *world) lead(m *member) {
	w.harmed = w.harmed || m.compacted > w.highest(w.era(), logDir)
	w.locked(func() { w.leader = m })
}

// replace exchanges a follower for a new node, which joins by a snapshot and soon becomes the leader.
func (w *world) replace() {
	i := slices.IndexFunc(w.members[:], func(m *member) bool { return !m.Leading() })
	w.members[i].stop()
	w.write()
	w.start(i, w.era().Set.Applied())
	w.sleep(3 * simInterval)
	w.write()
	w.lead(w.members[i])
	_ = w.restore(w.bucket, nil, Target{Time: time.Now()}) // the last write is not archived yet, so no older state may be returned
}

// restart kills a node, in whatever call it is, and starts it again.
func (w *world) restart() {
	i := w.random.IntN(len(w.members))
	w.sleep(w.upTo(simInterval))
	w.members[i].stop()
	w.start(i, w.members[i].compacted)
	w.elect()
}

// compact removes the entries from the logs that their nodes take for archived.
func (w *world) compact() {
	for _, m := range w.members {
		archived := m.uploader.Status().Archived
		w.locked(func() { m.compacted = max(m.compacted, archived) })
	}
}

// overflow removes all entries from the logs, as their limit does.
func (w *world) overflow() {
	w.write()
	w.harmed = true
	w.locked(func() {
		for _, m := range w.members {
			m.compacted = m.Set.Applied()
		}
	})
}

// recover begins an epoch with a survivor that lacks the newest entries.
func (w *world) recover() {
	w.stopAll()
	w.sleep(time.Minute + w.upTo(time.Hour))
	old := w.era()
	states := slices.Clone(old.states[:max(1, len(old.states)-w.random.IntN(4))])
	last := states[len(states)-1]
	e := &era{node: emptyNode(w.T, time.Now()), name: fmt.Sprintf("%d-%016x", len(w.eras), w.random.Uint64()), began: time.Now()}
	for e.log = slices.Clone(old.log[:last.index]); e.Set.Applied() < last.index; {
		if _, err := e.Apply(e.log[e.Set.Applied():]); err != nil {
			w.Fatal(err)
		}
	}
	e.apply(&commandpb.Command{Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Epoch: e.name,
		Survivor: &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte("key")}}}})
	e.states = append(states, state{e.Set.Applied(), e.began, last.tables})
	w.locked(func() { w.eras = append(w.eras, e) })
	w.startAll()
}

func (w *world) changeWeather() {
	next := weather(w.random.IntN(2 * int(weathers)))
	if next >= weathers || next == corrupting && !w.losing {
		next = fair
	}
	w.harmed = w.harmed || next == corrupting
	w.bucket.locked(func() { w.bucket.weather = next })
}

// observed is the store of a member. It checks and notes what is stored.
type observed struct {
	Store
	world *world
}

func (o observed) Put(ctx context.Context, name string, content []byte) error {
	if log := new(archivepb.Log); kindOf(name) == "log" {
		if err := decode(content, log); err != nil || proto.Size(log) > 2*simSpanBytes {
			o.world.Errorf("%s has %d bytes without compression, which exceeds the limit of a reader: %v", name, proto.Size(log), err)
		}
	}
	err := o.Store.Put(ctx, name, content)
	if h := historiesOf([]Object{{Name: name}}); err == nil && len(h) > 0 && len(h[0].Snapshots) > 0 {
		o.world.locked(func() {
			if _, known := o.world.first[h[0].Epoch]; !known {
				o.world.first[h[0].Epoch] = h[0].Snapshots[0]
			}
		})
	}
	return err
}

// rowsOf returns the content of all databases in the form of state.String.
func rowsOf(t *testing.T, set *engine.Set) string {
	var lines []string
	for _, d := range set.Databases() {
		e, err := set.Engine(d.ID)
		if err != nil {
			t.Fatal(err)
		}
		var rows any = "no table"
		if value(t, e, "select count(*) from sqlite_schema where name = 't'") == int64(1) {
			rows = value(t, e, "select coalesce(group_concat(a || '=' || rtrim(b, 'x') || '/' || length(b) || ' ', '' order by a), '') from t")
		}
		lines = append(lines, fmt.Sprintf("\n%s %d: %v", d.Name, d.ID, rows))
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func (s state) String() (text string) {
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		rows := s.tables[name].rows
		if text += fmt.Sprintf("\n%s %d: ", name, s.tables[name].database); rows == nil {
			text += "no table"
		}
		for _, key := range slices.Sorted(maps.Keys(rows)) {
			text += fmt.Sprintf("%d=%s/%d ", key, strings.TrimRight(rows[key], "x"), len(rows[key]))
		}
	}
	return text
}
