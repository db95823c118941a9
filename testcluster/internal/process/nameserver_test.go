package process

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// A zone returns the IPv4 addresses that a client gets for a name, which ends with a dot.
type zone func(name string, client netip.Addr) ([]netip.Addr, error)

// serveNames is a DNS server. It returns nil when conn is closed.
func serveNames(conn net.PacketConn, addresses zone) error {
	for {
		if err := answerName(conn, addresses); errors.Is(err, net.ErrClosed) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func answerName(conn net.PacketConn, addresses zone) error {
	packet := make([]byte, 1500)
	n, client, err := conn.ReadFrom(packet)
	if err != nil {
		return err
	}
	var m dnsmessage.Message
	if err := m.Unpack(packet[:n]); err != nil {
		return err
	}
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	question := m.Questions[0]
	found, err := addresses(strings.ToLower(question.Name.String()), client.(*net.UDPAddr).AddrPort().Addr())
	switch {
	case err != nil:
		return err
	case len(found) == 0:
		m.RCode = dnsmessage.RCodeNameError
	case question.Type == dnsmessage.TypeA:
		for _, address := range found {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class, TTL: 1},
				Body:   &dnsmessage.AResource{A: address.As4()},
			})
		}
	}
	if packet, err = m.Pack(); err != nil {
		return err
	}
	_, err = conn.WriteTo(packet, client)
	return err
}

// nameServerCommand is the first argument of the test program when it runs as runNameServer.
const nameServerCommand = "name-server"

// runNameServer serves the lines "ADDRESS NAME" of a file in random order. Each client gets its own address at once,
// and any other one up to three seconds late.
func runNameServer(listen, file string, seed uint64) error {
	conn, err := net.ListenPacket("udp", listen)
	if err != nil {
		return err
	}
	random, visible := rand.New(rand.NewPCG(seed, 0)), make(map[string]time.Time)
	return serveNames(conn, func(name string, client netip.Addr) (found []netip.Addr, _ error) {
		records, err := os.ReadFile(file)
		for record := range strings.Lines(string(records)) {
			address, matches := strings.CutSuffix(record, " "+name+"\n")
			key := record + client.String()
			if visible[key].IsZero() {
				visible[key] = time.Now().Add(time.Duration(random.Int64N(int64(3 * time.Second))))
			}
			if matches && (address == client.String() || time.Now().After(visible[key])) {
				found = append(found, netip.MustParseAddr(address))
			}
		}
		random.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
		return found, err
	})
}
