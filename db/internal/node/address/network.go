package address

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Network is what a machine knows of its network.
type Network interface {
	// Lookup returns the IP addresses of a host name.
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	// IsLocal reports whether an IP address belongs to this machine.
	IsLocal(ip netip.Addr) bool
	// Source returns the IP address from which this machine sends to ip. It fails if there is no route.
	Source(ip netip.Addr) (netip.Addr, error)
}

// System is the Network of the operating system.
type System struct{}

// Lookup implements [Network].
func (System) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}

// IsLocal implements [Network]. Only secondary addresses need the list of interfaces, which a sandbox may hide.
func (s System) IsLocal(ip netip.Addr) bool {
	if source, err := s.Source(ip); ip.IsLoopback() || err == nil && source == ip {
		return true
	}
	all, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(all, func(a net.Addr) bool {
		prefix, is := a.(*net.IPNet)
		return is && prefix.IP.Equal(ip.AsSlice())
	})
}

// Source implements [Network]. Connecting a UDP socket selects the route, and sends nothing.
func (System) Source(ip netip.Addr) (netip.Addr, error) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, firstPort)))
	if err != nil {
		return netip.Addr{}, err
	}
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), conn.Close()
}

// Resolve returns all IP addresses of HOST:PORT. Their order does not depend on DNS, and IPv4 is first.
func Resolve(ctx context.Context, network Network, address string) ([]netip.AddrPort, error) {
	port, err := net.DefaultResolver.LookupPort(ctx, "udp", Port(address))
	if err != nil {
		return nil, err
	}
	literal, err := netip.ParseAddr(Host(address))
	ips := []netip.Addr{literal}
	if err != nil {
		if ips, err = network.Lookup(ctx, Host(address)); err != nil {
			return nil, fmt.Errorf("DNS does not resolve %q: %w", Host(address), err)
		}
	}
	var all []netip.AddrPort
	for _, ip := range ips {
		all = append(all, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all), nil
}

// IsSame reports whether two addresses are equal, or one is a name that DNS resolves to the other. Two names are never
// the same, because a record may be left from a machine whose IP address has gone to another one.
func IsSame(ctx context.Context, network Network, a, b string) bool {
	if IsName(a) == IsName(b) || Port(a) != Port(b) || !IsNetwork(a) || !IsNetwork(b) {
		return a == b
	}
	if IsName(b) {
		a, b = b, a
	}
	all, err := Resolve(ctx, network, a)
	return err == nil && slices.ContainsFunc(all, func(at netip.AddrPort) bool { return at.String() == b })
}
