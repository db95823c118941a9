package raft

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	seeds     = flag.Uint64("seeds", 250, "how many seeds TestRandom runs")
	firstSeed = flag.Uint64("seed", 0, "the first of them")
)

// world is a cluster with a random scheduler. The invariants are checked after every event.
type world struct {
	*cluster
	random *rand.Rand
	trace  []string // the newest events, which are printed after a failure

	leaders map[Term]ID
	entries map[EntryID]seenEntry
	votes   map[promise]ID
	chosen  []Entry // the entries that any node has applied, from index 1 on
	reads   map[ReadID]Index
	nextID  uint64
	cut     map[[2]ID]bool
	calm    bool
	// compacts is set if logs are compacted in this world, and compacted after the first compaction: then no new node
	// can join. joined contains all nodes that were added.
	compacts  bool
	joined    map[ID]bool
	compacted bool
	// trouble is the probability of a fault per step in thousandths, and faults contains the weights of the kinds of
	// faults. They are random, so that some runs have no crashes and others mainly crashes.
	trouble int
	faults  [5]int

	// pairs contains the consecutive configurations whose quorums were compared.
	pairs    map[string]bool
	progress map[ID]seenProgress

	// count counts events by name.
	count map[string]int
}

type seenProgress struct {
	starts uint64
	term   Term
	commit Index
}

type promise struct {
	node ID
	term Term
}

type seenEntry struct {
	entry  Entry
	before EntryID
}

func newWorld(t testing.TB, seed uint64) *world {
	w := &world{
		random:  rand.New(rand.NewPCG(seed, 7)),
		leaders: map[Term]ID{}, entries: map[EntryID]seenEntry{}, votes: map[promise]ID{}, reads: map[ReadID]Index{},
		cut: map[[2]ID]bool{}, pairs: map[string]bool{}, progress: map[ID]seenProgress{},
		joined: map[ID]bool{}, count: map[string]int{},
	}
	limits := Config{
		ElectionTicks: 10, HeartbeatTicks: 3, MaxMessageBytes: 200, MaxInflightMessages: 4, MaxInflightBytes: 600,
		MaxUncommittedBytes: 4000, MaxTailBytes: 400, MaxPendingReads: 50, Thrifty: seed%2 == 0,
	}
	w.trouble = w.random.IntN(15)
	w.compacts = w.random.IntN(4) == 0
	for i := range w.faults {
		w.faults[i] = w.random.IntN(10)
	}
	size := 1 + w.random.IntN(5)
	var ids []ID
	for id := range ID(size) {
		ids = append(ids, id+1)
		w.joined[id+1] = true
	}
	w.cluster = newCluster(t, seed*1000, limits, voters(ids...))
	w.cluster.ready, w.cluster.sent, w.cluster.wrote = w.checkReady, w.checkSent, w.checkWrite
	return w
}

func (w *world) note(format string, args ...any) {
	if len(w.trace) >= 60 {
		w.trace = w.trace[1:]
	}
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	for _, line := range w.trace {
		w.t.Log(line)
	}
	w.t.Fatalf(format, args...)
}

// step executes one random event.
func (w *world) step() {
	m := w.members[w.random.IntN(len(w.members))]
	dice := w.random.IntN(1000)
	switch {
	case m.node == nil:
		if dice < 100 {
			w.note("%d starts", m.id)
			m.start(w.t)
		}
	case dice < 250:
		w.tickOne(m)
	case dice < 600:
		w.deliverSome()
	case dice < 750:
		w.finish(m)
	case dice < 900:
		w.process(m)
	case dice < 965:
		w.use(m)
	case dice < 985:
		w.administer(m)
	case !w.calm && dice < 985+w.trouble:
		w.disturb(m)
	}
	w.checkMember(m)
}

// deliverSome delivers a random message, drops it or duplicates it.
func (w *world) deliverSome() {
	if len(w.mail) == 0 {
		return
	}
	i := 0
	if w.random.IntN(3) == 0 {
		i = w.random.IntN(len(w.mail))
	}
	msg := w.mail[i]
	fate := w.random.IntN(100)
	if w.calm {
		fate = 50
	}
	if fate >= 10 {
		w.mail = append(w.mail[:i:i], w.mail[i+1:]...)
	}
	e := msg.Header()
	if fate < 15 && fate >= 10 || w.cut[[2]ID{e.From, e.To}] {
		return
	}
	err := w.deliver(msg)
	w.note("%d->%d %T%+v %v", e.From, e.To, msg, msg, err)
	if to := w.member(e.To); to != nil {
		w.checkMember(to)
	}
}

