package sqlconn

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/rsqld/rsqld/transport/wire"
)

// gatheredBytes is the maximum size of the TLS records that share a system call.
const gatheredBytes = 128 << 10

// Gatherer is a socket below TLS that writes the records of a large answer together. TLS itself makes a system call for
// each 16 KiB, which also wakes the client.
type Gatherer struct {
	net.Conn

	mu sync.Mutex // guards records, because TLS also writes while it reads
	// records is nil except during gather.
	records []byte
}

// gathering is a Gatherer, or a socket that embeds one.
type gathering interface {
	gather(secured *tls.Conn, p []byte) error
}

// Write implements [net.Conn].
func (g *Gatherer) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.records == nil {
		return g.Conn.Write(p)
	}
	if len(g.records)+len(p) > gatheredBytes {
		if _, err := g.Conn.Write(g.records); err != nil {
			return 0, err
		}
		g.records = g.records[:0]
	}
	g.records = append(g.records, p...)
	return len(p), nil
}

// gather writes p to the TLS connection above g. After an error the connection is unusable.
func (g *Gatherer) gather(secured *tls.Conn, p []byte) error {
	g.mu.Lock()
	g.records = wire.GrowBuffer(nil, min(len(p)+fullRecord, gatheredBytes))
	g.mu.Unlock()
	_, err := secured.Write(p)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		_, err = g.Conn.Write(g.records)
	}
	wire.ReleaseBuffer(g.records)
	g.records = nil
	return err
}
