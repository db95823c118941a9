package transport

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// strangers are connections that have not authenticated: new nodes before their request, and clients before their
// session is admitted. Their number is limited. A new connection replaces the oldest one of the network with the most
// connections. Therefore silent connections cannot block others, which authenticate immediately.
type strangers struct {
	limit int
	// minAge is the minimum age of a connection that is replaced.
	minAge time.Duration

	mu   sync.Mutex // guards list
	list []stranger // oldest first
}

// stranger is a *quic.Conn or a net.Conn.
type stranger struct {
	conn  interface{ RemoteAddr() net.Addr }
	from  netip.Prefix
	since time.Time
	close func()
}

// add adds a connection. It returns false if all places are taken and no connection may be replaced yet. close ends a
// connection that is replaced.
func (s *strangers) add(conn interface{ RemoteAddr() net.Addr }, close func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if len(s.list) >= s.limit {
		i := crowded(len(s.list), func(i int) netip.Prefix { return s.list[i].from })
		if now.Sub(s.list[i].since) < s.minAge {
			return false
		}
		s.list[i].close()
		s.list = slices.Delete(s.list, i, i+1)
	}
	s.list = append(s.list, stranger{conn, networkOf(conn.RemoteAddr()), now, close})
	return true
}

// remove removes a connection that has authenticated or ended. It returns false if it was already removed.
func (s *strangers) remove(conn interface{ RemoteAddr() net.Addr }) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.list, func(x stranger) bool { return x.conn == conn })
	if i < 0 {
		return false
	}
	s.list = slices.Delete(s.list, i, i+1)
	return true
}

// crowded returns the index of the oldest place of the network that has the most. There are count places, the oldest
// first, and from returns the network of each.
func crowded(count int, from func(int) netip.Prefix) int {
	oldest, places := 0, make(map[netip.Prefix]int)
	for i := range count {
		places[from(i)]++
	}
	for i := range count {
		if places[from(i)] > places[from(oldest)] {
			oldest = i
		}
	}
	return oldest
}

// networkOf returns the network to which limits apply: a single IPv4 address, or the /64 of an IPv6 address, because a
// host can choose any address in it.
func networkOf(address net.Addr) netip.Prefix {
	var ip netip.Addr
	switch a := address.(type) {
	case *net.UDPAddr:
		ip = a.AddrPort().Addr()
	case *net.TCPAddr:
		ip = a.AddrPort().Addr()
	case *net.UnixAddr:
		ip = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	ip = ip.Unmap().WithZone("")
	bits := 32
	if ip.Is6() {
		bits = 64
	}
	network, err := ip.Prefix(bits)
	if err != nil {
		return netip.Prefix{} // the address is invalid
	}
	return network
}
