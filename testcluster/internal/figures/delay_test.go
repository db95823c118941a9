//go:build figures

package figures

import (
	"bytes"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// delayProxy makes the clients of a node distant: all that they send arrives a round trip later.
type delayProxy struct {
	address string
	// delayed counts the packets of clients.
	delayed atomic.Int64
}

// startDelay starts a proxy for a TCP address. Its clients must end before the test does.
func startDelay(t *testing.T, target string, roundTrip time.Duration) *delayProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	p := &delayProxy{address: listener.Addr().String()}
	var group sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		group.Wait()
	})
	group.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return // the test has ended
			}
			node, err := net.Dial("tcp", target)
			if err != nil {
				t.Error(err)
				client.Close()
				continue
			}
			queue := make(chan packet, 1024)
			group.Go(func() { p.receive(client, queue, roundTrip) })
			group.Go(func() { deliver(queue, node) })
			group.Go(func() {
				_, _ = io.Copy(client, node) // it ends with the connection
				client.Close()
			})
		}
	})
	return p
}

// packet is what one read has returned.
type packet struct {
	due  time.Time
	data []byte
}

// receive queues the packets of a client until its connection ends.
func (p *delayProxy) receive(client net.Conn, queue chan<- packet, delay time.Duration) {
	defer close(queue)
	buffer := make([]byte, 64<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		p.delayed.Add(1)
		queue <- packet{time.Now().Add(delay), bytes.Clone(buffer[:n])}
	}
}

// deliver sends each packet when it is due.
func deliver(queue <-chan packet, node net.Conn) {
	defer node.Close()
	for p := range queue {
		time.Sleep(time.Until(p.due))
		_, _ = node.Write(p.data) // after an error, the other direction closes the client's connection
	}
}
