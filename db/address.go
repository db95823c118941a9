package db

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport/identity"
)

// withPort adds the default port to a host without one.
func withPort(address string) string {
	host := strings.TrimSuffix(strings.TrimPrefix(address, "["), "]")
	_, err := netip.ParseAddr(host)
	isName := !strings.ContainsAny(address, ":/[] ") && strings.Trim(address, "0123456789") != ""
	if err == nil || isName {
		return net.JoinHostPort(host, driver.DefaultPort)
	}
	return address
}

// listenAddresses returns the addresses on which the node tries to listen, in this order.
func (n *Node) listenAddresses(ctx context.Context) ([]string, error) {
	switch c := &n.config; {
	case c.Listen != "":
		return []string{c.Listen}, nil
	case c.Advertise != "":
		return []string{addressTowards(c.Join, c.Advertise)}, nil
	case n.self.Address != "":
		return n.addressesOfMember(), nil
	case len(c.Join) == 0:
		return []string{DefaultListen}, nil
	}
	return n.addressesOfJoiner(ctx)
}

// addressTowards returns the address that reaches peers on other machines, with the port of another address. Without
// such peers it is DefaultListen.
func addressTowards(peers []string, withPortOf string) string {
	r, err := findRoute(peers)
	if err != nil || !r.remote {
		return DefaultListen
	}
	_, port, _ := net.SplitHostPort(withPortOf) // it was checked
	return net.JoinHostPort(r.source, port)
}

func (n *Node) addressesOfMember() []string {
	stored := n.self.Address
	other := addressTowards(n.config.Join, stored) // the machine may have got another address
	hasJoined := len(n.self.Members) > 1 && n.self.Epoch == identity.Epoch{}
	if isLoopback(stored) && (!hasJoined || other != DefaultListen) { // a restore leaves a random port
		return []string{other, stored}
	}
	return []string{stored, other}
}

// addressesOfJoiner waits until the name of a peer resolves, and the network has a route to it.
func (n *Node) addressesOfJoiner(ctx context.Context) (addresses []string, _ error) {
	r, err := findRoute(n.config.Join)
	if err != nil {
		n.log.Info("could not join yet", "err", err)
	}
	for ; err != nil; r, err = findRoute(n.config.Join) {
		if !task.Sleep(ctx, time.Second) {
			return nil, fmt.Errorf("choosing an address that reaches --join: %w", err)
		}
	}
	if r.remote || !n.secret.IsZero() { // with a secret, Join contains the node's own address
		return []string{withPort(r.source)}, nil
	}
	const firstPort, ports = 4001, 9 // a peer on this machine may have the first one
	for port := firstPort; port < firstPort+ports; port++ {
		addresses = append(addresses, net.JoinHostPort(r.source, strconv.Itoa(port)))
	}
	return addresses, nil
}

// A route leads to the peers of a new node.
type route struct {
	// source is the IP address from which this machine sends to them.
	source string
	// remote reports that none of them is on this machine.
	remote bool
}

// findRoute asks the operating system for the route, and sends nothing. It fails only if no peer has one.
func findRoute(peers []string) (route, error) {
	r := route{source: "127.0.0.1", remote: true}
	var errs []error
	for _, peer := range peers {
		source, target, err := endsOfRoute(peer)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if isLoopback(r.source) && !source.IsLoopback() {
			r.source = source.String()
		}
		r.remote = r.remote && !source.IsLoopback() && source != target
	}
	if len(errs) == len(peers) {
		return route{}, errors.Join(errs...)
	}
	return r, nil
}

func endsOfRoute(peer string) (source, target netip.Addr, _ error) {
	address, err := net.ResolveUDPAddr("udp", peer)
	if err != nil {
		return source, target, err
	}
	conn, err := net.DialUDP("udp", nil, address)
	if err != nil {
		return source, target, err
	}
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), address.AddrPort().Addr().Unmap(), conn.Close()
}

// checkReachable keeps a new node from joining with an address that its peers on other machines cannot reach.
func (n *Node) checkReachable() error {
	if n.config.PacketConn != nil || n.config.Advertise != "" || !isLoopback(n.address) {
		return nil
	}
	if r, err := findRoute(n.config.Join); err == nil && r.remote { // the join reports a missing route
		return fmt.Errorf("%w: --listen %s is reachable only from this machine, but --join %s is another one: "+
			"omit --listen, or use --listen %s", fault.ErrUsage, n.address, n.config.Join[0], withPort(r.source))
	}
	return nil
}

// isLoopback reports whether a host, with or without a port, can only be reached from its own machine.
func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(withPort(address))
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
