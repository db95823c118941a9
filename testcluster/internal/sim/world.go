package sim

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// World is a simulated cluster: nodes, network, clients and nemesis. One goroutine executes their events in virtual
// time. Equal Options result in the same sequence of events.
type World struct {
	options Options
	swarm   swarm

	// now is the virtual time since the start. Only run changes it.
	now   time.Duration
	queue eventQueue
	order uint64

	// nodes are all nodes, including removed ones, in ascending order of ids. The first id is 1. Ids are not reused.
	nodes   []*node
	network *network
	clients []*client
	nemesis *nemesis
	checker *checker
	atlas   *Atlas
	history History

	// calm reports whether the phase of faults is over and the liveness phase has begun.
	calm bool
	// idle ends the operations of all clients.
	idle bool
	// stuckStops counts the nodes that have stopped because a disk error prevents the compaction of their full log.
	stuckStops int
	// limping is a node outside the core of the liveness phase whose disk has stalled, or nil.
	limping *node
	// commits are the commit indexes of the leader at the checks of the liveness phase.
	commits []raft.Index
	counts  Counts
	trace   trace
	// violation is the first violation. It ends the run.
	violation *Violation
}

// Options select a world.
type Options struct {
	// Seed seeds all random number generators.
	Seed uint64
	// Duration is the virtual duration of the phase of faults.
	Duration time.Duration
	// Skip reports whether to omit the nemesis action with this number. Each action has its own random number
	// generator, so the others do not change. Shrink uses Skip to find the actions that a failure needs.
	Skip func(action int) bool
	// Trace records the newest events as text.
	Trace bool

	// demand is the number of writes of each client that the liveness phase requires, or 0 for one.
	demand int
	// adjust, if not nil, changes the parameters that were drawn from the seed.
	adjust func(*swarm)
}

// Violation is a violated invariant.
type Violation struct {
	// Invariant is the name of the invariant in doc.go, or "panic" if the code under test has panicked.
	Invariant string
	Seed      uint64
	At        time.Duration
	Text      string
}

// panicked is the Invariant of a panic.
const panicked = "panic"

// String returns one line, "violation seed=… invariant=… at=…: …", or "panic seed=…".
func (v *Violation) String() string {
	if v.Invariant == panicked {
		first, _, _ := strings.Cut(v.Text, "\n")
		return fmt.Sprintf("panic seed=%d at=%v: %s", v.Seed, v.At, first)
	}
	return fmt.Sprintf("violation seed=%d invariant=%s at=%v: %s", v.Seed, v.Invariant, v.At, v.Text)
}

// Counts contains the number of tested events.
type Counts struct {
	Seeds, SimSeconds, Events, Commits, Elections, Crashes, Partitions, DiskFaults, OldDisks, ConfigChanges, Checks int
	// SnapshotCuts is the number of interrupted snapshot transfers. SnapshotBytesKept is the size of the parts that the
	// next transfer did not repeat.
	SnapshotCuts, SnapshotBytesKept int
	// Pipelined is the number of transactions that committed behind a pending command, Conflicts of concurrent ones whose
	// read had changed, and Unchained of those that the chain check refused.
	Pipelined, Conflicts, Unchained int
}

// Add adds the counts of another run.
func (c *Counts) Add(other Counts) {
	for i, sum := range c.fields() {
		*sum += *other.fields()[i]
	}
}

func (c *Counts) fields() []*int {
	return []*int{&c.Seeds, &c.SimSeconds, &c.Events, &c.Commits, &c.Elections, &c.Crashes, &c.Partitions, &c.DiskFaults, &c.OldDisks,
		&c.ConfigChanges, &c.SnapshotCuts, &c.SnapshotBytesKept, &c.Pipelined, &c.Conflicts, &c.Unchained, &c.Checks}
}

func (c Counts) String() string {
	return fmt.Sprintf("seeds=%d sim_seconds=%d events=%d commits=%d elections=%d crashes=%d partitions=%d disk_faults=%d old_disks=%d config_changes=%d snapshot_cuts=%d snapshot_bytes_kept=%d pipelined=%d conflicts=%d unchained=%d checks=%d",
		c.Seeds, c.SimSeconds, c.Events, c.Commits, c.Elections, c.Crashes, c.Partitions, c.DiskFaults, c.OldDisks, c.ConfigChanges,
		c.SnapshotCuts, c.SnapshotBytesKept, c.Pipelined, c.Conflicts, c.Unchained, c.Checks)
}

