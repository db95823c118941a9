package address

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/rsqld/rsqld/db/driver"
)

// firstPort is driver.DefaultPort. Further nodes on a machine take one of the ports that begin there.
const firstPort, ports = 4001, 100

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// List is Config.Join with the number of nodes that it stands for.
type List struct {
	Entries []string
	// Nodes is Config.InitNodes, or 0 if the number is not known.
	Nodes int
}

// HasNodePerEntry reports whether each name stands for one node. Otherwise a name may be that of a service, even while
// DNS has only one address for it.
func (l List) HasNodePerEntry() bool { return len(l.Entries) > 1 && !l.HasService() }

// HasService reports whether a name is known to stand for several nodes.
func (l List) HasService() bool { return l.Nodes > len(l.Entries) }

// A Place is where a node is reached.
type Place struct {
	// Address is the advertised HOST:PORT. Port 0 leaves the choice to the system.
	Address string
	// IP is the address of this machine in the network of the cluster. It is the zero value while that is not known.
	IP netip.Addr
	// isListed reports that Join has an entry for the node.
	isListed bool
}

func placeAt(ip netip.Addr, port string) Place {
	return Place{Address: net.JoinHostPort(ip.String(), port), IP: ip}
}

// OnPort returns the Place with another port.
func (p Place) OnPort(port string) Place {
	p.Address = net.JoinHostPort(Host(p.Address), port)
	return p
}

// Rule finds the Place of a node from its configuration.
type Rule struct {
	Network   Network
	Join      List
	Advertise string
	// HasSecret reports that the node has a join secret, so that Join is meant to contain the node itself.
	HasSecret bool
	// Stored is the address of a member's last run, and "" for a new node.
	Stored string
}

// ListensOnAll reports whether the node listens on all addresses. members are the addresses of the other members.
func (r Rule) ListensOnAll(members []string) bool {
	peers := slices.Concat(r.Join.Entries, members)
	if len(peers) == 0 && r.Advertise != "" { // a proxy on this machine may own that address
		return false
	}
	return slices.ContainsFunc(peers, IsNetwork) || IsNetwork(cmp.Or(r.Advertise, r.Stored))
}

// Locate returns the present Place of a node that listens on all addresses. It keeps the port of current, and its host
// too while the network tells nothing.
func (r Rule) Locate(ctx context.Context, current string, members []string) Place {
	entries := resolveEntries(ctx, r.Network, r.Join.Entries...)
	source, _ := routeSource(r.Network, entries) // the transport logs why a peer cannot be reached
	if !source.IsValid() {
		source, _ = routeSource(r.Network, resolveEntries(ctx, r.Network, members...))
	}
	if r.Advertise != "" {
		return Place{Address: r.Advertise, IP: source}
	}
	own, isListed := r.ownEntry(entries, Port(current), source)
	past := resolveEntries(ctx, r.Network, current, cmp.Or(r.Stored, current))
	switch stored := past[1]; {
	case stored.isOnlyLocal() && IsNetwork(stored.text) && stored.text != own.Address:
		return Place{Address: stored.text, IP: cmp.Or(stored.networkIP(), source)}
	case isListed:
		return own
	case past[0].isUnresolved():
	case source.IsValid():
		return placeAt(source, Port(current))
	case len(entries)+len(members) == 0:
		return placeAt(loopback, Port(current))
	}
	return Place{Address: current, IP: source}
}

// ownEntry looks for the entry that leads to a port of this machine.
func (r Rule) ownEntry(entries []entry, port string, source netip.Addr) (own Place, found bool) {
	for _, e := range entries {
		if !e.isLocal() || !IsNetwork(e.text) || Port(e.text) != port || !r.mayListItself(entries) {
			continue
		}
		switch ip := e.networkIP(); {
		case !IsName(e.text):
			own = Place{Address: e.text, IP: e.local[0]}
		case !ip.IsValid() || e.isOnlyLocal() && r.Join.HasNodePerEntry(): // DNS gives no service a loopback address
			own = Place{Address: e.text, IP: cmp.Or(source, ip)}
		default:
			own = placeAt(ip, port)
		}
		own.isListed = true
		return own, true
	}
	return Place{}, false
}

// mayListItself reports whether an entry on this machine can be the node's own. A node with a token needs at least one
// entry for a peer.
func (r Rule) mayListItself(entries []entry) bool {
	return r.HasSecret || slices.ContainsFunc(entries, entry.mayBeRemote)
}

// placeOfNew returns the Place of a node that is about to join. It fails while no entry has a route.
func (r Rule) placeOfNew(entries []entry) (Place, error) {
	source, err := routeSource(r.Network, entries)
	if r.Advertise != "" {
		return Place{Address: r.Advertise, IP: source, isListed: true}, nil
	}
	if !source.IsValid() && !slices.ContainsFunc(entries, entry.isLocal) {
		return Place{}, err
	}
	port := r.portOfNew(entries)
	if own, found := r.ownEntry(entries, port, source); found {
		return own, nil
	}
	return placeAt(cmp.Or(source, loopback), port), nil
}

// portOfNew returns the port of the node's own entry, or else the default one. A node that joins at the address of a
// member replaces that member. So one that joins a peer on its own machine gets port 0, see [Rule.SparePorts].
func (r Rule) portOfNew(entries []entry) string {
	var local, all []string
	for _, e := range entries {
		all = append(all, Port(e.text))
		if e.isLocal() && IsNetwork(e.text) {
			local = append(local, Port(e.text))
		}
	}
	switch {
	case r.mayListItself(entries) && len(slices.Compact(local)) == 1:
		return local[0]
	case !r.HasSecret && slices.ContainsFunc(entries, entry.isLocal):
		return "0"
	case r.Join.Nodes > len(entries) && len(slices.Compact(all)) == 1: // the service does not list this node yet
		return all[0]
	}
	return driver.DefaultPort
}

// SparePorts returns the ports from the default one upwards that no member on this machine has, whether it runs or not.
// A node that has joined on a port of the system moves to one of them, where it can return after a reboot.
func (r Rule) SparePorts(ctx context.Context, members []string) (spare []string) {
	for port := range ports {
		spare = append(spare, strconv.Itoa(firstPort+port))
	}
	for _, e := range resolveEntries(ctx, r.Network, members...) {
		if e.isLocal() || e.isUnresolved() {
			spare = slices.DeleteFunc(spare, func(port string) bool { return port == Port(e.text) })
		}
	}
	return spare
}

// RemoteSource returns the IP address from which this machine reaches Join, if all of Join is on other machines.
func (r Rule) RemoteSource(ctx context.Context) (source netip.Addr, isRemote bool) {
	entries := resolveEntries(ctx, r.Network, r.Join.Entries...)
	source, _ = routeSource(r.Network, entries) // the join reports a missing route
	return source, source.IsValid() && !slices.ContainsFunc(entries, entry.isLocal)
}
