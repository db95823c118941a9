package raft

import (
	"errors"
	"slices"
	"testing"
)

// A read is confirmed only by answers to a round begun after it arrived (etcd#20418).
func TestReadNeedsARoundOfItsOwn(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2})
	run(cl)
	if err := m.node.Read(1); err != nil {
		t.Fatal(err)
	}
	round := only[Heartbeat](t, toNode(2, run(cl))).Round
	step(t, m, HeartbeatAck{Envelope: Envelope{2, 1, 2}, Round: round})
	run(cl)
	if len(m.reads) != 1 || m.reads[0] != (ReadResult{ID: 1, Index: 2}) {
		t.Fatalf("reads are %v, want one at 2", m.reads)
	}
	if err := m.node.Read(2); err != nil {
		t.Fatal(err)
	}
	run(cl)
	step(t, m,
		HeartbeatAck{Envelope: Envelope{2, 1, 2}, Round: round}, HeartbeatAck{Envelope: Envelope{3, 1, 2}, Round: round},
		AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2, Round: round})
	run(cl)
	if len(m.reads) != 1 {
		t.Fatal("old answers confirmed a new read")
	}
	step(t, m, AppendAck{Envelope: Envelope{3, 1, 2}, Match: 2, Round: round + 1})
	run(cl)
	if len(m.reads) != 2 {
		t.Fatal("an append's answer to the round did not confirm it")
	}
}

// An answer to a round that was never begun confirms nothing, now or when the round is begun.
func TestRoundsThatNeverWere(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1})
	run(cl)
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: 2, Round: 1 << 40})
	step(t, m, HeartbeatAck{Envelope: Envelope{3, 1, 2}, Round: 7})
	run(cl)
	if err := m.node.Read(1); err != nil {
		t.Fatal(err)
	}
	if run(cl); len(m.reads) != 0 {
		t.Errorf("confirmed before it was asked: %v", m.reads)
	}
}

func toNode(id ID, sent []Message) []Message {
	var to []Message
	for _, m := range sent {
		if m.Header().To == id {
			to = append(to, m)
		}
	}
	return to
}

// A repeated request of a follower has a new number. An answer confirms the reads that arrived before its request, and no
// later ones (etcd#21399). Otherwise a follower whose leader is farther away than the interval of the repetitions could
// never read.
func TestAnswerToEarlierReadIndex(t *testing.T) {
	cl, m := solo(t, voters(1, 2, 3), HardState{Term: 1})
	step(t, m, Heartbeat{Envelope: Envelope{2, 1, 1}})
	read := func(id ReadID) ReadIndex {
		t.Helper()
		if err := m.node.Read(id); err != nil {
			t.Fatal(err)
		}
		m.node.Tick()
		return only[ReadIndex](t, run(cl))
	}
	first, second := read(5), read(6)
	if first.Seq == second.Seq {
		t.Error("the next request has the old number")
	}
	step(t, m, ReadIndexAck{Envelope: Envelope{2, 1, 1}, Seq: first.Seq, Index: 1})
	run(cl)
	if len(m.reads) != 1 || m.reads[0] != (ReadResult{ID: 5, Index: 1}) {
		t.Errorf("reads are %v, want 5 at 1", m.reads)
	}
	if err := m.node.Step(ReadIndexAck{Envelope: Envelope{2, 1, 1}, Seq: first.Seq, Index: 1}); !errors.Is(err, ErrStale) {
		t.Errorf("second answer to the first request: got %v, want ErrStale", err)
	}
	for range 3 {
		m.node.Tick()
	}
	third := only[ReadIndex](t, run(cl))
	step(t, m, ReadIndexAck{Envelope: Envelope{2, 1, 1}, Seq: third.Seq, Index: 2})
	run(cl)
	if len(m.reads) != 2 || m.reads[1] != (ReadResult{ID: 6, Index: 2}) {
		t.Errorf("reads are %v, want 6 at 2 after the repeated request", m.reads)
	}
}

// Reads have a limit too, and a leader that is asked by too many peers refuses.
func TestTooManyReads(t *testing.T) {
	cl := &cluster{t: t}
	m := cl.add(1, 1, Config{MaxPendingReads: 2}, found(voters(1, 2)))
	m.start(t)
	step(t, m, Heartbeat{Envelope: Envelope{2, 1, 1}})
	for i := range 3 {
		if err := m.node.Read(ReadID(i)); errors.Is(err, ErrBusy) != (i == 2) {
			t.Errorf("read %d: %v", i, err)
		}
	}
}

// A leader leaves a read to its client only if the peers that the client asks would confirm a round.
func TestReadWith(t *testing.T) {
	cl, m := solo(t, Configuration{Voters: []ID{1, 2, 3, 4, 5}, Learners: []ID{6}}, HardState{Term: 1})
	cl.timeout(1)
	for _, pre := range []bool{true, false} {
		for _, id := range []ID{2, 3} {
			step(t, m, VoteAck{Envelope: Envelope{id, 1, 2}, Pre: pre, Granted: true})
		}
		run(cl)
	}
	expect := func(want Term, asked ...ID) {
		t.Helper()
		index, term := m.node.ReadWith(func(id ID) bool { return slices.Contains(asked, id) })
		if term != want || want != 0 && index != 2 {
			t.Errorf("with %v: index %d and term %d, want term %d", asked, index, term, want)
		}
	}
	expect(0, 2, 3, 4, 5) // nothing of its term is committed
	for _, id := range []ID{2, 3, 4, 6} {
		step(t, m, AppendAck{Envelope: Envelope{id, 1, 2}, Match: 2})
	}
	run(cl)
	expect(2, 2, 3)
	expect(2, 3, 4, 5)
	expect(0)
	expect(0, 2)
	expect(0, 1, 2)
	expect(0, 2, 5) // it has acknowledged no append
	expect(0, 2, 6) // a learner
	expect(0, 2, 7) // no member
	step(t, m, Heartbeat{Envelope: Envelope{2, 1, 3}})
	expect(0, 2, 3, 4)
}

// Only a voter that follows a leader names one.
func TestFollowing(t *testing.T) {
	for _, c := range []struct {
		members Configuration
		leader  ID
		term    Term
	}{{voters(1, 2, 3), 2, 4}, {Configuration{Voters: []ID{2, 3}, Learners: []ID{1}}, 0, 0}} {
		_, m := solo(t, c.members, HardState{Term: 1})
		if leader, term := m.node.Following(); leader != 0 || term != 0 {
			t.Errorf("%v: a new process follows %d in term %d", c.members, leader, term)
		}
		step(t, m, Heartbeat{Envelope: Envelope{2, 1, 4}})
		if leader, term := m.node.Following(); leader != c.leader || term != c.term {
			t.Errorf("%v: it follows %d in term %d", c.members, leader, term)
		}
	}
}