func (w *world) use(m *member) {
	w.nextID++
	m.node.SetExpecting(w.random.IntN(2) == 0)
	if w.random.IntN(2) == 0 {
		if m.node.Read(ReadID(w.nextID)) == nil {
			w.reads[ReadID(w.nextID)] = Index(len(w.chosen))
		}
		return
	}
	data := make([][]byte, 1+w.random.IntN(3))
	for i := range data {
		data[i] = binary.AppendUvarint(make([]byte, w.random.IntN(60)), w.nextID*10+uint64(i))
	}
	if id, err := m.node.Propose(0, data...); err == nil {
		w.note("%d proposes %s", m.id, id)
	}
}

func (w *world) administer(m *member) {
	other := w.members[w.random.IntN(len(w.members))].id
	switch w.random.IntN(7) {
	case 0, 1, 2, 3:
		change := w.drawChange(m.node.configuration())
		if _, err := m.node.Change(change); err == nil {
			for _, id := range change.AddLearners {
				w.joined[id] = true
			}
			w.note("%d changes the members: %+v", m.id, change)
		}
	case 4:
		if m.node.Transfer(other) == nil {
			w.count["transfers"]++
		}
	case 5:
		if w.compacts && m.applied > 12 && !w.calm && w.everybodyHolds(m, m.applied-6) {
			w.compacted = true
			w.count["compactions"]++
			m.node.Compact(m.applied - 6)
			m.disk.compact(m.applied - 6)
		}
	case 6:
		m.node.Unreachable(other)
	}
}

// drawChange returns a random change of one or several nodes, which may be new.
func (w *world) drawChange(c *Configuration) (change Membership) {
	for range 1 + w.random.IntN(3)*w.random.IntN(2) {
		id := ID(1 + w.random.IntN(len(w.members)+2))
		if slices.Contains(slices.Concat(change.AddLearners, change.Promote, change.Demote, change.Remove), id) {
			continue
		}
		if !c.Member(id) && w.compacted {
			continue // it would need compacted entries
		}
		if w.member(id) == nil {
			if len(w.members) == mostMembers || w.calm {
				continue
			}
			id = ID(len(w.members) + 1)
			w.add(id, w.random.Uint64(), w.members[0].config, disk{}).start(w.t)
		}
		list := &change.AddLearners
		switch leaves := !w.calm && w.random.IntN(4) == 0; {
		case c.Member(id) && leaves:
			list = &change.Remove
		case c.Voter(id) && w.random.IntN(3) > 0:
			continue
		case c.Voter(id):
			list = &change.Demote
		case c.Learner(id):
			list = &change.Promote
		}
		*list = append(*list, id)
	}
	return change
}

// mostMembers is the maximum number of nodes in a world, including removed ones.
const mostMembers = 12

// everybodyHolds reports whether all members have the entries up to index. Only then may they be compacted, because
// this world has no snapshots.
func (w *world) everybodyHolds(by *member, index Index) bool {
	removed := by.node.configurations.activeAt(by.node.log.commit).Configuration.Removed
	for _, m := range w.members {
		if m.applied < index && w.joined[m.id] && !contains(removed, m.id) {
			return false
		}
	}
	return true
}

func (w *world) disturb(m *member) {
	sum := 0
	for _, weight := range w.faults {
		sum += weight
	}
	kind, draw := 0, w.random.IntN(max(sum, 1))
	for kind < len(w.faults)-1 && draw >= w.faults[kind] {
		draw -= w.faults[kind]
		kind++
	}
	switch kind {
	case 0:
		w.crash(m)
	case 1: // a connection, in one or both directions
		from, to := m.id, w.members[w.random.IntN(len(w.members))].id
		w.cut[[2]ID{from, to}] = true
		w.cut[[2]ID{to, from}] = w.random.IntN(2) == 0
	case 2: // all connections of a node, in one or both directions
		deaf := w.random.IntN(3)
		for _, other := range w.members {
			w.cut[[2]ID{other.id, m.id}] = deaf != 1
			w.cut[[2]ID{m.id, other.id}] = deaf != 2
		}
		w.note("%d is cut off, %d", m.id, deaf)
	case 3:
		clear(w.cut)
	case 4:
		m.stalled = w.random.IntN(3) == 0
		m.node.SetFit(w.random.IntN(4) != 0)
	}
}

