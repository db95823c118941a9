package transport

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/machine"
)

// A socket for all addresses of the machine exchanges packets with IPv4 and IPv6 addresses. Reading waits for a packet,
// the deadline or Close.
func TestUDPSocket(t *testing.T) {
	open := func(ip net.IP) net.PacketConn {
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
		if err != nil {
			return nil
		}
		s, err := newUDPSocket(conn, nil)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open(nil)
	defer s.Close()
	port := s.LocalAddr().(*net.UDPAddr).Port
	p := make([]byte, 100)
	for _, ip := range []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback} {
		peer := open(ip)
		if peer == nil {
			t.Run(ip.String(), func(t *testing.T) { machine.Lacks(t, "the address %v", ip) })
			continue
		}
		defer peer.Close()
		done := make(chan error)
		go func() {
			n, from, err := s.ReadFrom(p)
			if err == nil {
				_, err = s.WriteTo(p[:n], from)
			}
			done <- err
		}()
		if _, err := peer.WriteTo([]byte("text"), &net.UDPAddr{IP: ip, Port: port}); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 100)
		n, from, err := peer.ReadFrom(answer)
		if err != nil || string(answer[:n]) != "text" || from.(*net.UDPAddr).Port != port || !from.(*net.UDPAddr).IP.Equal(ip) {
			t.Errorf("%v received %q from %v, %v", ip, answer[:n], from, err)
		}
	}
	if err := s.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	var timeout net.Error
	if _, _, err := s.ReadFrom(p); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("after the deadline, reading returns %v", err)
	}
	if err := errors.Join(s.SetReadDeadline(time.Time{}), s.Close()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.ReadFrom(p); err == nil || errors.As(err, &timeout) && timeout.Timeout() {
		t.Errorf("after Close, reading returns %v", err)
	}
	if _, err := s.WriteTo(p, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}); err == nil {
		t.Error("after Close, writing returns no error")
	}
}
