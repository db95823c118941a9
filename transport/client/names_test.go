package client

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
)

func TestTCP(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := TCP()(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, want := conn.RemoteAddr().String(), listener.Addr().String(); got != want {
		t.Errorf("connected to %s, want %s", got, want)
	}
}

// If two addresses of a name accept a connection, the later one is closed.
func TestLateConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow, fast := netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")
		late, server := net.Pipe()
		early, _ := net.Pipe()
		resolve := func(context.Context, string) ([]netip.Addr, error) { return []netip.Addr{slow, fast}, nil }
		dial := dialerOf(resolve, func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
			if to.Addr() == fast {
				return early, nil
			}
			<-ctx.Done()
			return late, nil
		})
		if conn, err := dial(t.Context(), "db.test:1"); conn != early || err != nil {
			t.Fatalf("the first connection was not returned: %v", err)
		}
		if _, err := server.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the server of the late connection reads %v", err)
		}
	})
}
