package balance

import "time"

// Equal numbers of sessions do not mean equal numbers of reads: database/sql reuses the connection that was returned last, so
// a few sessions of a pool that is not saturated do most of the work. The Table therefore also counts recent reads.
const (
	// MoveInterval is the minimum time between two moves that only improve the balance.
	MoveInterval = 100 * time.Millisecond
	// halfLife is the time after which a read counts half.
	halfLife = 4 * time.Second
	// A node has too many reads if it is ahead of another one by minLead, which pays for a new connection, and by a part of
	// 1/leadShare.
	minLead   = 64
	leadShare = 8
)

// load is the work that a node has from this client.
type load struct {
	// sessions is the number of open sessions, and busy the number of those that are not idle in their pool.
	sessions, busy int
	reads          int
}

func (t *Table) load(node uint64) *load {
	l := t.loads[node]
	if l == nil {
		l = new(load)
		t.loads[node] = l
	}
	return l
}

// Session is the state of a session. The zero value is that of one without a node.
type Session struct {
	Node    uint64
	Address string
	// Idle is set while the session is in its pool.
	Idle bool
}

// Update records that the state of a session has changed, and that it has sent a number of reads in the earlier state.
func (t *Table) Update(before, after Session, reads int) {
	t.load(before.Node).reads += reads
	t.count(before, -1)
	t.count(after, +1)
}

func (t *Table) count(s Session, change int) {
	if s.Node == 0 {
		return
	}
	l := t.load(s.Node)
	if l.sessions += change; !s.Idle {
		l.busy += change
	}
}

// Destination returns the address to which a session moves before it is used, or "" if it stays. After an address, the caller
// passes reserved to Release.
func (t *Table) Destination(s Session, now time.Time) (address string, reserved uint64) {
	if !t.policy.Spread || len(t.eligible) == 0 {
		return "", 0
	}
	fault := none
	if p := t.place(s.Address); p != nil {
		fault = p.fault
	}
	// At a node that is lost or not ready, the next request would wait for seconds.
	if fault < NotReady && now.Sub(t.moved) < MoveInterval {
		return "", 0
	}
	t.forget(now)
	_, isMember := t.Member(s.Node)
	to := t.least(func(l *load) int { return l.sessions })
	if fault == none && isMember && (t.prefers(s.Node) || !t.prefers(to.node)) {
		to = t.relief(t.load(s.Node), to)
	}
	if to == nil || to.node == s.Node {
		return "", 0
	}
	t.moved = now
	t.turn++
	t.load(to.node).sessions++
	return to.address, to.node
}

// relief returns the place that should take a session from an eligible node, or nil. emptiest has the fewest sessions.
func (t *Table) relief(from *load, emptiest *place) *place {
	if l := t.load(emptiest.node); from.sessions >= l.sessions+2 && from.reads >= l.reads {
		return emptiest
	}
	// A node that has few reads although its sessions are busy is slow, and must not get more.
	idlest := t.least(func(l *load) int { return l.reads })
	if l := t.load(idlest.node); from.reads-l.reads > max(minLead, l.reads/leadShare) && from.busy > l.busy {
		return idlest
	}
	return nil
}

// least returns the eligible place with the lowest measure of its load.
func (t *Table) least(measure func(*load) int) (best *place) {
	for i := range t.eligible {
		p := t.eligible[(t.turn+i)%len(t.eligible)]
		if best == nil || measure(t.load(p.node)) < measure(t.load(best.node)) {
			best = p
		}
	}
	return best
}

// forget halves the counts of reads for each halfLife that has passed.
func (t *Table) forget(now time.Time) {
	if halvings := now.Sub(t.halved) / halfLife; halvings > 0 {
		t.halved = now
		for _, l := range t.loads {
			l.reads >>= halvings
		}
	}
}
