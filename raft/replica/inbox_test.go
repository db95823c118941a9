package replica

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/raft"
)

func appendOf(bytes int) raft.Message {
	return raft.Append{Entries: []raft.Entry{{Data: make([]byte, bytes)}}}
}

// A full inbox drops and counts messages with entries, but still accepts a heartbeat.
func TestInboxDropsWhatDoesNotFit(t *testing.T) {
	b := newInbox(Limits{MaxInboxMessages: 4, MaxInboxBytes: 100})
	b.message(appendOf(1000)) // a single message is always accepted
	b.message(appendOf(1))
	b.message(raft.Heartbeat{})
	if got := len(b.arrived.messages); got != 2 || b.droppedMessages() != 1 {
		t.Errorf("%d messages are in, %d dropped; want 2 and 1", got, b.droppedMessages())
	}
	for range 5 {
		b.message(raft.Heartbeat{})
	}
	if got := len(b.arrived.messages); got != 4 || b.droppedMessages() != 4 {
		t.Errorf("%d messages are in, %d dropped; want 4 and 4", got, b.droppedMessages())
	}
	var taken events
	b.swapEvents(&taken)
	b.message(appendOf(50))
	if got := len(b.arrived.messages); got != 1 {
		t.Errorf("%d messages are in after the loop took all, want 1", got)
	}
}

// If the queue is full, propose returns ErrBusy. The queued proposals remain.
func TestInboxRefusesProposals(t *testing.T) {
	b := newInbox(Limits{MaxProposals: 3, MaxProposalBytes: 100})
	for i, want := range []struct {
		size int
		err  error
	}{{1000, nil}, {1, raft.ErrBusy}} {
		if _, err := b.propose(&Proposal{Data: make([]byte, want.size)}); !errors.Is(err, want.err) {
			t.Errorf("proposal %d of %d bytes: got %v, want %v", i, want.size, err, want.err)
		}
	}
	taken := b.takeProposals(nil, 1)
	for i := range 4 {
		if _, err := b.propose(&Proposal{}); (i == 3) != errors.Is(err, raft.ErrBusy) {
			t.Errorf("proposal %d: got %v", i, err)
		}
	}
	if len(taken) != 1 || len(b.proposals) != 3 {
		t.Errorf("%d proposals were taken and %d wait, want 1 and 3", len(taken), len(b.proposals))
	}
}

// Reads share a round until the loop takes it. Later reads need a new one.
func TestReadersShareARoundUntilItIsTaken(t *testing.T) {
	b := newInbox(Limits{})
	first, isFirstHeld := b.read()
	second, isSecondHeld := b.read()
	taken := b.takeRead()
	third, isThirdHeld := b.read()
	if isFirstHeld || !isSecondHeld || isThirdHeld {
		t.Errorf("only a first read may cause a turn: held %t, %t, %t", isFirstHeld, isSecondHeld, isThirdHeld)
	}
	if first != second || taken != first || third == first {
		t.Errorf("rounds %p, %p, taken %p, then %p", first, second, taken, third)
	}
}

// A round waits for further reads only after one that had several reads and needed an answer.
func TestInboxExpectsReads(t *testing.T) {
	b := newInbox(Limits{})
	b.hold(false, true)
	if b.expectsReads() {
		t.Error("reads are expected before the first round")
	}
	for i, round := range []struct {
		reads           int
		asksPeers, want bool
	}{{1, true, false}, {2, true, true}, {2, false, false}, {3, true, true}, {1, true, false}} {
		for range round.reads {
			b.read()
		}
		b.takeRead()
		b.hold(false, round.asksPeers)
		b.takeRead() // a later turn without reads
		b.hold(false, false)
		if got := b.expectsReads(); got != round.want {
			t.Errorf("after round %d, %+v, reads are expected: %t", i, round, got)
		}
	}
}

// The inbox keeps the first error of the log. The completion of a marker does not replace that of a write.
func TestInboxKeepsTheNewestCompletion(t *testing.T) {
	b := newInbox(Limits{})
	b.done(5, nil)
	b.done(0, nil)
	if got := b.arrived.written; got.seq != 5 || got.err != nil {
		t.Errorf("got %+v, want 5", got)
	}
	failure := errors.New("first")
	b.done(6, failure)
	b.done(7, nil)
	if got := b.arrived.written; got.err != failure {
		t.Errorf("got %+v, want the failure", got)
	}
}
