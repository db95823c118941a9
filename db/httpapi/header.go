package httpapi

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxQueryBytes is the maximum size of the header of /db/query, whose URL contains SQL. It is that of rqlite.
	maxQueryBytes = 1 << 20
	// maxLongHeaders is the number of headers above longHeader that are received at the same time. It limits the
	// memory for clients that have not authenticated.
	maxLongHeaders = 16
	// maxRemoteLongHeaders is the share of one address. The user is not known before the header ends.
	maxRemoteLongHeaders = 4
	// longHeader leaves room for what TLS reads in advance.
	longHeader = 4 * MaxHeaderBytes
)

// limitHeader applies MaxHeaderBytes to all of a header but the URL of a query.
func limitHeader(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := len(r.Host)
		if strings.TrimSuffix(r.URL.Path, "/") != "/db/query" {
			size += len(r.RequestURI)
		}
		for name, values := range r.Header {
			for _, value := range values {
				size += len(name) + len(value) + len(": \r\n")
			}
		}
		if size > MaxHeaderBytes {
			w.Header().Set("Connection", "close")
			writeError(w, refuse(http.StatusRequestHeaderFieldsTooLarge, "REQUEST_TOO_LARGE",
				"431 Request Header Fields Too Large: the header has %d bytes and may have %d", size, MaxHeaderBytes))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// headerMeter makes a connection of HTTP/1 hold a place while it receives a long header.
type headerMeter struct {
	places *headerPlaces
	from   netip.Addr

	mu       sync.Mutex // guards the fields below
	inHeader bool
	size     int
	holds    bool
}

// meterHeaders is ConnState of [http.Server]. A connection becomes active when its header has been read.
func meterHeaders(conn net.Conn, state http.ConnState) {
	if secured, is := conn.(*tls.Conn); is {
		conn = secured.NetConn()
	}
	conn.(*connection).header.reset(state == http.StateNew || state == http.StateIdle)
}

func (m *headerMeter) reset(inHeader bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.holds {
		m.places.free(m.from)
	}
	m.inHeader, m.size, m.holds = inHeader, 0, false
}

// count counts received bytes, and waits for a place if they make the header long.
func (m *headerMeter) count(bytes int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.inHeader || m.holds {
		return nil
	}
	m.size += bytes
	if m.size <= longHeader {
		return nil
	}
	err := m.places.wait(m.from)
	m.holds = err == nil
	return err
}

// headerPlaces admits the long headers of a listener. The zero value is ready to use.
type headerPlaces struct {
	mu      sync.Mutex // guards the fields below
	holders []netip.Addr
	freed   chan struct{} // closed by the next free; nil if nobody waits
}

func (p *headerPlaces) wait(from netip.Addr) error {
	timeout := time.After(headerTime)
	for freed := p.take(from); freed != nil; freed = p.take(from) {
		select {
		case <-freed:
		case <-timeout:
			return errors.New("too many long headers are being received")
		}
	}
	return nil
}

// take returns nil if it has taken a place, and otherwise a channel that tells when to try again.
func (p *headerPlaces) take(from netip.Addr) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := 0
	for _, holder := range p.holders {
		if holder == from {
			own++
		}
	}
	if len(p.holders) < maxLongHeaders && own < maxRemoteLongHeaders {
		p.holders = append(p.holders, from)
		return nil
	}
	if p.freed == nil {
		p.freed = make(chan struct{})
	}
	return p.freed
}

func (p *headerPlaces) free(from netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.holders, from)
	p.holders = slices.Delete(p.holders, i, i+1)
	if p.freed != nil {
		close(p.freed)
		p.freed = nil
	}
}
