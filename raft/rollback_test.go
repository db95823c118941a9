package raft

import (
	"errors"
	"testing"
)

// A node does not vote for a candidate that lacks an entry which a leader has reported as committed, even if the node
// itself lacks it. Such a node does not campaign.
func TestCommittedEntriesBindVotes(t *testing.T) {
	cl, m := solo(t, voters(1, 2, 3), HardState{Term: 2}, 1)
	step(t, m, Heartbeat{Envelope: Envelope{2, 1, 2}, Commit: EntryID{2, 7}})
	if m.node.log.commit != 0 {
		t.Errorf("commit is %d, but the node has no entries of the leader", m.node.log.commit)
	}
	for range 40 {
		m.node.Tick()
	}
	if run(cl); m.node.role != Follower {
		t.Errorf("it is %s, without the newest committed entry", m.node.role)
	}
	for _, candidate := range []struct {
		last    EntryID
		granted bool
	}{{EntryID{2, 6}, false}, {EntryID{1, 9}, false}, {EntryID{2, 7}, true}} {
		step(t, m, Vote{Envelope: Envelope{3, 1, 3}, Last: candidate.last})
		if ack := only[VoteAck](t, run(cl)); ack.Granted != candidate.granted {
			t.Errorf("the vote for a log that ends at %s was granted: %v, want %v", candidate.last, ack.Granted, candidate.granted)
		}
	}
}

// After a disk has returned to an older state, its log may contain entries that were replaced since. Neither a
// heartbeat nor a leadership transfer commits them.
func TestReplacedEntriesAreNotCommitted(t *testing.T) {
	acked := EntryID{3, 3}
	for name, m := range map[string]Message{
		"heartbeat": Heartbeat{Envelope: Envelope{2, 1, 3}, Match: acked, Commit: acked},
		"hand-over": TimeoutNow{Envelope: Envelope{2, 1, 3}, Last: acked, Commit: acked.Index},
	} {
		t.Run(name, func(t *testing.T) {
			cl, follower := solo(t, voters(1, 2, 3), HardState{Term: 2}, 2, 2, 2, 2)
			if err := follower.node.Step(m); err != nil && !errors.Is(err, ErrIgnored) {
				t.Fatal(err)
			}
			ack := only[AppendAck](t, run(cl))
			if !ack.Lost || !ack.Rejected || ack.Prev != 3 || ack.Hint != (EntryID{2, 3}) {
				t.Errorf("the answer is %+v", ack)
			}
			if follower.node.log.commit != 0 || follower.disk.hard.Acked != acked || follower.node.role != Follower {
				t.Errorf("commit is %d, acked %s, role %s", follower.node.log.commit, follower.disk.hard.Acked, follower.node.role)
			}
		})
	}
}

// A leader sends lost entries to a peer again, and does not count the peer for them. A stale report of a loss has no
// effect.
func TestLostRecordsAreSentAgain(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1}, 1, 1)
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 4})
	run(cl)
	lost := AppendAck{Envelope: Envelope{2, 1, 2}, Rejected: true, Lost: true, Prev: 4, Hint: EntryID{1, 2}}
	step(t, m, lost)
	if status := m.node.Status().Peers[0]; status.Match != 0 || status.Next != 3 {
		t.Errorf("the peer is at %+v", status)
	}
	app := only[Append](t, toNode(2, run(cl)))
	if app.Prev != (EntryID{1, 2}) {
		t.Errorf("entries are sent after %s, want 1/2", app.Prev)
	}
	if _, err := m.node.Propose(0, []byte("x")); err != nil {
		t.Fatal(err)
	}
	run(cl)
	if m.node.log.commit != 4 {
		t.Errorf("commit is %d, want 4", m.node.log.commit)
	}
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 3})
	step(t, m, lost)
	if status := m.node.Status().Peers[0]; status.Match != 3 {
		t.Errorf("match is %d after an old answer, want 3", status.Match)
	}
}

// A peer whose committed entries conflict with the leader's log gets one snapshot.
func TestDivergedPeerGetsSnapshot(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1}, 1, 1)
	m.node.config.Snapshots = true
	run(cl)
	diverged := AppendAck{Envelope: Envelope{2, 1, 2}, Rejected: true, Diverged: true, Prev: 3}
	step(t, m, diverged, diverged)
	if r := m.node.Ready(); len(r.Snapshot) != 1 || r.Snapshot[0].To != 2 {
		t.Errorf("snapshots are sent: %+v", r.Snapshot)
	}
}

