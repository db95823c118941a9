package balance

import (
	"slices"
	"time"
)

// Preference is the kind of members that sessions prefer.
type Preference int

// The preferences.
const (
	Any Preference = iota
	Leader
	Learners
)

// Policy contains the options of a Table.
type Policy struct {
	// Seeds are the addresses that the user has given.
	Seeds  []string
	Prefer Preference
	// Spread distributes the sessions over the eligible members. Learners implies it.
	Spread bool
	// SeedsOnly ignores the addresses that members advertise.
	SeedsOnly bool
	// SeeksLeader probes the seeds that have never answered while no address is known to lead to the leader.
	SeeksLeader bool
}

// Readiness is what a report says about the ability of a member to serve clients.
type Readiness int

const (
	// Unreported is the readiness of a member of which the reporting node knows nothing.
	Unreported Readiness = iota
	Ready
	Unready
)

// Member is a node of the cluster.
type Member struct {
	ID            uint64
	Name, Address string
	Learner       bool
	Readiness     Readiness
}

// Report is the view that the node From has of the cluster. Leader is zero if it knows none.
type Report struct {
	From, Leader uint64
	Members      []Member
}

// Own returns what the sender says about itself.
func (r Report) Own() Readiness {
	m, _ := find(r.Members, r.From)
	return m.Readiness
}

func find(members []Member, id uint64) (Member, bool) {
	for _, m := range members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Table is the state from which the nodes of sessions are chosen.
type Table struct {
	policy  Policy
	leader  uint64
	members []Member // replaced, never modified
	// places contains the seeds in their order, and then the other addresses of the members.
	places []*place
	// eligible contains one place for each member that should have sessions. Each change of the fields above ends with refresh.
	eligible []*place

	loads map[uint64]*load // by node
	// unheard contains for each node the last time at which the leader did not hear it.
	unheard map[uint64]time.Time
	// turn rotates the choice between equal addresses.
	turn int
	// moved is the time of the last move, and halved the time at which the counts of reads were last halved.
	moved, halved time.Time
}

// New returns a Table without members. Clients with different values of turn break ties differently.
func New(policy Policy, turn int) *Table {
	policy.Spread = policy.Spread || policy.Prefer == Learners
	t := &Table{policy: policy, loads: make(map[uint64]*load), unheard: make(map[uint64]time.Time), turn: turn}
	for _, address := range policy.Seeds {
		if t.place(address) == nil {
			t.places = append(t.places, &place{address: address, seed: true})
		}
	}
	return t
}

// Spreads reports whether idle sessions may move.
func (t *Table) Spreads() bool { return t.policy.Spread }

// Leader returns the ID of the leader, or zero.
func (t *Table) Leader() uint64 { return t.leader }

// Members returns the members. The caller must not modify them.
func (t *Table) Members() []Member { return t.members }

// Member returns the member with an ID.
func (t *Table) Member(id uint64) (Member, bool) { return find(t.members, id) }

// Learn stores a report.
func (t *Table) Learn(r Report, now time.Time) {
	defer t.refresh()
	before := t.members
	// A node that is not ready knows the others less well than an earlier sender did.
	informed := r.Own() != Unready || len(before) == 0
	if informed || r.Leader != 0 || t.leader == r.From {
		t.leader = r.Leader
	}
	if informed && len(r.Members) > 0 {
		t.setMembers(r.Members)
	}
	for _, m := range r.Members {
		was, _ := find(before, m.ID)
		for p := range t.placesOf(m.ID) {
			switch {
			case m.Readiness == Ready && (was.Readiness == Unready || m.ID == r.From && p.fault == NotReady):
				p.hasten()
			case m.Readiness == Unready && t.policy.Spread && (m.ID == r.From || informed && r.From == r.Leader):
				p.fail(NotReady, now) // a follower knows only whether it reaches the member itself
			}
		}
	}
}

// setMembers replaces the members and their addresses.
func (t *Table) setMembers(members []Member) {
	t.members = members
	t.places = slices.DeleteFunc(t.places, func(p *place) bool {
		return !p.seed && !slices.ContainsFunc(members, func(m Member) bool { return m.Address == p.address })
	})
	for _, m := range members {
		if m.Address != "" && !t.policy.SeedsOnly && t.place(m.Address) == nil {
			t.places = append(t.places, &place{address: m.Address})
		}
	}
}

// refresh determines the eligible members: those that answer and are preferred, or else all that answer.
func (t *Table) refresh() {
	var all, preferred []*place
	for _, m := range t.members {
		if p := t.route(m.ID); p != nil && p.works() {
			if all = append(all, p); t.prefers(m.ID) {
				preferred = append(preferred, p)
			}
		}
	}
	if len(preferred) == 0 {
		preferred = all
	}
	if !slices.Equal(preferred, t.eligible) {
		t.eligible = preferred
		for _, l := range t.loads {
			l.reads = 0 // a new member gets its share from now on, and does not make up for the past
		}
	}
}

// prefers reports whether a node is a member of the preferred kind.
func (t *Table) prefers(node uint64) bool {
	m, known := t.Member(node)
	switch t.policy.Prefer {
	case Leader:
		return known && node == t.leader
	case Learners:
		return m.Learner
	}
	return known
}
