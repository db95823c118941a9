package balance

import (
	"cmp"
	"slices"
)

// Plan returns all addresses in the order in which a session tries them: eligible members with the fewest sessions first,
// seeds, other members, and avoided addresses. lost is the address that the session has just lost, or "".
//
// So that sessions which open at the same time choose different members, the first one counts as having the session until the
// caller passes reserved to Release.
func (t *Table) Plan(lost string) (addresses []string, reserved uint64) {
	for _, p := range t.ordered(lost) {
		addresses = append(addresses, p.address)
	}
	if p := t.place(addresses[0]); p.works() {
		reserved = p.node
	}
	t.load(reserved).sessions++
	t.turn++
	return addresses, reserved
}

// Release ends a reservation.
func (t *Table) Release(reserved uint64) { t.load(reserved).sessions-- }

func (t *Table) ordered(lost string) []*place {
	var first []*place
	if t.policy.Spread {
		first = rotated(t.eligible, t.turn)
		slices.SortStableFunc(first, func(a, b *place) int { return cmp.Compare(t.load(a.node).sessions, t.load(b.node).sessions) })
		seeds := slices.DeleteFunc(slices.Clone(t.places), func(p *place) bool { return !p.seed })
		first = append(first, rotated(seeds, t.turn)...)
	} else if p := t.route(t.leader); p != nil && t.policy.Prefer == Leader {
		first = []*place{p}
	}
	var all []*place
	for _, p := range slices.Concat(first, t.places) {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	rank := func(p *place) int {
		switch {
		case p.avoided() && p.node == 0: // probably behind NAT
			return 3
		case p.address == lost:
			return 2
		case p.avoided():
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b *place) int { return cmp.Compare(rank(a), rank(b)) })
	return all
}

// rotated returns a copy of places that begins at an offset.
func rotated(places []*place, offset int) []*place {
	offset %= max(len(places), 1)
	return slices.Concat(places[offset:], places[:offset])
}

// Better returns the addresses of preferred members that are not avoided, unless the node of a session is preferred itself.
func (t *Table) Better(node uint64) (addresses []string) {
	if t.policy.Prefer == Any || t.prefers(node) {
		return nil
	}
	var places []*place
	for _, m := range t.members {
		if p := t.route(m.ID); p != nil && !p.avoided() && !p.doubted && t.prefers(m.ID) {
			places = append(places, p)
		}
	}
	t.turn++
	for _, p := range rotated(places, t.turn) {
		addresses = append(addresses, p.address)
	}
	return addresses
}

// Elsewhere returns the addresses at which a session may find another node than its own, in the order of Plan.
func (t *Table) Elsewhere(s Session) (addresses []string) {
	t.turn++
	for _, p := range t.ordered(s.Address) {
		if t.isElsewhere(p, s) {
			addresses = append(addresses, p.address)
		}
	}
	return addresses
}

// Promising returns the addresses of Elsewhere except those whose last attempt was abandoned, and would probably be
// slow.
func (t *Table) Promising(s Session) []string {
	return slices.DeleteFunc(t.Elsewhere(s), func(address string) bool { return t.place(address).doubted })
}

// HasElsewhere reports whether Elsewhere returns an address.
func (t *Table) HasElsewhere(s Session) bool {
	return slices.ContainsFunc(t.places, func(p *place) bool { return t.isElsewhere(p, s) })
}

// Witnesses returns the addresses at which another member can be asked about the node of a session, the best first.
func (t *Table) Witnesses(s Session) (addresses []string) {
	for _, p := range t.ordered(s.Address) {
		if t.mayLeadElsewhere(p, s) {
			addresses = append(addresses, p.address)
		}
	}
	return addresses
}

func (t *Table) isElsewhere(p *place, s Session) bool {
	return t.mayLeadElsewhere(p, s) && (p.address == s.Address || !p.avoided())
}

func (t *Table) mayLeadElsewhere(p *place, s Session) bool {
	if len(t.members) < 2 {
		return false
	}
	if p.address == s.Address { // any address but that of the node may be a load balancer
		m, _ := t.Member(s.Node)
		return p.seed && m.Address != p.address
	}
	return !t.leadsTo(p, s.Node)
}
