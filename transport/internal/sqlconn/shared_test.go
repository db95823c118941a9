package sqlconn

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/nettest"

	"github.com/rsqld/rsqld/transport/wire"
)

// plainConn returns a Conn without TLS.
func plainConn(socket net.Conn) *Conn {
	c := &Conn{socket: socket, line: socket, writer: socket}
	c.receiver = NewReceiver(socket, c)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

// sharedPipe is a shared connection in memory.
type sharedPipe struct {
	client, node *shared
	accepted     chan *channel
	running      sync.WaitGroup
}

func newSharedPipe(t *testing.T) *sharedPipe {
	a, b := net.Pipe()
	p := &sharedPipe{accepted: make(chan *channel, 1)}
	p.client = newShared(plainConn(a), clientWindow, nil)
	p.node = newShared(plainConn(b), nodeWindow, func(c *channel) { c.accept(); p.accepted <- c })
	for _, s := range []*shared{p.client, p.node} {
		p.running.Go(func() {
			if violation := s.run(); violation != nil {
				t.Error(violation)
			}
		})
	}
	return p
}

// open returns both ends of a new channel, or nil if all are in use.
func (p *sharedPipe) open() (client, node *channel) {
	if client = p.client.open(); client == nil {
		return nil, nil
	}
	return client, <-p.accepted
}

func (p *sharedPipe) close() {
	p.client.conn.Close()
	p.running.Wait()
}

func TestChannelIsConn(t *testing.T) {
	nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
		p := newSharedPipe(t)
		client, node := p.open()
		return client, node, p.close, nil
	})
}

// Channels deliver their own bytes in order, whatever the sizes of reads and writes. Their numbers are used again.
func TestChannelsTransfer(t *testing.T) {
	p := newSharedPipe(t)
	defer p.close()
	p.open() // it keeps the connection open
	var opening sync.Mutex
	var group sync.WaitGroup
	for seed := range uint64(16) {
		group.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 40 {
				opening.Lock()
				from, to := p.open()
				opening.Unlock()
				if random.IntN(2) == 0 {
					from, to = to, from
				}
				sent := make([]byte, random.IntN(1<<random.IntN(22)))
				rand.NewChaCha8([32]byte{byte(seed), byte(len(sent))}).Read(sent)
				writes, reads := make([]byte, 1<<(8+random.IntN(12))), make([]byte, 1<<(8+random.IntN(12)))
				go func() {
					defer from.Close()
					io.CopyBuffer(from, io.LimitReader(bytes.NewReader(sent), 1<<30), writes)
				}()
				var received bytes.Buffer
				if _, err := io.CopyBuffer(io.MultiWriter(&received), to, reads); err != nil || !bytes.Equal(received.Bytes(), sent) {
					t.Errorf("seed %d: %d bytes were sent, and %d equal or other ones arrived: %v", seed, len(sent), received.Len(), err)
				}
				to.Close()
			}
		})
	}
	group.Wait()
}

// A node buffers only its window for a session that does not read, and the other sessions continue. A session that waits
// for more bytes permits all of them.
func TestChannelWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSharedPipe(t)
		defer p.close()
		client, node := p.open()
		const size = 10 * nodeWindow
		go client.Write(make([]byte, size))
		synctest.Wait()
		if node.in.Len() != nodeWindow {
			t.Errorf("the node has buffered %d bytes, want %d", node.in.Len(), nodeWindow)
		}
		other, reader := p.open()
		go io.ReadFull(reader, make([]byte, size))
		if synctest.Wait(); other.credit != size {
			t.Errorf("the client may send %d bytes, want %d", other.credit, size)
		}
		if _, err := other.Write(make([]byte, size)); err != nil {
			t.Error(err)
		}
	})
}

