package raft

import (
	"fmt"
	"math/rand/v2"

	"github.com/rsqld/rsqld/raft/quorum"
)

// Node is the consensus state of one member. Its behavior depends on the arguments of New and on the calls made, and on
// nothing else. It is not safe for concurrent use.
type Node struct {
	config Config
	random *rand.Rand
	// fit is false while the driver forbids this node to lead (SetFit).
	fit bool

	// hard is the current hard state, handed the one in the newest Write, and durable the newest one that the driver
	// has confirmed. Messages that promise something wait until the write that holds the promise is durable.
	hard, handed, durable HardState
	// seq is the number of the newest Write. writes are those that are not confirmed yet, oldest first.
	seq    Seq
	writes []pendingWrite

	log            log
	configurations configurations
	// known is the newest entry that a leader reported as committed. The log may lack it.
	known EntryID
	// diverged is set when this node has another history than a leader (rollback.go). Entries with equal ids may then
	// differ, so only a snapshot that replaces the whole log clears it.
	diverged bool
	// rival is a leader with another history that no majority is known to follow, or 0. It gets no answer and no vote.
	rival ID
	// chosen is the newest term whose leader a majority is known to follow.
	chosen Term
	// voters are the ids of the active configuration whose votes count.
	voters []ID

	role   Role
	leader ID // 0: not known
	// announced is the last RoleChanged emitted, without its cause.
	announced RoleChanged
	// now counts ticks; it is the only clock.
	now uint64
	// elapsed is the time since the election timer was reset. It fires at timeout, drawn anew at each reset.
	elapsed, timeout int
	// electionTicks is T (timeout.go). roundTrips are the measured distances to other nodes. adoptedTicks is T of
	// the last leader, or of the candidate that received this node's vote if that is longer, and 0 on a leader.
	electionTicks int
	roundTrips    []roundTrip
	adoptedTicks  int
	// heartbeatElapsed is the time since requests were last repeated, on a leader: since the last heartbeats.
	heartbeatElapsed int
	// contact is the time since the last message from the leader. It is not used on a leader.
	contact int
	// removedAt is the index of a configuration without this node, as reported by a peer, or 0.
	removedAt Index
	// installing is the snapshot that is replacing the state machine, or nil. beginning is the new base of the log
	// after an installation, until a Write holds it, or nil.
	installing, beginning *Base
	// needSnapshot reports whether the state machine cannot follow the log (NeedSnapshot).
	needSnapshot bool
	// expecting reports whether clients of this node wait for entries (SetExpecting). reportedExpecting is its value in
	// the last acknowledgement.
	expecting, reportedExpecting bool

	// ballots holds the answers in the current election. It is never iterated: the order of a map is random.
	ballots map[ID]quorum.Answer
	// transferred marks an election that the former leader requested. yielded reports whether this node has ended a
	// pre-election in favor of another node since it knew a leader.
	transferred, yielded bool
	lead                 leadership // zero unless leading
	reads                reads
	out                  outbox
}

// New returns a node in the state of its last durable write. hard and from come from the recovery of the log, applied
// comes from the state machine. New copies the slices of from, but not the data of its entries. It returns an error if
// the arguments contradict each other.
func New(config Config, hard HardState, from Log, applied Index) (*Node, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("starting node: %w", err)
	}
	n := &Node{config: config, fit: true, hard: hard, handed: hard, durable: hard, electionTicks: config.ElectionTicks}
	n.random = rand.New(rand.NewPCG(config.Seed, uint64(config.ID)))
	if n.log, err = newLog(from, applied, config.MaxTailBytes); err != nil {
		return nil, fmt.Errorf("starting node %d: %w", config.ID, err)
	}
	if n.configurations, err = newConfigurations(from); err != nil {
		return nil, fmt.Errorf("starting node %d: %w", config.ID, err)
	}
	if hard.Term < n.log.last.Term {
		return nil, fmt.Errorf("starting node %d: log ends at %s, but the hard state's term is %d",
			config.ID, n.log.last, hard.Term)
	}
	n.voters = n.configuration().voters()
	if n.repairing() && n.onlyVoter() {
		return nil, fmt.Errorf("starting node %d: log ends at %s, but %s was acknowledged and no other voter has it: %w",
			config.ID, n.log.last, hard.Acked, ErrLost)
	}
	n.reads.seq = n.random.Uint64() >> 1
	n.resetTimer()
	if n.onlyVoter() && n.mayCampaign() {
		n.campaign(false, "only voter")
	}
	return n, nil
}