// Result is the result of a run.
type Result struct {
	// Violation is nil if all invariants held and the cluster recovered.
	Violation *Violation
	Counts    Counts
	// Hash is the hash of all events. It is equal for equal Options.
	Hash uint64
	// Actions is the number of nemesis actions. Trace contains the newest events if Options.Trace is set.
	Actions int
	Trace   []string
}

// Run simulates a world: first the phase of faults, then the liveness phase. At the end it checks the history of the
// clients.
func Run(o Options) Result {
	w := newWorld(o)
	w.guard(func() {
		w.run(o.Duration)
		if w.violation == nil {
			w.checkLiveness()
		}
		if w.violation == nil {
			w.checker.finish()
		}
	})
	w.counts.Seeds, w.counts.SimSeconds = 1, int(w.now/time.Second)
	return Result{
		Violation: w.violation, Counts: w.counts, Hash: w.trace.hash, Actions: w.nemesis.actions, Trace: w.trace.lines(),
	}
}

// guard converts a panic of the code under test to a violation.
func (w *World) guard(do func()) {
	defer func() {
		if p := recover(); p != nil {
			w.fail(panicked, "%v\n%s", p, debug.Stack())
		}
	}()
	do()
}

func newWorld(o Options) *World {
	w := &World{options: o}
	w.trace.keep = o.Trace
	w.swarm = drawSwarm(w.chance("swarm"))
	if o.adjust != nil {
		o.adjust(&w.swarm)
	}
	w.network = newNetwork(w)
	w.nemesis = newNemesis(w)
	w.checker = newChecker(w)
	var voters []raft.ID
	for range w.swarm.voters {
		voters = append(voters, w.addNode().id)
	}
	w.atlas = NewAtlas(voters...)
	w.guard(func() {
		for _, n := range w.nodes {
			n.createLog(voters)
			n.start()
		}
	})
	for range w.swarm.clients {
		w.clients = append(w.clients, newClient(w, len(w.clients)))
	}
	return w
}

// chance returns the random number generator of one part of the world. Additional draws in one part do not affect the
// others.
func (w *World) chance(part string) *rand.Rand {
	h := uint64(14695981039346656037)
	for _, b := range []byte(part) {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return rand.New(rand.NewPCG(w.options.Seed, h))
}

// fail records the first violation.
func (w *World) fail(invariant, format string, args ...any) {
	if w.violation == nil {
		w.violation = &Violation{Invariant: invariant, Seed: w.options.Seed, At: w.now, Text: fmt.Sprintf(format, args...)}
		w.note(0, "VIOLATION of %s: %s", invariant, w.violation.Text)
	}
}

// event is executed at a virtual time. order is unique and ascending, and orders events at the same time.
type event struct {
	at    time.Duration
	order uint64
	do    func()
}

// after schedules an event after a duration.
func (w *World) after(d time.Duration, do func()) {
	w.order++
	w.queue.push(event{w.now + max(d, 0), w.order, do})
}

// run executes all events up to a time.
func (w *World) run(until time.Duration) {
	for w.violation == nil && len(w.queue) > 0 && w.queue[0].at <= until {
		e := w.queue.pop()
		w.now = e.at
		w.counts.Events++
		e.do()
	}
	w.now = until
}

// eventQueue is a heap whose first element is the next event.
type eventQueue []event

func (q eventQueue) before(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}

func (q *eventQueue) push(e event) {
	h := append(*q, e)
	for i := len(h) - 1; i > 0; {
		parent := (i - 1) / 2
		if !h.before(i, parent) {
			break
		}
		h[i], h[parent] = h[parent], h[i]
		i = parent
	}
	*q = h
}

func (q *eventQueue) pop() event {
	h := *q
	top, last := h[0], len(h)-1
	h[0], h[last] = h[last], event{}
	h = h[:last]
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < last; child++ {
			if h.before(child, least) {
				least = child
			}
		}
		if least == i {
			break
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
	*q = h
	return top
}

// exponential returns a random duration with an exponential distribution.
func exponential(chance *rand.Rand, mean time.Duration) time.Duration {
	return time.Duration(chance.ExpFloat64() * float64(mean))
}

// happens returns true with probability p.
func happens(chance *rand.Rand, p float64) bool { return p > 0 && chance.Float64() < p }
