package tracker

// State determines how the leader sends entries to a peer. See the package comment.
type State uint8

const (
	Probe State = iota
	Replicate
	Stranded
	Snapshot
)

func (s State) String() string {
	return [...]string{"probe", "replicate", "stranded", "snapshot"}[s]
}

// Progress is the flow control state of one peer, created by New.
type Progress struct {
	// match is the newest index known to be durable at the peer and equal to the leader's log. Only Forget lowers it.
	match uint64
	// next is the next index to send, above match.
	next  uint64
	state State
	// paused is set in Probe while the one message is in flight.
	paused bool
	window Window
}

// New returns the progress of a new peer, which is probed at next (≥ 1).
func New(next uint64, maxMessages, maxBytes int) Progress {
	return Progress{next: next, window: NewWindow(maxMessages, maxBytes)}
}

// Match returns the newest index known to be durable at the peer.
func (p *Progress) Match() uint64 { return p.match }

// Next returns the next index to send.
func (p *Progress) Next() uint64 { return p.next }

// State returns the state.
func (p *Progress) State() State { return p.state }

// Inflight returns the number of messages not acknowledged yet, and their bytes.
func (p *Progress) Inflight() (messages, bytes int) {
	if p.state == Probe && p.paused {
		return 1, 0
	}
	return p.window.Count(), p.window.Bytes()
}

// Ready reports whether a message with entries may be sent now.
func (p *Progress) Ready() bool {
	switch p.state {
	case Probe:
		return !p.paused
	case Replicate:
		return !p.window.Full()
	}
	return false
}

// Sent records a message with count entries from Next on. Progress must be Ready if count > 0. A message without
// entries pauses a probe and takes no place in the window.
func (p *Progress) Sent(count, bytes int) {
	switch p.state {
	case Probe:
		p.paused = true
	case Replicate:
		if count > 0 {
			p.next += uint64(count)
			p.window.Add(p.next-1, bytes)
		}
	case Stranded, Snapshot:
		panic("tracker: entries sent to a peer that cannot take them")
	}
}

// Acknowledge records that the peer durably holds all entries up to index. It returns false if that was known. The
// acknowledgement proves where the logs agree, so the state becomes Replicate.
func (p *Progress) Acknowledge(index uint64) bool {
	if index <= p.match {
		// This answer confirms the probed position without raising match.
		if p.state == Probe && index == p.match && p.next == index+1 {
			p.replicate()
		}
		return false
	}
	p.match = index
	if p.state == Replicate {
		p.next = max(p.next, index+1)
		p.window.FreeTo(index)
		return true
	}
	p.replicate()
	return true
}

// Reject records that the peer lacks the entry at prev and that the logs agree at hint or below. It returns false if
// the rejection is stale or a duplicate.
func (p *Progress) Reject(prev, hint uint64) bool {
	if prev <= p.match {
		return false
	}
	switch p.state {
	case Replicate:
		p.Probe()
		return true
	case Probe:
		if prev != p.next-1 {
			return false
		}
		p.next = max(min(prev, hint+1), p.match+1)
		p.paused = false
		return true
	}
	return false
}

// Forget records that the peer has lost acknowledged entries and that the logs agree at hint or below.
func (p *Progress) Forget(hint uint64) {
	p.match = 0
	if p.state == Probe || p.state == Replicate {
		p.ProbeAt(hint + 1)
	}
}

// Probe changes to the state Probe, at the index after Match.
func (p *Progress) Probe() { p.ProbeAt(p.match + 1) }

// ProbeAt changes to the state Probe, at next, which must be above Match.
func (p *Progress) ProbeAt(next uint64) {
	if next <= p.match {
		panic("tracker: probe at or below match")
	}
	p.state, p.next, p.paused = Probe, next, false
	p.window.Reset()
}

// Strand records that the leader lacks the entries from Next on.
func (p *Progress) Strand() {
	p.state, p.paused = Stranded, false
	p.window.Reset()
}

// Snapshot changes from Stranded to Snapshot. The state ends when the peer acknowledges an entry or the leader calls
// ProbeAt or Strand.
func (p *Progress) Snapshot() {
	if p.state != Stranded {
		panic("tracker: snapshot for a peer that is not stranded")
	}
	p.state = Snapshot
}

func (p *Progress) replicate() {
	p.state, p.next, p.paused = Replicate, p.match+1, false
	p.window.Reset()
}