// Tick advances the time by one tick.
func (n *Node) Tick() {
	n.now++
	n.elapsed++
	n.contact++
	n.heartbeatElapsed++
	repeat := n.heartbeatElapsed >= n.heartbeatTicks()
	if repeat {
		n.heartbeatElapsed = 0
	}
	if n.role == Leader {
		n.tickLeader(repeat)
		return
	}
	if n.elapsed >= n.timeout {
		n.electionTimeout()
		return
	}
	if repeat {
		n.repeatVotes()
		n.repeatReads()
	}
}

// Applied reports that the state machine holds all entries up to index.
func (n *Node) Applied(index Index) {
	if index > n.log.handed {
		panic(fmt.Sprintf("raft: index %d is applied, but only %d was handed out", index, n.log.handed))
	}
	n.log.applied = max(n.log.applied, index)
}

// Compact removes the entries up to index, as far as they are applied, and returns the last index removed. The driver
// may then delete them from the durable log. Peers that need them get a snapshot, or are stranded without
// Config.Snapshots. The driver decides how long the log keeps entries for peers (PeerStatus.Has): a peer that receives
// a snapshot needs the entries that follow it, or else another snapshot.
func (n *Node) Compact(index Index) Index {
	index = min(index, n.log.applied, n.log.stable)
	if n.installing != nil || index <= n.log.base.Index {
		return n.log.base.Index
	}
	n.log.compact(index)
	n.configurations.compact(index)
	return index
}

// SetFit sets whether this node may lead. An unfit node votes and acknowledges entries, but does not campaign. A leader
// that becomes unfit transfers its leadership, or steps down if no voter can take over.
func (n *Node) SetFit(fit bool) {
	n.fit = fit
	switch {
	case fit || n.role == Follower:
		if fit && n.role == Follower && n.onlyVoter() && n.mayCampaign() {
			n.campaign(false, "only voter")
		}
	case n.role == Leader && n.Transfer(0) == nil:
	case n.role == Leader && n.lead.transferee != 0:
	default:
		n.becomeFollower(n.hard.Term, 0, "unfit to lead")
	}
}

// Status returns a copy of the node's state.
func (n *Node) Status() Status {
	active := n.configurations.active()
	s := Status{
		ID: n.config.ID, Role: n.role, Term: n.hard.Term, Leader: n.leader, Vote: n.hard.Vote, Fit: n.fit,
		Commit: n.log.commit, Applied: n.log.applied,
		First: n.log.base.Index + 1, Last: n.log.last, Stable: n.log.stable,
		Configuration: active.Configuration, ConfigurationIndex: active.Index,
		Diverged: n.diverged, Transferring: n.lead.transferee, ContactTicks: n.contact, ElectionTicks: n.electionTicks,
	}
	if n.role == Leader {
		s.ContactTicks = n.quorumSilence()
		s.Peers = n.peerStatus()
	}
	return s
}

// configuration returns the active configuration, which the caller must not modify.
func (n *Node) configuration() *Configuration { return &n.configurations.active().Configuration }

// onlyVoter reports whether this node alone is a quorum.
func (n *Node) onlyVoter() bool { return len(n.voters) == 1 && n.voters[0] == n.config.ID }

// appendEntries appends to the log in memory and activates the configurations among the entries, which the caller has
// validated.
func (n *Node) appendEntries(entries []Entry) {
	n.log.append(entries)
	changed := false
	for i := range entries {
		if entries[i].Kind != EntryConfiguration {
			continue
		}
		next, err := DecodeConfiguration(entries[i].Data)
		if err != nil {
			panic(fmt.Sprintf("raft: unchecked entry %s: %v", entries[i].ID, err))
		}
		n.configurations.push(ConfigurationAt{Index: entries[i].ID.Index, Configuration: next})
		changed = true
	}
	if changed {
		n.configurationChanged()
	}
	n.finishRepair()
}

