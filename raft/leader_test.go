package raft

import (
	"errors"
	"testing"
)

// A leader steps down 6T after the last answer that completed a quorum, and no later. Rejections count as answers.
func TestCheckQuorumTakesSixT(t *testing.T) {
	_, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	for range 7 {
		m.node.Tick()
	}
	step(t, m, AppendAck{Envelope: Envelope{3, 1, 2}, Rejected: true, Prev: 1})
	for range 59 {
		m.node.Tick()
	}
	if m.node.role != Leader || m.node.Status().ContactTicks != 59 {
		t.Fatalf("after 6T-1 ticks: %s, contact %d ticks ago", m.node.role, m.node.Status().ContactTicks)
	}
	m.node.Tick()
	if m.node.role != Follower {
		t.Fatal("it is still leader after 6T ticks")
	}
}

// Answers of learners do not count for CheckQuorum.
func TestLearnersAreNoQuorum(t *testing.T) {
	_, m := lead(t, Configuration{Voters: []ID{1, 2}, Learners: []ID{3}}, HardState{Term: 1})
	for range 60 {
		m.node.Tick()
		_ = m.node.Step(HeartbeatAck{Envelope: Envelope{3, 1, 2}}) // stale in the last round
	}
	if m.node.role == Leader {
		t.Error("a learner counts as a quorum")
	}
}

// A heartbeat contains the newest entry that the peer has acknowledged, because the rest of its log may be from another
// leader.
func TestHeartbeatNamesWhatIsAcknowledged(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2})
	for range 3 {
		m.node.Tick()
	}
	for _, msg := range run(cl) {
		if beat, ok := msg.(Heartbeat); ok {
			if want := map[ID]EntryID{2: {2, 2}}[beat.To]; beat.Match != want || beat.Commit != (EntryID{2, 2}) {
				t.Errorf("heartbeat to %d has match %s and commit %s, want %s and 2/2", beat.To, beat.Match, beat.Commit, want)
			}
		}
	}
}

// Entries of older terms are not committed by counting replicas (fig. 8; canonical/raft#220).
func TestOldTermsAreNotCounted(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 3}, 2)
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 4}, Match: 2})
	if m.node.log.commit != 0 {
		t.Fatalf("commit is %d, want 0: entry 2/2 is of an older term", m.node.log.commit)
	}
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 4}, Match: 3})
	if m.node.log.commit != 3 {
		t.Errorf("commit is %d, want 3", m.node.log.commit)
	}
}

// A leader counts itself only for entries that are durable on its own disk (§10.2.1).
func TestLeaderCountsItsDisk(t *testing.T) {
	cl, m := lead(t, voters(1, 2), HardState{Term: 1})
	m.stalled = true
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2})
	if m.node.log.commit != 0 {
		t.Errorf("commit is %d before the leader's own write", m.node.log.commit)
	}
	m.stalled = false
	run(cl)
	if m.node.log.commit != 2 {
		t.Errorf("commit is %d after it, want 2", m.node.log.commit)
	}
}

// A follower whose clients wait for entries learns the commit index immediately, others within a tick.
func TestCommitIsPushed(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2}, AppendAck{Envelope: Envelope{3, 1, 2}, Match: 2, Expecting: true})
	for _, to := range []ID{3, 2} {
		if beat := only[Heartbeat](t, run(cl)); beat.To != to || beat.Commit != (EntryID{2, 2}) || beat.Match != beat.Commit {
			t.Errorf("got %+v, want commit 2 for node %d", beat, to)
		}
		if idle := m.node.IdleTicks(); to == 3 && idle != 1 {
			t.Errorf("the next tick is due after %d ticks", idle)
		}
		m.node.Tick()
	}
}

// Proposals before one Ready are sent in one append.
func TestProposalsShareAnAppend(t *testing.T) {
	cl, m := lead(t, voters(1, 2), HardState{Term: 1})
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2})
	run(cl)
	for i := range 5 {
		if id, err := m.node.Propose(2, []byte("a"), []byte("b")); err != nil || id != (EntryID{2, Index(3 + 2*i)}) {
			t.Fatalf("proposal %d: %s, %v", i, id, err)
		}
	}
	if app := only[Append](t, run(cl)); len(app.Entries) != 10 {
		t.Errorf("got %d entries, want 10", len(app.Entries))
	}
}

