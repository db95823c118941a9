package session

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The kernel of a client that was killed closes its connection. But a machine that is switched off or disconnected closes
// nothing. If a transaction of its client holds the write lock, all writers would wait for the idle limit. The node
// therefore sends the client a frame periodically while the lock is held, and ends the session if the client's kernel
// does not confirm it.

const (
	// clientProbe is the time between two frames to a client that holds the write lock.
	clientProbe = 100 * time.Millisecond
	// clientSilence is the time without a confirmation after which the session ends. It is longer for distant clients.
	clientSilence = time.Second
)

// errClientSilent ends a session whose client does not confirm frames.
var errClientSilent = errors.New("its client does not answer")

// probe watches the client of a session. Its timer is never stopped, like that of frameLoop.
type probe struct {
	session *Session
	timer   *time.Timer // nil before the first transaction
	wanted  atomic.Bool
}

// set sets whether the client is watched.
func (p *probe) set(wanted bool) {
	stream, isRemote := p.session.stream.(*transport.Conn) // the relaying node watches the client of a relayed session
	if p.wanted.Store(wanted); !wanted || !isRemote {
		return
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(math.MaxInt64, func() { p.check(stream) })
	}
	p.timer.Reset(clientProbe)
}

// check ends the session if its client does not answer, and otherwise plans the next probe.
func (p *probe) check(stream *transport.Conn) {
	s := p.session
	if !p.wanted.Load() {
		return
	}
	switch late, idle, known := stream.Unconfirmed(); {
	case !known:
		return
	case late > clientSilence:
		s.server.log.Info("a client that holds the write lock does not answer", watch.Hidden,
			"node", s.server.self.Node, "session", shownID(s.id), "client", s.describeClient())
		s.stop(errClientSilent)
		s.stream.Cancel(silentCode)
		return
	case idle:
		s.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{}}})
	}
	p.timer.Reset(clientProbe)
}