// A leader does not count a peer with entries that it has not sent, tells it so, and overtakes it in bounded steps.
func TestLeaderNoticesForeignEntries(t *testing.T) {
	from, last := Envelope{2, 1, 2}, Index(3*maxPadding)
	acks := []Message{AppendAck{Envelope: from, Match: 4, Last: last}, HeartbeatAck{Envelope: from, Last: last}}
	for _, ack := range acks {
		cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1}, 1, 1)
		m.node.config.Snapshots = true
		run(cl)
		step(t, m, ack)
		if beat := only[Heartbeat](t, toNode(2, run(cl))); beat.Foreign != last || m.node.log.commit != 0 {
			t.Errorf("after %+v, commit is %d and the heartbeat %+v", ack, m.node.log.commit, beat)
		}
		waits := HeartbeatAck{Envelope: from, Last: last, Diverged: true}
		for _, want := range []Index{maxPadding, 2 * maxPadding, last, last + 1, last + 1} {
			step(t, m, waits, waits)
			run(cl)
			if m.node.log.last.Index != want {
				t.Fatalf("the log ends at %s, want %d", m.node.log.last, want)
			}
			step(t, m, AppendAck{Envelope: Envelope{3, 1, 2}, Match: want})
		}
	}
}

// A node with foreign entries does not campaign before a snapshot has replaced them all. Then the notice is obsolete.
func TestFollowerWithForeignEntries(t *testing.T) {
	cl, m := solo(t, voters(1, 2, 3), HardState{Term: 2}, 2, 2, 2)
	notice := Heartbeat{Envelope: Envelope{2, 1, 2}, Foreign: 4}
	step(t, m, notice)
	if ack := only[HeartbeatAck](t, run(cl)); !ack.Diverged || ack.Last != 4 || m.node.mayCampaign() {
		t.Errorf("the node may campaign, or answers %+v", ack)
	}
	base := Base{Applied: EntryID{2, 4}, Configuration: voters(1, 2, 3), ConfigurationIndex: 1}
	if err := m.node.Install(base); !errors.Is(err, ErrStale) {
		t.Errorf("a snapshot that would keep the log: %v", err)
	}
	base.Applied.Index++
	if err := m.node.Install(base); err != nil {
		t.Fatal(err)
	}
	m.node.Installed(true)
	step(t, m, notice)
	if !m.node.mayCampaign() {
		t.Error("the node has not healed")
	}
}

// A node deserts a leader that contradicts its committed entries, until that leader has committed an entry of its term.
func TestRivalLeader(t *testing.T) {
	_, m := solo(t, voters(1, 2, 3), HardState{Term: 2}, 2, 2, 2)
	n, from, probe := m.node, Envelope{3, 1, 5}, appendOf(3, 5, EntryID{4, 4}, 9)
	step(t, m, beatOf(2, 2, EntryID{2, 4}), Heartbeat{Envelope: from, Commit: EntryID{4, 9}})
	err := n.Step(probe)
	votes := n.mayGrant(Vote{Envelope: Envelope{3, 1, 6}, Last: EntryID{5, 10}, Pre: true})
	if !errors.Is(err, errRival) || n.leader != 0 || !n.mayCampaign() || votes {
		t.Errorf("%v: the node follows %d, may not campaign, or votes for the rival", err, n.leader)
	}
	step(t, m, Heartbeat{Envelope: from, Commit: EntryID{5, 10}})
	if err := n.Step(probe); !n.diverged || n.leader != 3 {
		t.Errorf("the node has not yielded: %v", err)
	}
}

// A leader that commits alone has an old disk if it contradicts a voter. Only a learner yields to it.
func TestLoneLeaderOverrulesNoVoter(t *testing.T) {
	for _, beat := range []Heartbeat{
		{Envelope: Envelope{3, 1, 5}, Commit: EntryID{5, 3}, Alone: true},
		{Envelope: Envelope{3, 1, 5}, Commit: EntryID{5, 9}, Alone: true, Foreign: 4},
	} {
		for _, c := range []Configuration{voters(1, 2, 3), {Voters: []ID{2, 3}, Learners: []ID{1}}} {
			_, m := solo(t, c, HardState{Term: 2}, 2, 2, 2)
			step(t, m, beatOf(2, 2, EntryID{2, 4}))
			for range 2 {
				err := m.node.Step(beat)
				if m.node.diverged == c.Voter(1) || m.node.mayCampaign() != c.Voter(1) {
					t.Errorf("in %v after %+v: diverged %t, %v", c, beat, m.node.diverged, err)
				}
			}
		}
	}
}