// A conflict costs at most one probe per term of the log with fewer terms, independent of the length of the logs.
func TestOneProbePerTerm(t *testing.T) {
	leader, follower := disk{hard: HardState{Term: 90}}, disk{hard: HardState{Term: 90}}
	first := found(voters(1, 2)).entries[0]
	leader.entries, follower.entries = []Entry{first}, []Entry{first}
	for i := range Index(3000) {
		leader.entries = append(leader.entries, Entry{EntryID{Term(2 + 2*(i/1000)), i + 2}, EntryCommand, nil})
		follower.entries = append(follower.entries, Entry{EntryID{Term(3 + 2*(i/1500)), i + 2}, EntryCommand, nil})
	}
	cl := &cluster{t: t}
	for i, d := range []disk{leader, follower} {
		cl.add(ID(i+1), 1, Config{}, d).start(t)
	}
	rejects := 0
	cl.sent = func(_ *member, m Message) {
		if ack, ok := m.(AppendAck); ok && ack.Rejected {
			rejects++
		}
	}
	cl.elect(1)
	if rejects > 3 {
		t.Errorf("%d probes were rejected, want at most one for each of 3 terms", rejects)
	}
	if !sameMachine(cl.members[0].machine, cl.members[1].machine) || cl.members[1].applied != 3002 {
		t.Errorf("the logs still differ")
	}
}

// The size of uncommitted proposals is limited, but a single proposal is always accepted.
func TestBusy(t *testing.T) {
	cl := &cluster{t: t}
	m := cl.add(1, 1, Config{MaxUncommittedBytes: 1000}, found(voters(1)))
	m.start(t)
	cl.settle(nil)
	if _, err := m.node.Propose(0, make([]byte, 5000)); err != nil {
		t.Fatalf("the first: %v", err)
	}
	if _, err := m.node.Propose(0, []byte("a")); !errors.Is(err, ErrBusy) {
		t.Errorf("beyond the limit: got %v, want ErrBusy", err)
	}
	cl.settle(nil)
	for want := range 3 {
		if _, err := m.node.Propose(0, make([]byte, 300)); (err == nil) != (want < 2) {
			t.Errorf("proposal %d: %v", want, err)
		}
	}
	cl.settle(nil)
	if _, err := m.node.Propose(9, []byte("a")); !errors.Is(err, ErrTermChanged) {
		t.Errorf("another term: got %v, want ErrTermChanged", err)
	}
	if _, err := m.node.Propose(0); !errors.Is(err, errNoProposal) {
		t.Errorf("nothing: got %v, want errNoProposal", err)
	}
}

// An unfit leader transfers its leadership to the voter with the most entries. Without another voter it steps down, and
// becomes leader again when it is fit.
func TestUnfitLeader(t *testing.T) {
	cl := newCluster(t, 1, Config{ElectionTicks: 10, HeartbeatTicks: 3}, voters(1, 2, 3))
	cl.elect(1)
	cl.member(1).node.SetFit(false)
	cl.settle(nil)
	if leader := cl.leader(); leader == nil || leader.id == 1 {
		t.Errorf("the leader is %+v", leader)
	}
	alone := newCluster(t, 1, Config{}, voters(1))
	alone.settle(nil)
	n := alone.member(1).node
	n.SetFit(false)
	if n.role != Follower {
		t.Errorf("an unfit single voter is %s", n.role)
	}
	n.SetFit(true)
	alone.settle(nil)
	if n.role != Leader {
		t.Errorf("fit again it is %s", n.role)
	}
}

// Impossible claims of followers do not change the state of the leader.
func TestInvalidClaimsOfFollowers(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	run(cl)
	if err := m.node.Step(AppendAck{Envelope: Envelope{2, 1, 2}, Match: 99}); !errors.Is(err, ErrMalformed) {
		t.Errorf("acknowledging a missing entry: got %v", err)
	}
	if err := m.node.Step(Heartbeat{Envelope: Envelope{2, 1, 2}}); !errors.Is(err, ErrMalformed) {
		t.Errorf("a second leader of the term: got %v", err)
	}
	if err := m.node.Step(AppendAck{Envelope: Envelope{9, 1, 2}, Match: 2}); !errors.Is(err, ErrStale) {
		t.Errorf("an answer of an unknown node: got %v", err)
	}
	if m.node.role != Leader || m.node.log.commit != 0 {
		t.Errorf("it is %s with commit %d", m.node.role, m.node.log.commit)
	}
}
