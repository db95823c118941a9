package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A relay is a session at the peer with the client's principal. Frames pass in both directions, and both ends detect
// its end.
func TestRelay(t *testing.T) {
	r := newRealm(t)
	served := make(chan *Session, 1)
	a, b := r.start(1), r.start(2, serving(func(ctx context.Context, s *Session) { served <- s; echo(ctx, s) }))
	meet(t, a, b)
	s, err := a.Relay(timeout(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint64(3) {
		echoes(t, s, id)
	}
	session := <-served
	if want := (identity.Principal{Name: "node 1", Role: identity.RoleAdmin, Node: 1}); session.Peer != 1 || session.Principal != want {
		t.Errorf("the session is of %+v, relayed by %d", session.Principal, session.Peer)
	}
	if counted := b.Counters(); counted.Relays != 1 || counted.Sessions != 0 {
		t.Errorf("counted %+v", counted)
	}
	if err := s.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if err := s.Recv(new(sqlpb.ServerFrame)); err != io.EOF {
		t.Errorf("after the end: %v, want EOF", err)
	}
}

// A relay ends with its connection. Without a connection to the node, opening one fails before anything is sent.
func TestRelayLosesConnection(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2, serving(echo))
	meet(t, a, b)
	s, err := a.Relay(timeout(t), 2)
	if err != nil {
		t.Fatal(err)
	}
	say(t, s, ping(1))
	hear(t, s)
	b.close()
	if cause := awaitEnd(t, s.Context()); !errors.Is(cause, ErrLost) && !errors.Is(cause, errCancelled) {
		t.Errorf("the cause is %v", cause)
	}
	await(t, "the connection to end", func() bool { return !a.Connected(2) })
	_, err = a.Relay(timeout(t), 2)
	if want := "opening a relay to node 2: not connected"; !errors.Is(err, errNotConnected) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// Relays have a separate limit.
func TestRelayLimit(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2, serving(echo), func(c *Config) { c.Limits.Relays = 1 })
	meet(t, a, b)
	for i, want := range []string{"", "database is locked: this node serves 1 sessions of other nodes, the most that it takes (limit relays): close some, or use another node"} {
		s, err := a.Relay(timeout(t), 2)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		say(t, s, ping(1))
		if got := hear(t, s).GetError().GetMessage(); got != want {
			t.Errorf("relay %d: got %q, want %q", i, got, want)
		}
	}
}

// OfferKey returns nil when the peer has stored the key, and otherwise the peer's error. It ends with its context.
func TestOfferKey(t *testing.T) {
	r := newRealm(t)
	taken := make(chan []byte, 1)
	answers := make(chan error, 1)
	a := r.start(1)
	b := r.start(2, func(c *Config) {
		c.OnKey = func(_ raft.ID, key []byte) error {
			taken <- key
			return <-answers
		}
	})
	c := r.start(3)
	meet(t, a, b, c)
	key := r.authority.KeyDER()
	answers <- nil
	if err := a.OfferKey(timeout(t), 2, key); err != nil {
		t.Fatal(err)
	}
	if got := <-taken; !bytes.Equal(got, key) {
		t.Errorf("got key %x", got)
	}
	answers <- errors.New("the disk is full")
	err := a.OfferKey(timeout(t), 2, key)
	if want := "offering the authority's key to node 2: the peer did not store the authority's key: the disk is full"; !errors.Is(err, ErrKeyRefused) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	<-taken
	if err := a.OfferKey(timeout(t), 3, key); !errors.Is(err, ErrKeyRefused) {
		t.Errorf("offering to a node that takes none: %v", err)
	}
	if err := a.OfferKey(timeout(t), 4, key); !errors.Is(err, errNotConnected) {
		t.Errorf("offering to a node that is not there: %v", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	gone := errors.New("no more patience")
	ended := make(chan error, 1)
	go func() { ended <- a.OfferKey(ctx, 2, key) }()
	<-taken
	cancel(gone)
	if err := <-ended; !errors.Is(err, gone) {
		t.Errorf("the context ended while the peer was writing: %v", err)
	}
	answers <- nil
}

// A header that does not match its connection is refused with an error that describes the difference.
func TestHeaderChecks(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	fits := b.header(1, 0)
	if err := a.checkHeader(fits, 2, b.config.Incarnation); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(){
		"node 2 speaks version 2 of the peer protocol and node 1 version 1: upgrade node 1": func() { fits.Version = 2 },
		"node 2 names no version of the peer protocol":                                      func() { fits.Version = 0 },
		fmt.Sprintf("node 2 belongs to cluster 00ff, but this is cluster %x", a.cluster):    func() { fits.Cluster = []byte{0, 255} },
		"node 2 calls itself node 3":                                                        func() { fits.From = 3 },
		"node 2 wants node 3 and reached node 1: its address is wrong":                      func() { fits.To = 3 },
		"node 2 changed its incarnation on one connection":                                  func() { fits.Incarnation ^= 2 },
	} {
		fits = b.header(1, 0)
		change()
		if err := a.checkHeader(fits, 2, b.config.Incarnation); fmt.Sprint(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// If a peer opens a stream of an unknown kind, the connection is closed, and both logs contain the reason.
func TestStreamOfUnknownKind(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	meet(t, a, b)
	s, err := a.openStream(timeout(t), 2, 99)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	r.logs.await(t, "a peer violated the protocol", "node=2 peer=1", "node 1 opened a stream of kind 99")
	r.logs.await(t, "lost the connection with a peer", "node=1 peer=2", "node 1 opened a stream of kind 99")
	if got := b.Counters().Disconnected; got != 1 {
		t.Errorf("counted %d, want 1", got)
	}
}

// A stream that is cancelled before its header or its first frame leaves the connection open.
func TestCancelledStream(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1), r.start(2)
	meet(t, a, b)
	for _, kind := range []peerpb.StreamHeader_Kind{0, peerpb.StreamHeader_KIND_KEY, peerpb.StreamHeader_KIND_INQUIRY} {
		str, err := a.linkTo(2).conn.OpenStreamSync(timeout(t))
		if err != nil {
			t.Fatal(err)
		}
		if kind != 0 {
			header, err := wire.AppendFrame(nil, a.header(2, kind))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := str.Write(header); err != nil {
				t.Fatal(err)
			}
		}
		str.CancelWrite(streamClosed)
		if _, err := io.ReadAll(str); err != nil || b.Counters().Disconnected != 0 {
			t.Fatalf("kind %v: the peer has closed %d connections: %v", kind, b.Counters().Disconnected, err)
		}
	}
}

// Flushed frames arrive even if the stream is closed immediately.
func TestCloseWritesWhatWasFlushed(t *testing.T) {
	heard := make(chan uint64, 1)
	r := newRealm(t)
	s := r.relayed(r.start(1, serving(func(_ context.Context, s *Session) {
		var frame sqlpb.ClientFrame
		if s.Recv(&frame) == nil {
			heard <- frame.GetPing().GetId()
		}
	})))
	say(t, s, ping(7))
	s.Close()
	if got := awaitValue(t, "the flushed frame", heard); got != 7 {
		t.Errorf("got ping %d, want 7", got)
	}
}