// A connection has 256 channels. It ends with the last one, also if the other end does not read.
func TestSharedEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		defer b.Close()
		s := newShared(plainConn(a), clientWindow, nil)
		go s.run()
		var all []*channel
		for c := s.open(); c != nil; c = s.open() {
			all = append(all, c)
		}
		for _, c := range all[1:] {
			c.Close()
		}
		if <-time.After(time.Hour); len(all) != 256 || s.conn.ctx.Err() != nil {
			t.Fatalf("with one of %d channels, the connection has the error %v", len(all), s.conn.ctx.Err())
		}
		closed := time.Now()
		all[0].Close()
		if <-s.conn.ctx.Done(); time.Since(closed) != FinishTimeout {
			t.Errorf("the connection ends %v after its last channel", time.Since(closed))
		}
	})
}

// serveChunks passes the bytes of a client to a node's end, which accepts the channels with even numbers and reads nothing.
func serveChunks(sent []byte) (channels []*channel, violation error) {
	a, b := net.Pipe()
	go io.Copy(io.Discard, a)
	go func() {
		defer a.Close()
		a.Write(sent)
	}()
	violation = newShared(plainConn(b), nodeWindow, func(c *channel) {
		if channels = append(channels, c); c.number%2 == 0 {
			c.accept()
		}
	}).run()
	return channels, violation
}

func encodeChunks(all ...wire.Chunk) (encoded []byte) {
	for _, c := range all {
		encoded = wire.AppendChunk(encoded, c)
	}
	return encoded
}

// violations contains the chunks of clients that violate the protocol, by the end of the error.
var violations = func() map[string][]byte {
	open, closing := wire.Chunk{Kind: wire.ChunkOpen}, wire.Chunk{Kind: wire.ChunkClose}
	full, credit := wire.Chunk{Kind: wire.ChunkData, Data: make([]byte, wire.MaxChunk)}, wire.Chunk{Kind: wire.ChunkCredit, Credit: 1 << 31}
	return map[string][]byte{
		"kind 2 for channel 0: the channel is not open": encodeChunks(full),
		"kind 4 for channel 0: the channel is not open": encodeChunks(open, closing, closing),
		"kind 1 for channel 0: the channel is not open": encodeChunks(open, closing, open), // the node has not closed it
		"kind 1 for channel 0: it is not expected":      encodeChunks(open, open),
		"kind 6 for channel 0: it is not expected":      encodeChunks(open, wire.Chunk{Kind: wire.ChunkPong}),
		"it has 16384 bytes, but the credit is 0":       encodeChunks(open, full, full, full, full, full),
		"it has 1 bytes, but the credit is 0": encodeChunks(wire.Chunk{Kind: wire.ChunkOpen, Channel: 1}, // it is not accepted
			wire.Chunk{Kind: wire.ChunkData, Channel: 1, Data: []byte("x")}),
		"the credit exceeds 4294967296 bytes": encodeChunks(open, credit, credit, credit),
	}
}()

func TestViolations(t *testing.T) {
	for want, sent := range violations {
		if _, err := serveChunks(sent); !errors.Is(err, wire.ErrFrame) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// Whatever a client sends, its channels end with the connection and hold at most their window.
func FuzzShared(f *testing.F) {
	for _, sent := range violations {
		f.Add(sent)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		channels, _ := serveChunks(sent)
		for _, c := range channels {
			if c.in.Len() > nodeWindow {
				t.Errorf("channel %d holds %d bytes", c.number, c.in.Len())
			}
			io.Copy(io.Discard, c)
		}
	})
}

// A channel that has ended its own direction refuses writes, and the other end reads to its end.
func TestChannelCloseWrite(t *testing.T) {
	p := newSharedPipe(t)
	defer p.close()
	client, node := p.open()
	if err := node.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if n, err := node.Write([]byte("late")); n != 0 || !errors.Is(err, net.ErrClosed) {
		t.Errorf("a later write returns %d, %v", n, err)
	}
	if got, err := io.ReadAll(client); len(got) > 0 || err != nil {
		t.Errorf("the other end receives %q, %v", got, err)
	}
}
