package oracle

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

// relay forwards connections to a server, and loses one answer.
type relay struct {
	listener net.Listener
	// loses is asked before the relay forwards bytes of the server, until it has returned true. The relay then cuts the connection.
	loses func() bool

	mu  sync.Mutex
	cut bool
}

// startRelay starts a relay that ends with the test.
func startRelay(t *testing.T, server string, loses func() bool) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{listener: listener, loses: loses}
	var group sync.WaitGroup
	group.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return // the test has ended
			}
			group.Go(func() {
				if err := r.forward(client, server); err != nil {
					t.Error(err)
				}
			})
		}
	})
	t.Cleanup(func() {
		listener.Close()
		group.Wait()
	})
	return r
}

func (r *relay) address() string { return r.listener.Addr().String() }

// forward copies in both directions until one of them ends, for whatever reason. The client reports what that means for it.
func (r *relay) forward(client net.Conn, address string) error {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return errors.Join(err, client.Close())
	}
	ended := make(chan struct{}, 2)
	pipe := func(to io.Writer, from io.Reader) {
		io.Copy(to, from)
		ended <- struct{}{}
	}
	go pipe(server, client)
	go pipe(lossyWriter{client, r}, server)
	<-ended
	err = errors.Join(client.Close(), server.Close())
	<-ended
	return err
}

func (r *relay) hasCut() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cut
}

// lossyWriter fails if its relay loses the answer.
type lossyWriter struct {
	to io.Writer
	*relay
}

func (w lossyWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	lose := !w.cut && w.loses()
	w.cut = w.cut || lose
	w.mu.Unlock()
	if lose {
		return 0, net.ErrClosed
	}
	return w.to.Write(p)
}
