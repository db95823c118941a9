package transport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// Relay opens a session at a peer. OnSession of the peer serves it with this node as the Principal. Nothing is sent
// before the first Flush. It fails if there is no connection.
func (e *Endpoint) Relay(ctx context.Context, to raft.ID) (*Stream, error) {
	s, err := e.openStream(ctx, to, peerpb.StreamHeader_KIND_RELAY)
	if err != nil {
		return nil, fmt.Errorf("opening a relay to node %d: %w", to, err)
	}
	return s, nil
}

// openStream opens a stream to a peer. Its header is sent with the first frame.
func (e *Endpoint) openStream(ctx context.Context, to raft.ID, kind peerpb.StreamHeader_Kind) (*Stream, error) {
	l := e.linkTo(to)
	if l == nil {
		return nil, errNotConnected
	}
	return l.openStream(ctx, kind)
}

func (l *link) openStream(ctx context.Context, kind peerpb.StreamHeader_Kind) (*Stream, error) {
	e := l.endpoint
	if !l.authentic() {
		return nil, errNotConnected
	}
	str, err := l.conn.OpenStreamSync(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil, fmt.Errorf("waiting for a free stream: %w", context.Cause(ctx))
		}
		return nil, fmt.Errorf("%w: %w", errNotConnected, explain(err))
	}
	s := newStream(e.ctx, l.conn, str)
	if err := s.Send(e.header(l.peer, kind)); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// OfferKey sends an authority's private key (PKCS #8, DER) to a peer and returns when the peer has stored it durably.
// The error wraps ErrKeyRefused if the peer could not store it.
func (e *Endpoint) OfferKey(ctx context.Context, to raft.ID, keyDER []byte) error {
	if err := e.offerKey(ctx, to, keyDER); err != nil {
		return fmt.Errorf("offering the authority's key to node %d: %w", to, err)
	}
	return nil
}

func (e *Endpoint) offerKey(ctx context.Context, to raft.ID, keyDER []byte) error {
	s, err := e.openStream(ctx, to, peerpb.StreamHeader_KIND_KEY)
	if err != nil {
		return err
	}
	defer s.Close()
	unhook := context.AfterFunc(ctx, func() { s.Close() })
	defer unhook()
	receipt := new(peerpb.KeyReceipt)
	err = s.ask(&peerpb.KeyOffer{Key: keyDER}, receipt, maxKey)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return err
	case !receipt.Stored:
		return fmt.Errorf("%w: %s", ErrKeyRefused, receipt.Error)
	}
	return nil
}

// acceptStreams serves the bidirectional streams of the peer until the connection ends.
func (l *link) acceptStreams(ctx context.Context) {
	e := l.endpoint
	for {
		str, err := l.conn.AcceptStream(ctx)
		if err != nil {
			return // the connection has ended
		}
		s := newStream(e.ctx, l.conn, str)
		e.group.Go(func() { l.serveStream(s) })
	}
}

// serveStream reads the header of a stream and serves it.
func (l *link) serveStream(s *Stream) {
	defer l.endpoint.protect(l.conn)
	e := l.endpoint
	header, err := l.readHeader(s.receiver.In, s.quic, peerpb.StreamHeader_KIND_RELAY, peerpb.StreamHeader_KIND_KEY,
		peerpb.StreamHeader_KIND_SNAPSHOT, peerpb.StreamHeader_KIND_INQUIRY)
	switch {
	case err != nil:
		l.closeIfMalformed(err)
		s.Close()
	case !l.authentic():
		s.Close()
	case header.Kind == peerpb.StreamHeader_KIND_KEY:
		l.serveKey(s)
	case header.Kind == peerpb.StreamHeader_KIND_SNAPSHOT:
		l.serveSnapshot(s)
	case header.Kind == peerpb.StreamHeader_KIND_INQUIRY:
		l.serveInquiry(s)
	default:
		principal, err := identity.PrincipalOf(l.conn.ConnectionState().TLS)
		if err != nil {
			s.Close()
			return
		}
		session := &Session{Frames: s, Guest: e.Guest(nil), Principal: principal, Peer: l.peer, Remote: l.conn.RemoteAddr()}
		if !e.counters.relays.tryAcquire(e.config.Limits.Relays) {
			e.serveSession(session, relayEnd{s}, fmt.Errorf("this node serves %d sessions of other nodes, the most that it takes (limit relays): close some, or use another node",
				e.config.Limits.Relays))
			return
		}
		defer e.counters.relays.release()
		e.serveSession(session, relayEnd{s}, nil)
	}
}

// serveKey passes the authority's key to OnKey and sends the receipt.
func (l *link) serveKey(s *Stream) {
	defer s.finish(sqlconn.FinishTimeout)
	offer := new(peerpb.KeyOffer)
	if err := s.recvWithin(l.endpoint.config.Limits.FirstFrame, offer, maxKey); err != nil {
		l.closeIfMalformed(err)
		return
	}
	err := errors.New("it accepts no keys")
	if take := l.endpoint.config.OnKey; take != nil {
		err = take(l.peer, offer.Key)
	}
	receipt := &peerpb.KeyReceipt{Stored: err == nil}
	if err != nil {
		receipt.Error = err.Error()
		l.endpoint.log.Error("the authority's key was not stored", "node", l.endpoint.self, "peer", l.peer, "err", err)
	}
	_ = s.Send(receipt) // without the receipt the peer repeats the offer
}

// relayEnd is the sessionEnd of a session that a peer relays.
type relayEnd struct{ stream *Stream }

func (r relayEnd) Expect(within time.Duration, limit int, large func(int) error) error {
	return r.stream.receiver.Expect(within, limit, large)
}

func (r relayEnd) StopReceiving() { r.stream.quic.CancelRead(streamClosing) }

func (r relayEnd) Finish(within time.Duration) error { return r.stream.finish(within) }
