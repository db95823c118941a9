package transport

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// A path may deliver small packets and lose full ones. Heartbeats and acknowledgements then keep a connection alive
// although its streams are stuck, and QUIC neither ends it nor reports which data are unacknowledged. Therefore a node
// that has sent data also sends a probe, which fills a packet, and closes the connection if the peer does not answer.
// A probe is an inquiry for other processes of the peer itself, which every version answers immediately.

// Urgencies of streams (RFC 9218 §4.1). A lower number has priority, and the default of QUIC is 3.
const (
	// probeUrgency prevents that a probe waits behind a long entry.
	probeUrgency = 0
	// appendUrgency gives appends and their acknowledgements priority over sessions and snapshots.
	appendUrgency = 1
)

// probePadding makes a probe longer than a packet.
var probePadding = strings.Repeat(" ", largestPacket)

// prober is the state of the probes of a link.
type prober struct {
	// running reports that a probe is in progress. unanswered reports that it has a stream and no answer yet.
	running, unanswered atomic.Bool
	// answers counts the answered probes.
	answers atomic.Uint64
	// datagramBytes is the size of all datagrams that the link has sent.
	datagramBytes atomic.Int64
	// confirmed is the lowest result of streamBytes since the last answer.
	confirmed atomic.Int64
	// waited is the time in nanoseconds for which the current probe has been without an answer.
	waited atomic.Int64
	// received is the value of appendMeter.bytes at the last check. It belongs to watchSilence.
	received uint64
}

// packetOverhead is slightly more than the bytes that QUIC adds to a small packet: header, acknowledgement and tag.
const packetOverhead = 40

// streamBytes estimates the bytes that the connection has sent on streams, repetitions included. QUIC does not report
// them. The estimate decreases slowly while the connection sends only datagrams and acknowledgements.
func (p *prober) streamBytes(stats quic.ConnectionStats) int64 {
	return int64(stats.BytesSent) - int64(stats.PacketsSent)*packetOverhead - p.datagramBytes.Load()
}

// due reports whether a probe is needed after a result of streamBytes. The first probe is always needed. The others
// begin at a quarter of a packet, because the estimate is too low.
func (p *prober) due(sent int64) bool {
	p.confirmed.Store(min(sent, p.confirmed.Load()))
	return p.answers.Load() == 0 || sent >= p.confirmed.Load()+largestPacket/4
}

// appendMeter observes the peer's stream for appends.
type appendMeter struct {
	stream io.Reader
	bytes  atomic.Uint64
	// inFrame reports that a frame has arrived in part.
	inFrame atomic.Bool
	// onPart is called when a further part of a frame has arrived.
	onPart func()
}

// Read implements [io.Reader].
func (m *appendMeter) Read(p []byte) (int, error) {
	n, err := m.stream.Read(p)
	m.bytes.Add(uint64(n))
	if n > 0 && m.inFrame.Load() {
		m.onPart()
	}
	return n, err
}

// checkDelivery sends a probe if the link has sent data since the last one, and closes the connection if a probe has
// had no answer for twice Limits.PeerSilence and some round trips. interval is the time between two calls.
func (l *link) checkDelivery(interval time.Duration) {
	p, stats := &l.prober, l.conn.ConnectionStats()
	received := l.meter.bytes.Load()
	behindEntry := received != p.received && l.meter.inFrame.Load()
	p.received = received
	switch {
	case !p.unanswered.Load():
		if !p.running.Load() && p.due(p.streamBytes(stats)) {
			p.running.Store(true)
			p.waited.Store(0)
			l.endpoint.group.Go(l.probe)
		}
	case behindEntry: // the peer sends its entries before the answer
	default:
		limit := 2*l.endpoint.config.Limits.PeerSilence + 4*stats.SmoothedRTT
		if waited := time.Duration(p.waited.Add(int64(interval))); waited >= limit.Round(interval) {
			why := fmt.Sprintf("data were not acknowledged for %v: check that the network passes UDP packets of %d bytes", waited, largestPacket)
			l.endpoint.log.Warn("replacing the connection with a peer", "node", l.endpoint.self, "peer", l.peer, "err", why)
			shut(l.conn, codeSilence, why)
		}
	}
}

// probe sends a probe and waits for its answer or the end of the connection.
func (l *link) probe() {
	defer l.endpoint.protect(l.conn)
	p := &l.prober
	s, err := l.openStream(l.conn.Context(), peerpb.StreamHeader_KIND_INQUIRY)
	if err != nil {
		return // the connection is ending
	}
	defer s.Close()
	s.quic.SetPriority(probeUrgency, false)
	p.unanswered.Store(true)
	inquiry := &peerpb.Inquiry{Node: uint64(l.peer), Incarnation: l.incarnation, Address: probePadding}
	if s.ask(inquiry, new(peerpb.Presence), maxInquiry) != nil {
		return // the probe remains unanswered
	}
	p.confirmed.Store(p.streamBytes(l.conn.ConnectionStats()))
	p.answers.Add(1)
	p.unanswered.Store(false)
	p.running.Store(false)
}

// Sending reports whether messages to a peer wait for a connection that delivers data. That is the case while a long
// entry crosses a slow network.
func (e *Endpoint) Sending(peer raft.ID) bool {
	l := e.linkTo(peer)
	if l == nil || !l.outbox.writing() {
		return false
	}
	return l.prober.answers.Load() > 0 && time.Duration(l.prober.waited.Load()) < e.config.Limits.PeerSilence
}
