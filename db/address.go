package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
)

const (
	// startLookup limits the questions to DNS during the start of a member, which followAddress repeats.
	startLookup = time.Second
	// adviceLookup limits the questions to DNS during a survey, which takes a slow member for unreachable.
	adviceLookup = 200 * time.Millisecond
	// networkWait is how long a member waits for the address in Config.Listen, which a machine gets late in its boot.
	networkWait = 2 * time.Minute
	// maxLocateInterval is the time between two checks of a node's address while nothing changes.
	maxLocateInterval = 16 * time.Second
)

// Address returns the advertised address, HOST:PORT. Without Config.Listen and Config.Advertise, it changes if the
// machine gets another one.
func (n *Node) Address() string { return n.place.Load().Address }

func (c *Config) choosesAddress() bool { return c.Listen == "" && c.machine.PacketConn == nil }

func (c *Config) joinList() address.List { return address.List{Entries: c.Join, Nodes: c.InitNodes} }

func (n *Node) addressRule() address.Rule {
	return address.Rule{
		Network: address.System{}, Join: n.config.joinList(), Advertise: n.config.Advertise,
		HasSecret: !n.secret.IsZero(), Stored: n.self.Address,
	}
}

// memberAddresses returns the addresses of the other members. Until the node has applied its own admission, they are
// those that it received when it joined.
func (n *Node) memberAddresses() (addresses []string) {
	if n.engine != nil && n.engine.MemberKey(n.self.Node) != nil {
		for _, m := range n.engine.Members() {
			if m.ID != n.self.Node {
				addresses = append(addresses, m.Address)
			}
		}
		return addresses
	}
	for _, m := range n.self.Members {
		if m.Node != n.self.Node {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// listenOn listens on one address, unless the program has provided the socket.
func (n *Node) listenOn(s *sockets, listen string) error {
	if n.config.machine.PacketConn == nil {
		if err := s.bind(listen); err != nil {
			return err
		}
	}
	n.place.Store(&address.Place{Address: cmp.Or(n.config.Advertise, s.packets.LocalAddr().String())})
	return nil
}

// listenAt listens on the port of a place that the node has chosen.
func (n *Node) listenAt(s *sockets, place address.Place) error {
	port := address.Port(place.Address)
	if !n.addressRule().ListensOnAll(n.memberAddresses()) {
		return n.listenOn(s, net.JoinHostPort(address.Host(DefaultListen), port))
	}
	if err := s.bind(":" + port); err != nil {
		if !place.IP.IsValid() || place.IP.IsLoopback() || s.bind(net.JoinHostPort(place.IP.String(), port)) != nil {
			return err
		}
		n.log.Warn("the node listens on only one address, because its port is in use on another one",
			"address", s.packets.LocalAddr(), "err", err)
	}
	if port == "0" {
		place = place.OnPort(address.Port(s.packets.LocalAddr().String()))
	}
	n.place.Store(&place)
	return nil
}

// listenAsMember opens the sockets of a node that has run before.
func (n *Node) listenAsMember(ctx context.Context, s *sockets) error {
	if !n.config.choosesAddress() {
		return n.awaitListen(ctx, s)
	}
	rule, members, last := n.addressRule(), n.memberAddresses(), n.self.Address
	hasJoined := len(n.self.Members) > 1 && n.self.Epoch == identity.Epoch{}
	if !address.IsNetwork(last) && !hasJoined { // a restore leaves a random port
		last = DefaultListen
	}
	switch {
	case rule.ListensOnAll(members):
		ctx, cancel := context.WithTimeout(ctx, startLookup)
		defer cancel()
		return n.listenAt(s, rule.Locate(ctx, last, members))
	case n.config.Advertise != "" && !hasJoined:
		return n.listenOn(s, DefaultListen)
	}
	err := n.listenOn(s, cmp.Or(n.config.Advertise, last))
	if err != nil && last != n.self.Address && n.listenOn(s, n.self.Address) == nil {
		return nil
	}
	return err
}

// awaitListen listens on Config.Listen. If that is a name or the address of the last run, it waits for the network.
func (n *Node) awaitListen(ctx context.Context, s *sockets) error {
	isUnchanged := address.IsName(n.config.Listen) || cmp.Or(n.config.Advertise, n.config.Listen) == n.self.Address
	ctx, cancel := context.WithTimeout(ctx, networkWait)
	defer cancel()
	for attempt := 0; ; attempt++ {
		err := n.listenOn(s, n.config.Listen)
		if !isUnchanged || !isForeignAddress(err) && !errors.As(err, new(*net.DNSError)) {
			return err
		}
		if attempt == 0 {
			n.log.Warn("the node waits for its network", "limit", networkWait, "err", err)
		}
		if !task.Sleep(ctx, time.Second) {
			return err
		}
	}
}

// moveToSparePort ends the use of the port that the system has chosen for a join. A member that publishes an address
// replaces no other member.
func (n *Node) moveToSparePort(ctx context.Context, s *sockets) error {
	rule, members := n.addressRule(), n.memberAddresses()
	place := *n.place.Load()
	if rule.ListensOnAll(members) {
		place = rule.Locate(ctx, place.Address, members)
	}
	for _, port := range rule.SparePorts(ctx, members) {
		if n.listenAt(s, place.OnPort(port)) == nil {
			return nil
		}
	}
	return n.listenAt(s, place)
}

// servesDefaultAddress reports whether the node should also accept clients at DefaultListen, where commands look for it.
func (n *Node) servesDefaultAddress(ctx context.Context) bool {
	if !n.config.choosesAddress() || !n.place.Load().IP.IsValid() || address.Port(n.Address()) == driver.DefaultPort {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, startLookup)
	defer cancel()
	return slices.Contains(n.addressRule().SparePorts(ctx, n.memberAddresses()), driver.DefaultPort)
}

// portAdvice tells how a node gets the default port that it has yielded, if no running member has it. The node does not
// return by itself, because clients may know its present port.
func (n *Node) portAdvice(ctx context.Context) []string {
	place := n.place.Load()
	port := address.Port(place.Address)
	isListed := slices.ContainsFunc(n.config.Join, func(entry string) bool { return address.Port(entry) == port })
	if !n.config.choosesAddress() || n.config.Advertise != "" || !n.listensOnAll || isListed || port == driver.DefaultPort {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, adviceLookup)
	defer cancel()
	running := slices.DeleteFunc(n.memberAddresses(), func(at string) bool { return !n.peers.IsConnected(at) })
	if !slices.Contains(n.addressRule().SparePorts(ctx, running), driver.DefaultPort) {
		return nil
	}
	return []string{fmt.Sprintf("%s has port %s, because %s was taken when it joined. If clients or a firewall expect "+
		"it there, remove any lost member at that address, and restart %[1]s with --listen %[3]s",
		n.self.Name, port, place.OnPort(driver.DefaultPort).Address)}
}

// storeAddress writes the address to node.json, where the next start and clients on this machine find it.
func (n *Node) storeAddress() {
	self := n.self
	self.Address = n.Address()
	if err := n.dir.Commit(self); err != nil { // the disk may be full
		n.log.Warn("the new address of the node was not stored", "node", self.Node, "address", self.Address, "err", err)
	}
}

// followAddress keeps the address of a node that listens on all addresses up to date. It stores one only when the
// cluster has published it, because the first route of a booting machine may not be the one that reaches the peers.
func (n *Node) followAddress(ctx context.Context) {
	rule, stored := n.addressRule(), n.self.Address
	for rest := time.Second; ; rest = min(2*rest, maxLocateInterval) {
		before := n.Address()
		place := rule.Locate(ctx, before, n.memberAddresses())
		if ctx.Err() != nil {
			return
		}
		n.place.Store(&place)
		if place.Address != before {
			n.log.Info("the node has a new address", "node", n.self.Node, "address", place.Address, "before", before)
		}
		self, _ := n.cluster.Member(n.self.Node)
		if leader, _, _ := n.replica.Leader(); leader == 0 || self.Address != place.Address {
			rest = time.Second
		} else if stored != place.Address && address.IsNetwork(place.Address) {
			n.storeAddress()
			stored = place.Address
		}
		if !task.Sleep(ctx, transport.UntilNext(rest)) {
			return
		}
	}
}

// checkReachable keeps a new node from joining with an address that its peers on other machines cannot reach.
func (n *Node) checkReachable(ctx context.Context) error {
	if n.config.machine.PacketConn != nil || n.config.Advertise != "" || address.IsNetwork(n.Address()) {
		return nil
	}
	if source, isRemote := n.addressRule().RemoteSource(ctx); isRemote {
		return fmt.Errorf("%w: --listen %s is reachable only from this machine, but --join %s is another one: "+
			"omit --listen, or use --listen %s",
			fault.ErrUsage, n.Address(), n.config.Join[0], address.WithPort(source.String()))
	}
	return nil
}
