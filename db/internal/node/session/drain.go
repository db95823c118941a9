package session

import "context"

// Drain refuses new sessions and requests, which clients then send to other nodes, and waits for the end of running requests
// and open transactions, or of ctx. An answer that is cut off instead would be an unknown outcome for a request that must not be
// repeated.
func (sv *Server) Drain(ctx context.Context) {
	sv.life.Drain()
	var idle []<-chan struct{}
	for _, s := range sv.open.all() {
		idle = append(idle, s.leave(ctx))
	}
	for _, c := range idle {
		<-c
	}
}

// leave makes the session refuse further requests, except those of its open transaction. The channel is closed when no
// request is running and no transaction is open, or when ctx ends.
func (s *Session) leave(ctx context.Context) (idle <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, s.left = context.WithCancel(ctx)
	s.checkLeft()
	return ctx.Done()
}

// checkLeft closes the channel of leave if the session is idle. The caller holds s.mu.
func (s *Session) checkLeft() {
	if s.left != nil && !s.running() && !s.transacting {
		s.left()
	}
}

// isClosing reports whether the node ends all requests. The cause of a request's context does not tell this, because its stream
// may end first.
func (sv *Server) isClosing() bool { return sv.life.Context().Err() != nil }
