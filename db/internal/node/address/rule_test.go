package address

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// machine is a Network. Its first IP address is the source of all routes. dns has records like "app=10.0.0.1".
type machine struct{ ips, dns string }

func (m machine) Lookup(_ context.Context, host string) (ips []netip.Addr, _ error) {
	for record := range strings.FieldsSeq("localhost=127.0.0.1 " + m.dns) {
		if ip, found := strings.CutPrefix(record, host+"="); found {
			ips = append(ips, netip.MustParseAddr(ip))
		}
	}
	if ips == nil {
		return nil, errors.New("no such host")
	}
	return ips, nil
}

func (m machine) IsLocal(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.Contains(strings.Fields(m.ips), ip.String())
}

func (m machine) Source(netip.Addr) (netip.Addr, error) {
	if m.ips == "" {
		return netip.Addr{}, errors.New("network is unreachable")
	}
	return netip.ParseAddr(strings.Fields(m.ips)[0])
}

func addresses(text string) (all []string) {
	for address := range strings.FieldsSeq(text) {
		all = append(all, WithPort(address))
	}
	return all
}

const (
	ownIPs = "10.0.0.2 10.1.0.2"
	names  = "db1=10.0.0.1 db2=10.0.0.2 app=10.0.0.3 app=10.0.0.2 app=10.0.0.1 debian=127.0.1.1 new=10.0.0.2"
)

func TestPlaceOfNew(t *testing.T) {
	const token, secret = false, true
	for name, test := range map[string]struct {
		join      string
		nodes     int
		hasSecret bool
		want      string
	}{
		"a peer":                       {"10.0.0.1:5", 0, token, "10.0.0.2:4001"},
		"its name":                     {"db1 db2", 2, secret, "db2:4001"},
		"its name, with a token":       {"db1 db2", 0, token, "db2:4001"},
		"its name on loopback":         {"db1 debian", 0, secret, "debian:4001"},
		"only its name resolves":       {"gone debian", 0, token, "debian:4001"},
		"a secondary address":          {"10.0.0.1 10.1.0.2", 0, secret, "10.1.0.2:4001"},
		"another port":                 {"db1:5 db2:6", 0, secret, "db2:6"},
		"a service":                    {"app:5", 0, secret, "10.0.0.2:5"},
		"a service that lists only it": {"new", 0, secret, "10.0.0.2:4001"},
		"two services":                 {"db1 new", 5, secret, "10.0.0.2:4001"},
		"a service that omits it":      {"db1:5", 3, secret, "10.0.0.2:5"},
		"a stopped container":          {"db1 gone", 0, secret, "10.0.0.2:4001"},
		"a peer on loopback":           {"127.0.0.1", 0, token, "127.0.0.1:0"},
		"a peer on this machine":       {"db2", 0, token, "10.0.0.2:0"},
		"peers here and elsewhere":     {"localhost db1", 0, token, "10.0.0.2:0"},
		"all on loopback":              {"localhost localhost:4002", 0, secret, "127.0.0.1:4001"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := Rule{Network: machine{ownIPs, names}, Join: List{addresses(test.join), test.nodes}, HasSecret: test.hasSecret}
			if got, err := r.AwaitNew(t.Context(), slog.New(slog.DiscardHandler)); err != nil || got.Address != test.want {
				t.Errorf("%s: got %q, %v; want %q", name, got.Address, err, test.want)
			}
		})
	}
}

func TestLocate(t *testing.T) {
	up := machine{ownIPs, names}
	for name, test := range map[string]struct {
		network                     machine
		join, members, stored, want string
	}{
		"no network":                {machine{}, "10.0.0.1", "", "10.0.0.9", "10.0.0.9"},
		"no DNS":                    {machine{ips: ownIPs}, "db1 db2", "10.0.0.1", "db2", "db2"},
		"a new address":             {up, "10.0.0.1", "", "10.0.0.9", "10.0.0.2"},
		"a new address, no Join":    {up, "", "10.0.0.1", "10.0.0.9:5", "10.0.0.2:5"},
		"an IP that it still has":   {up, "db1 db2", "", "10.0.0.2", "10.0.0.2"},
		"its name for a lost IP":    {up, "db1 db2", "", "10.0.0.9", "db2"},
		"a floating address":        {up, "10.1.0.2", "", "10.0.0.9", "10.0.0.2"},
		"a disk on another machine": {up, "db1 db2", "", "db1", "db2"},
		"a name that is shared now": {up, "db1 app", "", "app", "10.0.0.2"},
		"the entry of a neighbour":  {up, "db1 db2", "", "10.0.0.2:4002", "10.0.0.2:4002"},
		"an earlier Listen":         {up, "db1", "", "10.1.0.2", "10.1.0.2"},
		"loopback, with peers":      {up, "db1", "", "127.0.0.1", "10.0.0.2"},
		"a copy of a lone node":     {up, "", "", "10.0.0.9", "127.0.0.1"},
	} {
		r := Rule{Network: test.network, Join: List{Entries: addresses(test.join)}, Stored: WithPort(test.stored)}
		members, current := addresses(test.members), r.Stored
		for range 2 { // the result is stable
			current = r.Locate(t.Context(), current, members).Address
			if current != WithPort(test.want) || !r.ListensOnAll(members) {
				t.Errorf("%s: got %q, want %q; on all addresses: %v", name, current, test.want, r.ListensOnAll(members))
			}
		}
	}
}

func TestStaysOnLoopback(t *testing.T) {
	for _, r := range []Rule{
		{}, {Stored: "127.0.0.1:5"}, {Advertise: "db2:443", Stored: "db2:443"},
		{Join: List{Entries: addresses("localhost ::1 127.0.0.2")}},
	} {
		if r.ListensOnAll(nil) {
			t.Errorf("%+v listens on all addresses", r)
		}
	}
}

func TestSparePorts(t *testing.T) {
	r := Rule{Network: machine{ownIPs, names}}
	got := r.SparePorts(t.Context(), addresses("localhost db2:4002 db1:4003 gone:4004"))
	if want := []string{"4003", "4005"}; !slices.Equal(got[:2], want) {
		t.Errorf("the ports begin with %v, want %v", got[:2], want)
	}
}

func TestIsSame(t *testing.T) {
	for pair, want := range map[string]bool{
		"gone gone": true, "db2 10.0.0.2": true, "10.0.0.2 db2": true,
		"db2 new": false, "db1 10.0.0.2": false, "db2:5 10.0.0.2": false, "gone 10.0.0.2": false,
	} {
		if a := addresses(pair); IsSame(t.Context(), machine{dns: names}, a[0], a[1]) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}

// changingDNS is a machine whose records change.
type changingDNS struct {
	machine
	records atomic.Pointer[string]
}

func (c *changingDNS) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return machine{dns: *c.records.Load()}.Lookup(ctx, host)
}

// A waiting node moves to its own entry when DNS learns it, and stays there when DNS forgets it.
func TestAwaitMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dns := &changingDNS{machine: machine{ips: ownIPs}}
		r := Rule{Network: dns, Join: List{Entries: addresses("db1 db2")}, HasSecret: true}
		moves := func(before, after string) bool {
			dns.records.Store(&before)
			place, err := r.AwaitNew(t.Context(), slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			dns.records.Store(&after)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return r.AwaitMove(ctx, place)
		}
		if to, from := moves("db1=10.0.0.1", names), moves(names, "db1=10.0.0.1"); !to || from {
			t.Errorf("it moves to its entry: %v, and away from it: %v", to, from)
		}
	})
}
