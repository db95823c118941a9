package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// world is a client of a cluster whose node N advertises the address nN. Node 1 leads, and those above 3 are learners.
type world struct {
	*Table
	now     time.Time
	members []Member
	// answers contains the node that answers at each address.
	answers map[string]uint64
	probes  []string
}

func newWorld(policy Policy, nodes int) *world {
	w := &world{Table: New(policy, 0), now: time.Unix(1e9, 0), answers: make(map[string]uint64)}
	for range nodes {
		w.join()
	}
	return w
}

func (w *world) join() {
	id := uint64(len(w.members) + 1)
	w.members = append(w.members, Member{ID: id, Address: fmt.Sprint("n", id), Learner: id > 3, Readiness: Ready})
	w.answers[fmt.Sprint("n", id)] = id
}

func (w *world) report(from uint64) Report {
	return Report{From: from, Leader: 1, Members: slices.Clone(w.members)}
}

// dial returns the session that an address opens. Its node is zero after a failure.
func (w *world) dial(address string) Session {
	node := w.answers[address]
	if node != 0 {
		w.Answered(address, w.report(node), w.now)
	}
	return Session{Node: node, Address: address}
}

// open opens a session and runs the probes that are due.
func (w *world) open() (s Session) {
	addresses, reserved := w.Plan("")
	for _, address := range addresses {
		if s = w.dial(address); s.Node != 0 {
			break
		}
		w.Failed(address, 0, Lost, w.now)
	}
	w.Release(reserved)
	w.Update(Session{}, s, 0)
	w.pass(0)
	return s
}

// pass lets time pass, and runs the probes that are then due.
func (w *world) pass(d time.Duration) {
	w.now = w.now.Add(d)
	for _, address := range w.Due(w.now) {
		w.probes = append(w.probes, address)
		switch node := w.dial(address).Node; {
		case node == 0:
			w.ProbeFailed(address, Lost, w.now)
		case w.members[node-1].Readiness == Unready:
			w.ProbeFailed(address, NotReady, w.now)
		default:
			w.ProbeSucceeded(address, w.now)
		}
	}
}

// use sends a read on each session every 10 ms for a time, and returns the number of moves.
func (w *world) use(sessions []Session, d time.Duration) (moves int) {
	for range d / (10 * time.Millisecond) {
		w.pass(10 * time.Millisecond)
		for i, s := range sessions {
			if address, reserved := w.Destination(s, w.now); address != "" {
				if to := w.dial(address); to.Node == 0 {
					w.Failed(address, 0, Lost, w.now)
				} else {
					sessions[i] = to
					moves++
				}
				w.Release(reserved)
			}
			w.Update(s, sessions[i], 1)
		}
	}
	return moves
}

func (w *world) pool(size int) (sessions []Session) {
	for range size {
		sessions = append(sessions, w.open())
	}
	return sessions
}

func wantSessions(t *testing.T, sessions []Session, want ...int) {
	t.Helper()
	got := make([]int, len(want))
	for _, s := range sessions {
		got[s.Node-1]++
	}
	if !slices.Equal(got, want) {
		t.Errorf("the nodes have %v sessions, want %v", got, want)
	}
}

func TestNewSessions(t *testing.T) {
	for name, test := range map[string]struct {
		policy Policy
		want   []int
	}{
		"default":      {Policy{Seeds: []string{"n2", "n3"}}, []int{0, 10, 0, 0, 0}},
		"spread":       {Policy{Seeds: []string{"n2"}, Spread: true}, []int{2, 2, 2, 2, 2}},
		"learners":     {Policy{Seeds: []string{"n4"}, Prefer: Learners}, []int{0, 0, 0, 5, 5}},
		"leader":       {Policy{Seeds: []string{"n2"}, Prefer: Leader}, []int{9, 1, 0, 0, 0}},
		"only seeds":   {Policy{Seeds: []string{"n2", "n3"}, Spread: true, SeedsOnly: true}, []int{0, 5, 5, 0, 0}},
		"no such seed": {Policy{Seeds: []string{"n2", "n3"}, Prefer: Learners, SeedsOnly: true}, []int{0, 5, 5, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) { wantSessions(t, newWorld(test.policy, 5).pool(10), test.want...) })
	}
}

// TestUnknownLeaderHasNoAddress proves that a session which looks for the leader during an election is not sent to just any member.
func TestUnknownLeaderHasNoAddress(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"n1"}}, 5)
	w.Answered("n1", Report{From: 1, Members: w.members}, w.now)
	if address, _ := w.Address(w.Leader()); address != "" {
		t.Errorf("the address of the unknown leader is %s", address)
	}
}

// TestMoves proves that a pool follows a new member with one move in MoveInterval, and then rests.
func TestMoves(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"n1"}, Spread: true}, 3)
	sessions := w.pool(12)
	w.join()
	w.Learn(w.report(2), w.now)
	if moves := w.use(sessions, 2*MoveInterval); moves != 2 {
		t.Errorf("%d moves in two intervals", moves)
	}
	w.use(sessions, time.Second)
	wantSessions(t, sessions, 3, 3, 3, 3)
	if moves := w.use(sessions, time.Minute); moves != 0 || len(w.probes) != 3 {
		t.Errorf("a balanced pool has moved %d times, with the probes %v", moves, w.probes)
	}
}

// TestSlowNode proves that a node does not get more sessions because it answers fewer reads.
func TestSlowNode(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"n1"}, Spread: true}, 3)
	sessions := w.pool(9)
	fast := slices.DeleteFunc(sessions, func(s Session) bool { return s.Node == 3 })
	if moves := w.use(fast, time.Minute); moves != 0 {
		t.Errorf("%d moves", moves)
	}
}

