package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	chunks "github.com/rsqld/rsqld/snapshot"
)

const (
	// T is the election timeout. ticksPerT and heartbeatTicks are the election timeout and the heartbeat interval in
	// ticks.
	T              = replica.DefaultElectionTimeout
	ticksPerT      = 15
	heartbeatTicks = 7
	// patientTimeout is the election timeout of the node swarm.patient.
	patientTimeout = 8 * T
	// turnDelay is the maximum time until a process handles an event.
	turnDelay = 20 * time.Microsecond
	// applyDelay is the mean time of a step of the state machine.
	applyDelay = 200 * time.Microsecond
	// maxMail is the maximum number of messages that wait for a process. Further ones are dropped (see
	// replica.Limits.MaxInboxMessages).
	maxMail = 4096
	// roomRetry is the pause after a write that failed because the disk was full.
	roomRetry = 200 * time.Millisecond
	// logDir is the directory of the log on a node's disk.
	logDir = "/wal"
)

// cluster is the cluster id in all logs.
var cluster = [16]byte{'s', 'i', 'm'}

// node is one member: a disk and a state machine, which remain after a crash, and a process. The process is the real
// one without goroutines: replica.Handler, replica.Applier and wal.WAL. node implements the handler's Environment.
type node struct {
	world  *World
	id     raft.ID
	chance *rand.Rand

	disk    *Disk
	machine *machine
	// shadow is the expected content of the log, and durable the part that must be on the disk (shadow.go).
	shadow, durable shadow
	// promised contains the votes and acknowledgements that all processes of this node have sent.
	promised promises

	// old is an earlier image of disk and machine, or nil. regain is the index up to which the log must be complete
	// again after it was restored.
	old    *diskImage
	regain raft.Index

	// repairing is a failed repair of the log that may have taken effect, or nil.
	repairing *wal.Repaired
	// unnoticed reports whether the disk was damaged and not read since.
	unnoticed bool
	// life is the number of the process. Events of earlier processes are ignored.
	life uint64
	up   bool
	// out is the reason why the node never starts again, because it was removed or its disk is lost, or "".
	out string
	// rate is the speed of the node's clock relative to virtual time, and skew its initial offset.
	rate float64
	skew time.Duration
	// paused is the end of the current pause of the process. Its messages wait until then.
	paused time.Duration

	handler *replica.Handler
	applier *replica.Applier
	waiters *replica.Waiters
	log     *wal.WAL
	// retention decides which entries the log keeps. cutting reports whether a compaction is scheduled.
	retention *replica.Retention
	cutting   bool

	mail      []raft.Message
	proposals []*replica.Proposal
	reads     []*replica.ReadRound
	// speculation contains the commands of clients that have no result yet.
	speculation speculation
	// waiting are the reads that wait until their index is applied.
	waiting []pendingRead
	tick    bool
	turning bool

	// queue are the waiting writes, and writing those in progress. After a crash, the latter may or may not be durable.
	queue, writing []*raft.Write
	mark, busy     bool
	applying       bool
	// restoring reports whether a snapshot is replacing the state machine.
	restoring bool
	// installing sends the result of the current installation to the sender of the snapshot. arrivals stores the next
	// snapshot during its transfer.
	installing func(error)
	arrivals   *chunks.Arrivals
	// role and term are as of the last check.
	role    raft.Role
	term    raft.Term
	contact contact
	// roundTrips are the measured distances of the peers.
	roundTrips map[raft.ID]*roundTrips
	// cursed is the term in which the nemesis waits for this leader's first commit, or 0.
	cursed raft.Term
	// commit is the newest index that the core has passed to the state machine.
	commit raft.Index
}

// addNode adds a node with an empty disk.
func (w *World) addNode() *node {
	id := raft.ID(len(w.nodes) + 1)
	n := &node{
		world: w, id: id, chance: w.chance(fmt.Sprint("node ", id)),
		disk: NewDisk(w.options.Seed<<8 | uint64(id)), promised: promises{votes: map[raft.Term]raft.ID{}},
	}
	n.machine = newMachine(n)
	n.rate = 1 + (2*n.chance.Float64()-1)*w.swarm.drift
	n.skew = time.Duration(n.chance.Int64N(int64(time.Hour)))
	w.nodes = append(w.nodes, n)
	return n
}