// Settled reports whether all entries in the log of this leader are committed. It returns true on other nodes.
func (n *Node) Settled() bool { return n.lead.uncommitted == 0 }

// cutLog removes the entries from index on, which conflict with the leader's.
func (n *Node) cutLog(index Index) {
	term, _ := n.log.term(index)
	n.emit(Truncated{From: EntryID{Term: term, Index: index}, Last: n.log.last.Index})
	n.log.cut(index)
	for i := range n.writes {
		n.writes[i].last = min(n.writes[i].last, index-1)
	}
	if n.configurations.cut(index) {
		n.configurationChanged()
	}
}

// configurationChanged updates what depends on the active configuration.
func (n *Node) configurationChanged() {
	active := n.configurations.active()
	n.voters = active.Configuration.voters()
	n.updateTimeout()
	n.emit(ConfigurationChanged{Index: active.Index, Configuration: active.Configuration})
	if n.role == Leader {
		n.reconcilePeers()
	}
}

// commitTo raises the commit index.
func (n *Node) commitTo(index Index) {
	if index <= n.log.commit {
		return
	}
	if index > n.log.last.Index {
		panic(fmt.Sprintf("raft: commit %d beyond the log's last %s", index, n.log.last))
	}
	before := n.configurations.activeAt(n.log.commit)
	if n.role == Leader {
		n.lead.uncommitted -= n.log.bytes(n.log.commit+1, index)
	}
	n.log.commit = index
	n.log.trim()
	after := n.configurations.activeAt(index)
	if before.Index != after.Index {
		n.configurationCommitted(&before.Configuration, after)
	}
	n.leaveJoint()
}

// Status is a copy of a Node's state for operators, metrics and tests.
type Status struct {
	ID     ID
	Role   Role
	Term   Term
	Leader ID // 0: not known
	Vote   ID
	Fit    bool
	// Commit and Applied are the newest committed and the newest applied index.
	Commit, Applied Index
	// First is the oldest index held; Last the newest entry, durable or not; Stable the newest durable index.
	First  Index
	Last   EntryID
	Stable Index
	// Configuration is the active configuration. Its entry at ConfigurationIndex may be uncommitted.
	Configuration      Configuration
	ConfigurationIndex Index
	// Diverged reports whether this node has another history than the leader. It needs a snapshot.
	Diverged bool
	// Transferring is the target of the current leadership transfer, or 0.
	Transferring ID
	// ContactTicks is the time since the last contact with a quorum (on a leader) or with a leader (on other nodes).
	ContactTicks int
	// ElectionTicks is the current election timeout T of this node.
	ElectionTicks int
	// Peers are the other members, by id. Only a leader has them.
	Peers []PeerStatus
}

// PeerStatus is the leader's state of a peer.
type PeerStatus struct {
	ID ID
	// Match is the newest index known to be durable at the peer, Next the next one to send.
	Match, Next Index
	// Has is the newest index up to which the peer needs no entries: Match, or the index that its next snapshot covers.
	Has Index
	// State is "probe", "replicate", "stranded" (the peer needs entries that the log does not hold) or "snapshot" (the
	// peer is receiving a snapshot).
	State string
	// SinceAck is the time since its last answer, in ticks. Alive reports whether the peer has answered within the
	// election timeout, or within three round trips if that is longer.
	SinceAck int
	Alive    bool
	// Learner reports whether the peer is a learner, CaughtUp whether it may be promoted.
	Learner, CaughtUp bool
	// Snapshots counts the snapshots that the peer has installed since it last caught up with the log. More than one
	// mean that the log is compacted faster than snapshots arrive.
	Snapshots int
	// Inflight and InflightBytes measure the Appends that are not acknowledged yet.
	Inflight, InflightBytes int
}
