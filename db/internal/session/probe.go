package session

import (
	"context"
	"errors"
	"time"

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

// probeClient watches the client until the returned function is called.
func (s *Session) probeClient() (stop func()) {
	stream, isRemote := s.stream.(*transport.Conn) // the relaying node watches the client of a relayed session
	if !isRemote {
		return func() {}
	}
	if _, _, known := stream.Unconfirmed(); !known {
		return func() {}
	}
	ctx, cancel := context.WithCancel(stream.Context())
	s.server.life.Go(func() {
		if s.awaitSilence(ctx, stream) {
			s.server.log.Info("a client that holds the write lock does not answer", "node", s.server.self.Node, "session", shownID(s.id), "client", s.describeClient())
			s.stop(errClientSilent)
			s.stream.Cancel(silentCode)
		}
	})
	return cancel
}

// awaitSilence returns true when the client does not answer, and false when ctx has ended.
func (s *Session) awaitSilence(ctx context.Context, stream *transport.Conn) bool {
	ticker := time.NewTicker(clientProbe)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return false
		}
		late, idle, _ := stream.Unconfirmed()
		if late > clientSilence {
			return true
		}
		if idle {
			s.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: &sqlpb.Pong{}}})
		}
	}
}
