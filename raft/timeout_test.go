package raft

import (
	"errors"
	"testing"
)

// T follows from the voters that a node needs without its nearest peer.
func TestElectionTicksFollowDistances(t *testing.T) {
	type distances map[ID]int
	for _, test := range []struct {
		name   string
		config Configuration
		ticks  distances
		want   int
	}{
		{"nothing is known", voters(1, 2, 3), nil, 10},
		{"all are near", voters(1, 2, 3), distances{2: 1, 3: 1}, 10},
		{"all are far", voters(1, 2, 3), distances{2: 30, 3: 30}, 90},
		{"one follower is near", voters(1, 2, 3), distances{2: 1, 3: 40}, 120},
		{"one node is not connected", voters(1, 2, 3), distances{2: 0, 3: 40}, 120},
		{"the near ones suffice", voters(1, 2, 3, 4, 5), distances{2: 1, 3: 2, 4: 3, 5: 40}, 10},
		{"two near ones of five", voters(1, 2, 3, 4, 5), distances{2: 1, 3: 2, 4: 30, 5: 40}, 90},
		{"two voters need each other", voters(1, 2), distances{2: 20}, 60},
		{"learners do not vote", Configuration{Voters: []ID{1, 2, 3}, Learners: []ID{4}}, distances{2: 1, 3: 1, 4: 40}, 10},
		{"both majorities of a joint configuration", Configuration{Voters: []ID{1, 2, 3}, Outgoing: []ID{1, 4, 5}},
			distances{2: 1, 3: 1, 4: 20, 5: 20}, 60},
		{"a wrong measurement", voters(1, 2, 3), distances{2: 1 << 30, 3: 1 << 30}, 3 * maxRoundTrip},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, m := solo(t, test.config, HardState{Term: 1})
			for id, ticks := range test.ticks {
				m.node.SetRoundTrip(id, ticks)
			}
			if got := m.node.ElectionTicks(); got != test.want {
				t.Errorf("T is %d ticks, want %d", got, test.want)
			}
			if m.node.timeout < test.want || m.node.timeout >= 2*test.want {
				t.Errorf("the timer ends at %d, want one between T and 2T", m.node.timeout)
			}
		})
	}
}

// A follower uses the leader's T if it is longer than its own, and the next leader's after that.
func TestFollowerTakesTheLongerTimeout(t *testing.T) {
	_, m := solo(t, voters(1, 2, 3), HardState{Term: 1})
	step(t, m, Heartbeat{Envelope: Envelope{2, 1, 1}, ElectionTicks: 70})
	for range 69 {
		m.node.Tick()
	}
	if m.node.role != Follower || m.node.ElectionTicks() != 70 {
		t.Fatalf("after 69 ticks the node is %v with T of %d", m.node.role, m.node.ElectionTicks())
	}
	step(t, m, Append{Envelope: Envelope{3, 1, 2}, Prev: EntryID{1, 1}, ElectionTicks: 5})
	if got := m.node.ElectionTicks(); got != 10 {
		t.Errorf("under the next leader T is %d, want 10", got)
	}
	for _, wrong := range []int{-1, maxElectionTicks + 1} {
		if err := m.node.Step(Heartbeat{Envelope: Envelope{3, 1, 2}, ElectionTicks: wrong}); !errors.Is(err, ErrMalformed) {
			t.Errorf("a timeout of %d ticks: %v", wrong, err)
		}
	}
}

// A distant peer counts as alive for three round trips, also in the quorum that a leader needs.
func TestDistantPeerIsAlive(t *testing.T) {
	cl, m := solo(t, voters(1, 2, 3, 4, 5), HardState{Term: 1})
	cl.timeout(1)
	for _, pre := range []bool{true, false} {
		step(t, m, VoteAck{Envelope: Envelope{2, 1, 2}, Pre: pre, Granted: true}, VoteAck{Envelope: Envelope{3, 1, 2}, Pre: pre, Granted: true})
		run(cl)
	}
	for id, ticks := range map[ID]int{2: 1, 3: 1, 4: 1, 5: 50} {
		m.node.SetRoundTrip(id, ticks)
	}
	for tick := range 10 {
		if tick == 5 {
			step(t, m, HeartbeatAck{Envelope: Envelope{3, 1, 2}})
		}
		m.node.Tick()
	}
	for _, peer := range m.node.Status().Peers {
		if want := peer.ID == 3 || peer.ID == 5; peer.Alive != want {
			t.Errorf("node %d is alive: %v, want %v", peer.ID, peer.Alive, want)
		}
	}
	for range 54 {
		m.node.Tick()
	}
	if m.node.role != Leader {
		t.Fatal("the leader stepped down, but a near voter has answered and the distant one needs longer")
	}
	m.node.Tick()
	if m.node.role != Follower {
		t.Error("the leader leads without a quorum")
	}
}

// T doubles after each election whose votes did not arrive, up to a limit, and returns to normal with the next leader.
func TestTimeoutAfterUnfinishedElections(t *testing.T) {
	for _, test := range []struct {
		distance int
		want     []int
	}{
		{0, []int{20, 40, 80, 80}},
		{50, []int{20, 40, 80, 150, 150}}, // node 4 is distant, and the near ones do not vote
	} {
		cl, m := solo(t, voters(1, 2, 3, 4, 5), HardState{Term: 1})
		for id, ticks := range map[ID]int{2: 1, 3: 1, 4: test.distance, 5: 1} {
			m.node.SetRoundTrip(id, ticks)
		}
		for i, want := range test.want {
			for m.node.role != PreCandidate {
				m.node.Tick()
			}
			for id := range ID(2) {
				step(t, m, VoteAck{Envelope: Envelope{2 + id, 1, m.node.hard.Term + 1}, Pre: true, Granted: true})
			}
			for m.node.role == Candidate {
				m.node.Tick()
			}
			if got := m.node.ElectionTicks(); got != want {
				t.Errorf("distance %d: after %d elections T is %d ticks, want %d", test.distance, i+1, got, want)
			}
		}
		run(cl)
		step(t, m, Heartbeat{Envelope: Envelope{2, 1, m.node.hard.Term}, ElectionTicks: 10})
		if got := m.node.ElectionTicks(); got != 10 {
			t.Errorf("distance %d: with a leader T is %d ticks", test.distance, got)
		}
	}
}

// A leader whose T becomes shorter remains the leader: its followers answer the heartbeats of the longer T.
func TestShorterTimeout(t *testing.T) {
	cl := newCluster(t, 1, Config{}, voters(1, 2, 3))
	cl.elect(1)
	cl.settle(nil)
	leader := cl.member(1).node
	term := leader.hard.Term
	distant := func(m Message) bool { return m.Header().From == 3 || m.Header().To == 3 }
	leader.SetRoundTrip(2, 1)
	for idle := range 60 {
		leader.SetRoundTrip(3, 80)
		cl.tick(2+idle, distant)
		leader.SetRoundTrip(3, 0)
		cl.tick(2*leader.ElectionTicks(), distant)
		if leader.role != Leader || leader.hard.Term != term {
			t.Fatalf("after T became shorter in tick %d, node 1 is %v of term %d", idle, leader.role, leader.hard.Term)
		}
	}
	leader.SetRoundTrip(3, 80)
	cl.tick(100, distant)
	leader.SetRoundTrip(3, 0)
	for range 7 * leader.ElectionTicks() {
		leader.Tick()
	}
	if leader.role == Leader {
		t.Error("the leader leads without a quorum")
	}
}