// TestBackOff proves the times of the probes of a lost member, and that the news of its return ends the wait.
func TestBackOff(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"n1"}, Spread: true}, 3)
	sessions := w.pool(6)
	delete(w.answers, "n3")
	for range 5 {
		w.Failed("n3", 3, Lost, w.now)
	}
	w.use(sessions, 10*time.Millisecond)
	wantSessions(t, sessions, 3, 3, 0)
	var times []int
	for second := 1; second <= 100; second++ {
		w.probes = nil
		if w.pass(time.Second); len(w.probes) > 0 {
			times = append(times, second)
		}
	}
	if want := []int{1, 3, 7, 15, 31, 61, 91}; !slices.Equal(times, want) {
		t.Errorf("probes after %v seconds, want %v", times, want)
	}
	for _, w.members[2].Readiness = range []Readiness{Unready, Ready} {
		w.Learn(w.report(2), w.now)
	}
	w.answers["n3"] = 3
	w.use(sessions, time.Second)
	wantSessions(t, sessions, 2, 2, 2)
}

// TestWhoKnowsReadiness proves that only a member itself and the leader can declare it not ready.
func TestWhoKnowsReadiness(t *testing.T) {
	for from, want := range map[uint64]bool{1: false, 2: true, 3: false} {
		w := newWorld(Policy{Seeds: []string{"n1"}, Spread: true}, 3)
		w.open()
		w.members[2].Readiness = Unready
		w.Learn(w.report(from), w.now)
		if _, usable := w.Address(3); usable != want {
			t.Errorf("after the report of node %d, node 3 is usable: %v", from, usable)
		}
	}
	w := newWorld(Policy{Seeds: []string{"n1"}, Spread: true}, 3)
	w.open()
	w.Learn(Report{From: 3, Members: []Member{{ID: 3, Address: "n3", Readiness: Unready}}}, w.now)
	if len(w.Members()) != 3 || w.Leader() != 1 {
		t.Errorf("a node that is cut off has left the members %v and the leader %d", w.Members(), w.Leader())
	}
}

// TestNAT proves that a client which reaches no advertised address spreads over its seeds.
func TestNAT(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"gate:1", "gate:2"}, Spread: true}, 3)
	w.answers = map[string]uint64{"gate:1": 1, "gate:2": 3}
	sessions := w.pool(6)
	if moves := w.use(sessions, time.Minute); moves != 0 {
		t.Errorf("%d moves", moves)
	}
	wantSessions(t, sessions, 3, 0, 3)
	if got := w.Elsewhere(Session{Node: 1, Address: "gate:1"}); !slices.Equal(got, []string{"gate:2", "gate:1"}) {
		t.Errorf("elsewhere: %v", got)
	}
}

// TestLoadBalancer proves that sessions rest behind an address at which any node may answer, and can use it to leave their node.
func TestLoadBalancer(t *testing.T) {
	w := newWorld(Policy{Seeds: []string{"balancer"}, Prefer: Learners}, 5)
	var sessions []Session
	for _, node := range []uint64{1, 1, 1, 2, 4} {
		w.answers = map[string]uint64{"balancer": node}
		sessions = append(sessions, w.open())
	}
	if moves := w.use(sessions, time.Minute); moves != 0 {
		t.Errorf("%d moves", moves)
	}
	w.Failed("balancer", 1, Refuses, w.now)
	if got := w.Elsewhere(sessions[0]); !slices.Equal(got, []string{"balancer"}) {
		t.Errorf("elsewhere: %v", got)
	}
}

// TestConverges proves that a pool is balanced soon after any sequence of failures, and that a plan always contains each address once.
func TestConverges(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(Policy{Seeds: []string{"alias", "n1"}, Spread: true}, 5)
		w.answers["alias"] = 2
		sessions := w.pool(10)
		for range 20 {
			m := &w.members[random.IntN(5)]
			switch random.IntN(5) {
			case 0:
				delete(w.answers, m.Address)
			case 1:
				m.Readiness = Unready
			case 2:
				w.Failed(m.Address, m.ID, Refuses, w.now)
			case 3:
				w.Doubt(m.Address)
			case 4:
				w.answers[m.Address], m.Readiness = m.ID, Ready
			}
			w.Learn(w.report(1+random.Uint64N(5)), w.now)
			w.use(sessions, time.Duration(random.IntN(500))*time.Millisecond)
			addresses, reserved := w.Plan(m.Address)
			w.Release(reserved)
			if slices.Sort(addresses); !slices.Equal(addresses, []string{"alias", "n1", "n2", "n3", "n4", "n5"}) {
				t.Fatalf("seed %d: the plan is %v", seed, addresses)
			}
		}
		for i, m := range w.members {
			w.answers[m.Address], w.members[i].Readiness = m.ID, Ready
		}
		w.pass(longestPause)
		w.use(sessions, 5*time.Second)
		wantSessions(t, sessions, 2, 2, 2, 2, 2)
	}
}

// The leader may be behind a seed that differs from the address which it advertises.
func TestSeeksLeader(t *testing.T) {
	for _, seeks := range []bool{false, true} {
		table := New(Policy{Seeds: []string{"a:1", "b:1"}, SeedsOnly: true, SeeksLeader: seeks}, 0)
		members := []Member{{ID: 1, Address: "x:1", Readiness: Ready}, {ID: 2, Address: "y:1", Readiness: Ready}}
		table.Answered("a:1", Report{From: 1, Leader: 2, Members: members}, time.Time{})
		if due := table.Due(time.Time{}); slices.Equal(due, []string{"b:1"}) != seeks {
			t.Errorf("with SeeksLeader=%t, %v are due", seeks, due)
		}
	}
}
