package session

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The kernel of a client that was killed closes its connection. But a machine that is switched off or disconnected closes
// nothing. If a transaction of its client holds the write lock, all writers would wait for the idle limit. The node
// therefore sends the client a frame periodically while the lock is held, and ends the session if the client's kernel
// does not confirm it. A member that relays a transaction can fail in the same way, so the leader tests it likewise.

const (
	// clientProbe is the time between two frames to a client that holds the write lock.
	clientProbe = 100 * time.Millisecond
	// clientSilence is the time without a confirmation after which the session ends. It is longer for distant clients.
	clientSilence = time.Second
)

// errClientSilent ends a session whose client does not confirm frames.
var errClientSilent = errors.New("its client does not answer")

// probe watches the client of a session, or the member that relays it. Its timer is never stopped, like that of
// frameLoop.
type probe struct {
	session *Session
	timer   *time.Timer // nil before the first transaction
	wanted  atomic.Bool
}

// set sets whether the client is watched.
func (p *probe) set(wanted bool) {
	_, isRemote := p.session.stream.(*transport.Conn)
	if p.wanted.Store(wanted); !wanted || !isRemote && !p.session.Relayed {
		return
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(math.MaxInt64, p.check)
	}
	p.timer.Reset(clientProbe)
}

// check ends the session if its client does not answer, and otherwise plans the next probe.
func (p *probe) check() {
	s := p.session
	if !p.wanted.Load() {
		return
	}
	switch isLost, known := p.test(); {
	case isLost:
		s.server.log.Info("a client that holds the write lock does not answer", watch.Hidden,
			"node", s.server.self.Node, "session", shownID(s.id), "client", s.describeClient())
		s.stop(errClientSilent)
		s.stream.Cancel(silentCode)
	case known:
		p.timer.Reset(clientProbe)
	}
}

// test sends a probe, and reports whether the earlier ones have been unanswered for too long. A client's kernel answers
// even while its process is paused, but a member's does not. So a member gets more time if no writer waits.
func (p *probe) test() (isLost, known bool) {
	s := p.session
	stream, isDirect := s.stream.(*transport.Conn)
	if !isDirect {
		late, _ := s.server.cluster.MeasureSilence(s.Peer)
		return late >= clientSilence && s.blocksOthers(), true
	}
	late, idle, known := stream.Unconfirmed()
	if idle {
		s.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{}}})
	}
	return late > clientSilence, known
}

// blocksOthers reports whether a request of another session waits for the transaction of this one.
func (s *Session) blocksOthers() bool {
	return slices.ContainsFunc(s.server.open.all(), func(other *Session) bool {
		_, _, wait := other.activity()
		return wait != nil && wait.Blocker != nil && wait.Blocker() == s.ShownID()
	})
}
