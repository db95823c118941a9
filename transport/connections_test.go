package transport

import (
	"errors"
	"net"
	"testing"
)

func TestConnectionsOfUsers(t *testing.T) {
	room := 10
	c := newConnections(8, func(bool) (func(), error) {
		if room == 0 {
			return nil, errors.New("no room")
		}
		room--
		return func() { room++ }, nil
	})
	var open []net.Conn
	fill := func(user string, admin bool, want int) {
		t.Helper()
		before := len(open)
		for range 10 {
			socket := new(net.TCPConn)
			c.add(socket)
			if c.admit(socket, user, admin) == nil {
				open = append(open, socket)
			} else {
				c.remove(socket)
			}
		}
		if got := len(open) - before; got != want {
			t.Errorf("%s gets %d connections, want %d", user, got, want)
		}
	}
	fill("shop", false, 4)
	fill("blog", false, 2)
	fill("ann", true, 2)
	if err := c.admit(open[0], "shop", false); err != nil {
		t.Errorf("a further session of a shared connection: %v", err)
	}
	for _, socket := range open {
		c.remove(socket)
	}
	fill("blog", false, 4)
	room -= 5 // others take a part of the shared budget
	fill("shop", false, 1)
}