func (w *World) node(id raft.ID) *node { return w.nodes[id-1] }

func (n *node) options() wal.Options {
	s, life := &n.world.swarm, n.life
	return wal.Options{
		Files: n.disk.Mount(), Dir: logDir, Cluster: cluster, Node: n.id,
		SegmentSize: s.segment, CacheBytes: s.cache, Seed: n.world.options.Seed ^ uint64(n.id)<<32 ^ n.life,
		Schedule: func(after time.Duration, do func()) { n.later(life, after, do) },
	}
}

// later schedules an event of a process. The event is dropped if the process has ended.
func (n *node) later(life uint64, after time.Duration, do func()) {
	n.world.after(after, func() {
		if n.life == life && n.up {
			do()
			n.check()
		}
	})
}

// createLog creates the log of a new node. The log of a founding voter contains the first configuration, others are
// empty.
func (n *node) createLog(voters []raft.ID) {
	log, err := wal.Create(n.options())
	if err == nil && len(voters) > 0 {
		first := raft.Write{Seq: 1, HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{founding(voters)}}
		err = log.Append(&first)
		n.shadow.apply(n.world, &first)
		n.durable.apply(n.world, &first)
	}
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		panic(fmt.Sprintf("sim: creating the log of node %d on an intact disk: %v", n.id, err))
	}
	n.disk.Kill()
}

func founding(voters []raft.ID) raft.Entry {
	encoded, err := raft.Configuration{Voters: voters}.AppendBinary(nil)
	if err != nil {
		panic(err)
	}
	return raft.Entry{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryConfiguration, Data: encoded}
}

// check checks the process after each of its events.
func (n *node) check() {
	switch {
	case !n.up:
	case n.disk.Dead():
		n.end(true)
	case n.handler.Err() != nil:
		removed := errors.Is(n.handler.Err(), replica.ErrRemoved)
		n.end(false)
		if removed {
			n.out = "it was removed"
		}
	default:
		n.world.checker.process(n)
	}
}

// tickLater schedules the ticks of the process by its own clock.
func (n *node) tickLater(life uint64) {
	n.later(life, time.Duration(float64(replica.Tick)/n.rate), func() {
		n.tickLater(life)
		n.tick = true
		n.turn()
		if n.up && n.world.now >= n.paused {
			n.world.checker.ticked(n)
		}
	})
}

// receive queues a message from the network.
func (n *node) receive(m raft.Message) {
	if n.up && len(n.mail) < maxMail {
		n.mail = append(n.mail, m)
		n.wake()
	}
}

// wake schedules a turn of the process.
func (n *node) wake() {
	if !n.turning {
		n.turning = true
		n.later(n.life, 1+time.Duration(n.chance.Int64N(int64(turnDelay))), func() {
			n.turning = false
			n.turn()
		})
	}
}

// turn is a turn of the loop of replica.Replica: it handles all waiting events, and then a tick if one is due.
func (n *node) turn() {
	if n.world.now < n.paused {
		if !n.turning {
			n.turning = true
			n.later(n.life, n.paused-n.world.now, func() {
				n.turning = false
				n.turn()
			})
		}
		return
	}
	mail, proposals, reads, tick := n.mail, n.proposals, n.reads, n.tick
	n.mail, n.proposals, n.reads, n.tick = nil, nil, nil, false
	n.handler.Applied(n.applier.Applied())
	n.handler.SetExpecting(len(n.waiting) > 0)
	n.watchLimit()
	for _, m := range mail {
		n.contact.receive(n.world.now, m.Header().From)
		if ack, is := m.(raft.AppendAck); is {
			n.world.checker.answered(ack)
		}
		// Stale messages are normal in a network.
		if err := n.handler.Step(m); errors.Is(err, raft.ErrMalformed) {
			n.world.fail("well-formed", "node %d receives %+v: %v", n.id, m, err)
		}
	}
	if n.handler.AcceptsProposals() {
		n.handler.Propose(proposals)
	} else {
		n.proposals = append(proposals, n.proposals...)
	}
	for _, r := range reads {
		n.handler.Read(r)
	}
	if tick {
		n.handler.Room(n.log.Spare())
		n.handler.Tick()
	}
	n.handler.Process()
}

