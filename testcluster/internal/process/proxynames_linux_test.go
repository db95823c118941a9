//go:build clients

package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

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
	name    string
	address atomic.Pointer[netip.Addr]
}

func newNameServer(t *testing.T, name string) *nameServer {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	harness.Must(t, err)
	s := &nameServer{conn: conn, name: name}
	var serving sync.WaitGroup
	serving.Go(func() {
		var err error
		for err == nil {
			err = s.answer()
		}
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("the name server: %v", err)
		}
	})
	t.Cleanup(func() {
		harness.Must(t, conn.Close())
		serving.Wait()
	})
	return s
}

// answer answers one query.
func (s *nameServer) answer() error {
	packet := make([]byte, 1500)
	n, client, err := s.conn.ReadFrom(packet)
	if err != nil {
		return err
	}
	var m dnsmessage.Message
	if err := m.Unpack(packet[:n]); err != nil {
		return err
	}
	m.Response, m.Additionals = true, nil
	switch question, address := m.Questions[0], s.address.Load(); {
	case address == nil || !strings.EqualFold(question.Name.String(), s.name):
		m.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeA:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class, TTL: 1},
			Body:   &dnsmessage.AResource{A: address.As4()},
		}}
	}
	if packet, err = m.Pack(); err != nil {
		return err
	}
	_, err = s.conn.WriteTo(packet, client)
	return err
}
