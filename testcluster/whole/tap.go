package whole

import (
	"errors"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Direction is the direction of a frame.
type Direction int

// The directions of frames.
const (
	ToNode Direction = iota
	ToClient
)

func (d Direction) String() string { return [...]string{"to the node", "to the client"}[d] }

// Tap is between a client's driver and its streams. It counts frames and can interrupt the stream at any of them.
type Tap struct {
	mu sync.Mutex // guards the fields below
	// cut is the pending cut, or nil.
	cut *frameCut
	// then is called before the driver opens another stream. It may be nil.
	then func()
	// sent contains the number of the last write of each session, to detect repeated writes.
	sent  map[string]uint64
	tally *Tally
	// newest is the stream that the driver opened last.
	newest *transport.Conn
	// old makes the driver look like one that does not accept provisional results.
	old bool
}

// attach returns a stream that passes through the Tap.
func (t *Tap) attach(conn *transport.Conn) *tappedStream {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.newest = conn
	return &tappedStream{Conn: conn, tap: t}
}

// Break interrupts the client's newest stream now.
func (t *Tap) Break() {
	t.mu.Lock()
	conn := t.newest
	t.mu.Unlock()
	conn.Close()
}

// Age makes the client's driver refuse provisional results and always-concurrent, like those of earlier releases.
func (t *Tap) Age() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.old = true
}

// rewrite removes the fields of a frame that an old driver does not know.
func (t *Tap) rewrite(frame *sqlpb.ClientFrame) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if begin := frame.GetBegin(); t.old && begin != nil {
		begin.Provisional, begin.Adaptable = false, false
	}
}

// frameCut interrupts the stream after spared frames of a direction.
type frameCut struct {
	direction Direction
	spared    int
	then      func()
}

// errCut is the error of an interrupted stream.
var errCut = errors.New("the simulator has interrupted the stream")

// Cut interrupts the client's stream after the next spared frames of a direction. The following frame does not arrive.
// If then is not nil, it is called before the driver opens another stream.
func (t *Tap) Cut(direction Direction, spared int, then func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cut = &frameCut{direction, spared, then}
}

// Leave cancels a pending Cut. It reports whether the stream was interrupted before.
func (t *Tap) Leave() (happened bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	happened = t.cut == nil
	t.cut = nil
	return happened
}

// passes reports whether a frame may pass.
func (t *Tap) passes(direction Direction) bool {
	t.mu.Lock()
	cut := t.cut
	if cut == nil || cut.direction != direction {
		t.mu.Unlock()
		return true
	}
	if cut.spared > 0 {
		cut.spared--
		t.mu.Unlock()
		return true
	}
	// The driver holds a mutex while it sends, so then, which takes virtual time, is called later.
	t.cut, t.then = nil, cut.then
	t.mu.Unlock()
	t.tally.add(func(c *Counts) { c.Cuts++ })
	return false
}

// note counts repeated writes and writes that the node must relay.
func (t *Tap) note(session string, relayed bool, frame *sqlpb.ClientFrame) {
	seq := max(frame.GetExecute().GetSeq(), frame.GetCommit().GetSeq())
	if seq == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	again := t.sent[session] == seq
	t.sent[session] = seq
	t.tally.add(func(c *Counts) {
		if again {
			c.Retries++
		}
		if relayed {
			c.Relays++
		}
	})
}

// tappedStream is a stream that passes through a Tap.
type tappedStream struct {
	*transport.Conn
	tap *Tap

	mu sync.Mutex // guards the fields below, which the node has sent
	// session is the ID of the session.
	session      string
	node, leader uint64
}

// Send implements [driver.Stream].
func (s *tappedStream) Send(m proto.Message) error {
	s.mu.Lock()
	session, relayed := s.session, s.leader != s.node
	s.mu.Unlock()
	s.tap.note(session, relayed, m.(*sqlpb.ClientFrame))
	s.tap.rewrite(m.(*sqlpb.ClientFrame))
	if !s.tap.passes(ToNode) {
		s.Close()
		return errCut
	}
	return s.Conn.Send(m)
}

// Recv implements [driver.Stream].
func (s *tappedStream) Recv(m proto.Message) error {
	if err := s.Conn.Recv(m); err != nil {
		return err
	}
	s.learn(m.(*sqlpb.ServerFrame))
	if !s.tap.passes(ToClient) {
		proto.Reset(m)
		s.Close()
		return errCut
	}
	return nil
}

// learn stores the session and the leader in a frame of the node.
func (s *tappedStream) learn(frame *sqlpb.ServerFrame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch f := frame.Frame.(type) {
	case *sqlpb.ServerFrame_Welcome:
		s.session, s.node, s.leader = string(f.Welcome.Session), f.Welcome.Node, f.Welcome.Leader
	case *sqlpb.ServerFrame_Moved:
		s.leader = f.Moved.Leader
	}
}
