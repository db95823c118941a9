//go:build clients

package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestProxiesFollowNames proves that HAProxy starts while no name of a node exists, and follows one to a new address.
func TestProxiesFollowNames(t *testing.T) {
	t.Parallel()
	p, dns := newProxied(t), newNameServer(t, "db1.example.net.")
	pairs := []string{"parse-resolv-conf", "nameserver test " + dns.conn.LocalAddr().String()}
	for i, n := range p.nodes {
		name := fmt.Sprint("db", i+1)
		pairs = append(pairs, name+" "+n.Address,
			fmt.Sprintf("%s %[1]s.example.net:%d", name, netip.MustParseAddrPort(n.Address).Port()))
	}
	// HAProxy first asks the C library, which must not ask the name servers of this machine.
	p.run("unshare", "-Urm", "sh", "-ec",
		`mount --bind "$0" /etc/nsswitch.conf; PATH=$PATH:/usr/sbin; exec haproxy -db -f "$1"`,
		p.write("nsswitch.conf", "hosts: files\n"), p.write("haproxy.cfg", p.replace(p.haproxyConfig(), pairs...)))

	node := netip.MustParseAddrPort(p.nodes[0].Address).Addr()
	for _, step := range []struct {
		address netip.Addr
		status  int
	}{{node, http.StatusOK}, {node.Next(), http.StatusServiceUnavailable}, {node, http.StatusOK}} {
		dns.address.Store(&step.address)
		harness.Eventually(t, fmt.Sprint("status ", step.status, " with ", step.address), func(context.Context) error {
			if status := p.status("/readyz", ""); status != step.status {
				return fmt.Errorf("the status is %d", status)
			}
			return nil
		})
	}
}

// nameServer is a DNS server for one name, which exists as soon as it has an address.
type nameServer struct {
	conn    net.PacketConn
	address atomic.Pointer[netip.Addr]
}

func newNameServer(t *testing.T, name string) *nameServer {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	harness.Must(t, err)
	s, served := &nameServer{conn: conn}, make(chan error)
	go func() {
		served <- serveNames(conn, func(asked string, _ netip.Addr) ([]netip.Addr, error) {
			if address := s.address.Load(); address != nil && asked == name {
				return []netip.Addr{*address}, nil
			}
			return nil, nil
		})
	}()
	t.Cleanup(func() { harness.Must(t, errors.Join(conn.Close(), <-served)) })
	return s
}
