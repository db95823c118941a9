package transport

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/raft"
)

// KnownAddresses contains the IP addresses at which members were reached, by their address with a name (host:port). The most recent
// one is first. An Endpoint dials them while DNS is slow, fails or is wrong.
type KnownAddresses map[string][]netip.Addr

// recall fills the book with the addresses of an earlier process.
func (e *Endpoint) recall() {
	for address, ips := range e.config.Known {
		for _, ip := range slices.Backward(ips) {
			e.names.Remember(address, ip)
		}
	}
}

// rememberOrigin records where the connection of a member comes from. A node dials from the socket on which it listens, so the
// origin is its address, unless the network has translated the port.
func (e *Endpoint) rememberOrigin(p *peer, l *link) {
	e.mu.Lock()
	address := p.address
	e.mu.Unlock()
	origin, isUDP := l.conn.RemoteAddr().(*net.UDPAddr)
	if _, port, err := net.SplitHostPort(address); err == nil && isUDP && port == strconv.Itoa(origin.Port) {
		e.names.Remember(address, origin.AddrPort().Addr())
		e.noteReached()
	}
}

// logWrongAnswer logs if a member was reached at an address that DNS does not give for its name.
func (e *Endpoint) logWrongAnswer(member raft.ID, address string, reached net.Addr) {
	at, isUDP := reached.(*net.UDPAddr)
	if answer := e.names.Answer(address); isUDP && answer != nil && !slices.Contains(answer, at.AddrPort().Addr().Unmap()) {
		e.log.Warn("a peer answers at a remembered address, not where DNS says: check the record", "node", e.self, "peer", member,
			"address", address, "dns", answer, "remembered", at.IP)
	}
}

func (e *Endpoint) noteReached() {
	select {
	case e.reached <- struct{}{}:
	default:
	}
}

// reportKnown calls OnKnown after each change until the Endpoint closes.
func (e *Endpoint) reportKnown() {
	reported := e.config.Known
	for e.ctx.Err() == nil {
		select {
		case <-e.reached:
		case <-e.ctx.Done():
		}
		if known := e.known(); len(known) > 0 && !maps.EqualFunc(known, reported, slices.Equal) {
			e.config.OnKnown(known)
			reported = known
		}
	}
}

// known returns the addresses of the current members.
func (e *Endpoint) known() KnownAddresses {
	e.mu.Lock()
	defer e.mu.Unlock()
	known := make(KnownAddresses)
	for _, p := range e.peers {
		if ips := e.names.Worked(p.address); len(ips) > 0 {
			known[p.address] = ips
		}
	}
	return known
}

// Unresolved returns the error of DNS if a member is not connected and the last attempt got no answer for its name. Otherwise it
// returns nil.
func (e *Endpoint) Unresolved(member raft.ID) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.peers[member]; p != nil && p.unresolved != nil {
		return p.unresolved
	}
	return nil
}