// Now returns the time of the node's clock, which runs at a wrong rate and differs from the clocks of other nodes.
func (n *node) Now() time.Time {
	return time.Unix(0, 0).Add(n.skew + time.Duration(float64(n.world.now)*n.rate))
}

// Send implements raft.Transport.
func (n *node) Send(m raft.Message) {
	n.world.checker.sent(n, m)
	n.world.network.send(m)
}

// Write implements replica.Writer.
func (n *node) Write(w *raft.Write) {
	n.world.checker.queued(n, w)
	n.shadow.apply(n.world, w)
	n.queue = append(n.queue, w)
	n.work()
}

// Mark implements replica.Writer.
func (n *node) Mark() {
	n.mark = true
	n.work()
}

// work starts the next write. The log is called when the write completes: a crash before leaves no part of it, and the
// disk simulates crashes during the call.
func (n *node) work() {
	if n.busy || len(n.queue) == 0 && !n.mark {
		return
	}
	n.busy = true
	count := n.burst()
	n.writing, n.queue = n.queue[:count:count], n.queue[count:]
	kind := DiskSync
	if len(n.writing) == 0 {
		kind = DiskTransfer
	}
	n.later(n.life, n.disk.Latency(kind, n.world.now), n.flush)
}

func (n *node) flush() {
	var err error
	if len(n.writing) > 0 {
		err = n.log.Append(n.writing...)
	} else {
		err = n.log.Mark()
	}
	switch {
	case n.disk.Dead():
		return
	case errors.Is(err, wal.ErrNoRoom):
		// For the handler, the disk is stalled until it has space.
		n.later(n.life, roomRetry, n.flush)
		return
	case err != nil:
		// The content of the disk is unknown, so writing keeps its value until the recovery.
		n.handler.Written(0, err)
		return
	case len(n.writing) > 0:
		for _, w := range n.writing {
			n.durable.apply(n.world, w)
			n.world.checker.written(n, w)
		}
		n.heal()
		n.world.checker.limited(n)
		last := n.writing[len(n.writing)-1].Seq
		n.writing = nil
		n.handler.Written(last, nil)
	default:
		n.mark = false
	}
	n.busy = false
	n.work()
	n.processUnlessPaused()
}

// heal informs the atlas when the log contains all acknowledged entries again.
func (n *node) heal() {
	if len(n.world.atlas.Lost(n.id)) > 0 && !n.unnoticed && n.durable.hard.Acked == (raft.EntryID{}) &&
		n.durable.last().Index >= n.regain {
		n.regain = 0
		n.world.atlas.Healed(n.id)
	}
}

// processUnlessPaused executes the output that an event has caused. During a pause it schedules a turn instead.
func (n *node) processUnlessPaused() {
	if n.world.now < n.paused {
		n.wake()
		return
	}
	n.handler.Process()
}

// Load implements replica.Loader.
func (n *node) Load(load raft.LoadRange) {
	n.later(n.life, n.disk.Latency(DiskTransfer, n.world.now), func() {
		entries, err := n.log.Entries(load.Range.First, load.Range.Last, load.MaxBytes)
		n.handler.Loaded(load, entries, err)
		n.processUnlessPaused()
	})
}

// Commit implements replica.Committer.
func (n *node) Commit(index raft.Index) {
	n.world.checker.committed(n, index)
	n.applier.Commit(index)
	n.apply()
}

// Retry implements replica.Committer.
func (n *node) Retry() { n.apply() }

// apply schedules the next step of the state machine.
func (n *node) apply() {
	if n.applying || n.restoring {
		return
	}
	n.applying = true
	n.later(n.life, exponential(n.chance, applyDelay), func() {
		n.applying = false
		if n.restoring {
			return
		}
		more, err := n.applier.Step()
		if err != nil {
			n.handler.ApplyFailed(err)
		} else if n.handler.ApplyErr() != nil {
			n.handler.ApplyResumed()
		}
		n.handler.Applied(n.applier.Applied())
		if more {
			n.apply()
		}
		n.world.serveReads(n)
		n.processUnlessPaused()
	})
}

// propose queues a proposal.
func (n *node) propose(p *replica.Proposal) {
	n.proposals = append(n.proposals, p)
	n.wake()
}

// read queues a request for the index of a linearizable read.
func (n *node) read(r *replica.ReadRound) {
	n.reads = append(n.reads, r)
	n.wake()
}
