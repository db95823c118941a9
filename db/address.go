package db

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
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

// listenAddresses returns the addresses on which the node tries to listen, in this order. stored is the address of a
// member, and empty for a new node.
func (n *Node) listenAddresses(ctx context.Context, stored string) ([]string, error) {
	switch c := &n.config; {
	case c.Listen != "":
		return []string{c.Listen}, nil
	case c.Advertise != "", stored == "" && len(c.Join) == 0:
		return []string{DefaultListen}, nil
	case isLoopback(stored): // a restore leaves a random port there
		return []string{DefaultListen, stored}, nil
	case stored != "": // the directory may have moved to another machine
		return []string{stored, DefaultListen}, nil
	}
	for logged := false; ; logged = true {
		r, err := findRoute(n.config.Join)
		switch {
		case err == nil && r.remote:
			return []string{withPort(r.source)}, nil
		case err == nil: // a peer on this machine may have the port
			return []string{withPort(r.source), DefaultListen}, nil
		case !logged:
			n.log.Info("could not join yet", "err", err)
		}
		if !task.Sleep(ctx, time.Second) {
			return nil, fmt.Errorf("choosing an address that reaches --join: %w", err)
		}
	}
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