// crash discards everything that is not durable, and all reads.
func (w *world) crash(m *member) {
	w.count["crashes"]++
	w.note("%d crashes", m.id)
	m.node, m.stalled = nil, false
	if w.random.IntN(4) == 0 {
		w.damage(m)
	}
}

// damage removes acknowledged entries from the disk of m, like the repair of a damaged log: HardState.Acked contains
// the previous end of the log. The other nodes must have all committed entries, so only one node is damaged at a time.
func (w *world) damage(m *member) {
	last := m.disk.log(0)
	if len(last.Configurations) == 0 {
		return
	}
	active := last.Configurations[len(last.Configurations)-1].Configuration
	if len(active.Voters) < 3 {
		return // the others are not a quorum
	}
	for _, other := range w.members {
		behind := active.Voter(other.id) && other.disk.last().Index < Index(len(w.chosen))
		if other.disk.hard.Acked != (EntryID{}) || other != m && behind {
			return
		}
	}
	keep := max(m.applied, m.disk.base.Index) - m.disk.base.Index
	if keep >= Index(len(m.disk.entries)) {
		return
	}
	m.disk.hard.Acked = m.disk.last()
	m.disk.entries = slices.Clone(m.disk.entries[:keep+Index(w.random.IntN(len(m.disk.entries)-int(keep)))])
	w.count["damaged disks"]++
	w.note("%d is damaged: log ends at %s, acked %s", m.id, m.disk.last(), m.disk.hard.Acked)
}

// recover ends all faults and checks that the cluster works: it needs a leader, a write that every member applies, and
// a read.
func (w *world) recover() {
	w.calm = true
	clear(w.cut)
	for _, m := range w.members {
		m.stalled = false
		if m.node == nil {
			m.start(w.t)
		}
		m.node.SetFit(true)
	}
	w.settle(nil)
	for range 30 {
		w.tick(10, nil)
		if w.serves() {
			return
		}
	}
	for _, m := range w.members {
		w.t.Logf("%d: %+v", m.id, m.node.Status())
	}
	w.fail("no recovery")
}

func (w *world) serves() bool {
	leader := w.leader()
	if leader == nil {
		return false
	}
	w.nextID++
	id, err := leader.node.Propose(0, []byte("last"))
	if err != nil || leader.node.Read(ReadID(w.nextID)) != nil {
		return false
	}
	w.reads[ReadID(w.nextID)] = Index(len(w.chosen))
	before := w.count["reads"]
	w.tick(10, nil)
	for _, member := range leader.node.configuration().Members() {
		if w.member(member).applied < id.Index {
			return false
		}
	}
	return w.count["reads"] > before
}

// TestRandom runs clusters of one to five voters, and other nodes that join and replace them, through thousands of
// random events. After each event it checks the properties of paper fig. 3, that promises are durable before they are
// sent, and that no read is stale. At the end the cluster must recover. A failure prints its seed, which reproduces it.
func TestRandom(t *testing.T) {
	total := map[string]int{}
	count := *seeds
	if testing.Short() {
		count = 50
	}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		w := newWorld(t, seed)
		w.note("seed %d", seed)
		for range 6_000 {
			w.step()
		}
		w.recover()
		for name, n := range w.count {
			total[name] += n
		}
	}
	t.Log(total)
	for _, name := range []string{
		"elections", "crashes", "commits", "reads", "configurations", "joint configurations", "truncations", "transfers",
		"loads", "damaged disks", "compactions", "idle ticks",
	} {
		if *firstSeed == 0 && count >= 250 && total[name] < 25 { // other seeds may have few by chance
			t.Errorf("only %d %s: the test has no effect on them", total[name], name)
		}
	}
}
