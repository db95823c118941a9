package testcluster

import (
	"net"
	"testing"
	"time"
)

// A gateway forwards the packets of clients and nodes to a process, and its answers, according to the rules of the
// network.
func TestGateway(t *testing.T) {
	n, conns, client := openNetwork(t, 1)
	var gateways []*Gateway
	var processes []net.PacketConn
	for node := 2; node <= 3; node++ {
		g, err := n.Gateway(node)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		process, err := net.ListenPacket("udp4", g.Process())
		if err != nil {
			t.Fatal(err)
		}
		defer process.Close()
		gateways, processes = append(gateways, g), append(processes, process)
	}
	to, process, other := gateways[0].conn, processes[0], processes[1]
	for _, sender := range []net.PacketConn{client, conns[1], other} {
		expectEcho(t, sender, to, process, true)
	}
	n.Cut(3, 2, true)
	expectEcho(t, other, to, process, false)
	expectEcho(t, client, to, process, true)
	n.Heal()
	expectEcho(t, other, to, process, true)
}

// expectEcho sends a packet through a gateway to a process, which answers to the sender.
func expectEcho(t *testing.T, from, gateway, process net.PacketConn, arrives bool) {
	t.Helper()
	send(t, from, gateway, 7)
	buffer := make([]byte, 8)
	wait := patience
	if !arrives {
		wait = quiet
	}
	if err := process.SetReadDeadline(time.Now().Add(wait)); err != nil {
		t.Fatal(err)
	}
	size, path, err := process.ReadFrom(buffer)
	if (err == nil) != arrives {
		t.Fatalf("receiving a packet through a gateway: %v, want success: %t", err, arrives)
	}
	if !arrives {
		return
	}
	if _, err := process.WriteTo(buffer[:size], path); err != nil {
		t.Fatal(err)
	}
	if number, answered := next(t, from, patience); !answered || number != 7 {
		t.Errorf("the answer is %d, %t", number, answered)
	}
}
