package address

import (
	"context"
	"errors"
	"net/netip"

	"github.com/rsqld/rsqld/db/internal/node/task"
)

// An entry is an address as it is written, with what it means on this machine now.
type entry struct {
	text          string
	local, remote []netip.Addr // its IP addresses on this machine, and on others
	err           error        // of DNS
}

func (e entry) isLocal() bool      { return len(e.local) > 0 }
func (e entry) isOnlyLocal() bool  { return e.isLocal() && len(e.remote) == 0 }
func (e entry) mayBeRemote() bool  { return !e.isOnlyLocal() }
func (e entry) isUnresolved() bool { return e.err != nil }

// networkIP returns the first local IP address that other machines can use, or the zero value.
func (e entry) networkIP() netip.Addr {
	for _, ip := range e.local {
		if !ip.IsLoopback() && !(ip.Is6() && ip.IsLinkLocalUnicast()) {
			return ip
		}
	}
	return netip.Addr{}
}

func resolveEntries(ctx context.Context, network Network, addresses ...string) []entry {
	return task.InParallel(addresses, func(address string) entry {
		all, err := Resolve(ctx, network, address)
		e := entry{text: address, err: err}
		for _, at := range all {
			if network.IsLocal(at.Addr()) {
				e.local = append(e.local, at.Addr())
			} else {
				e.remote = append(e.remote, at.Addr())
			}
		}
		return e
	})
}

// routeSource returns the network address from which this machine reaches the first of some peers, and prefers peers on
// other machines. If there is none, it returns the zero value and the errors of DNS and of the routes.
func routeSource(network Network, peers []entry) (netip.Addr, error) {
	var errs []error
	for _, e := range peers {
		errs = append(errs, e.err)
		for _, ip := range e.remote {
			source, err := network.Source(ip)
			if err == nil {
				return source, nil
			}
			errs = append(errs, err)
		}
	}
	for _, e := range peers {
		if ip := e.networkIP(); ip.IsValid() {
			return network.Source(ip) // ip may be a floating address
		}
	}
	return netip.Addr{}, errors.Join(errs...)
}
