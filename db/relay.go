package db

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// relay is a session of this node on the leader on behalf of a client of this node, with the same session ID and the
// same user.
type relay struct {
	leader raft.ID
	stream *transport.Stream
	out    sync.Mutex // guards the sending half of stream
	// reason is why this node closed the relay, if it did. Only the first reason is stored.
	reason atomic.Pointer[error]
}

// Reasons why this node closes a relay.
var (
	errReplaced = errors.New("it is no longer the leader")
	errSilent   = errors.New("it did not confirm the cancellation of the request")
)

// relayGrace is how long a leader may take to answer a cancelled request before its relay is closed.
const relayGrace = 200 * time.Millisecond

// deposedGrace is the minimum time that a replaced leader has to answer the requests on its relays. If it is alive, it
// learns the outcome of its entries from the new leader within about two round trips. If it has failed, this time is part
// of the duration of a failover.
const deposedGrace = 50 * time.Millisecond

func (r *relay) close() { r.stream.Close() }

// abandon closes the relay and stores the reason.
func (r *relay) abandon(why error) {
	r.reason.CompareAndSwap(nil, &why)
	r.close()
}

// send sends a frame immediately.
func (r *relay) send(frame *sqlpb.ClientFrame) error {
	r.out.Lock()
	defer r.out.Unlock()
	return sendAndFlush(r.stream, frame)
}

func sendAndFlush(stream stream, frame *sqlpb.ClientFrame) error {
	if err := stream.Send(frame); err != nil {
		return err
	}
	return stream.Flush()
}

// relayTo returns the session's relay to leader, and opens it if necessary. If it returns an error, no request has been
// sent.
func (s *session) relayTo(ctx context.Context, leader raft.ID) (*relay, error) {
	if r := s.relay.Load(); r != nil && r.leader == leader && r.stream.Context().Err() == nil {
		return r, nil
	}
	s.dropRelay()
	ctx, cancel := s.node.whileLeads(ctx, leader)
	defer cancel()
	stream, err := s.node.openRelay(ctx, leader, &sqlpb.Hello{
		Version: protocolVersion, Session: s.id[:], Level: s.level, Client: s.client,
		OnBehalf: s.account.wire(),
	})
	if err != nil {
		return nil, err
	}
	r := &relay{leader: leader, stream: stream}
	s.relay.Store(r)
	return r, nil
}

// whileLeads returns a context that ends when leader is no longer the leader. No request is sent before the node has
// answered the Hello, so the wait for that answer can be cancelled without an unknown outcome.
func (n *Node) whileLeads(parent context.Context, leader raft.ID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	now, _, changed := n.replica.Leader()
	if now != leader {
		cancel()
		return ctx, cancel
	}
	n.life.Go(func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}

func (s *session) dropRelay() {
	if r := s.relay.Swap(nil); r != nil {
		r.close()
	}
}

// openRelay opens a session on peer and sends hello.
func (n *Node) openRelay(ctx context.Context, peer raft.ID, hello *sqlpb.Hello) (*transport.Stream, error) {
	stream, err := n.endpoint.Relay(ctx, peer)
	if err != nil {
		return nil, err
	}
	unhook := context.AfterFunc(ctx, func() { stream.Close() })
	err = greet(stream, hello)
	if !unhook() && err == nil {
		err = context.Cause(ctx) // the stream is closed or about to be closed
	}
	if err != nil {
		stream.Close()
		return nil, fmt.Errorf("opening a session at node %d: %w", peer, err)
	}
	return stream, nil
}

// greet sends hello and waits for the Welcome.
func greet(stream stream, hello *sqlpb.Hello) error {
	if err := sendAndFlush(stream, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: hello}}); err != nil {
		return err
	}
	var answer sqlpb.ServerFrame
	if err := stream.Recv(&answer); err != nil {
		return err
	}
	if refused := answer.GetError(); refused != nil {
		return errors.New(refused.Message)
	}
	if answer.GetWelcome() == nil {
		return fmt.Errorf("the answer to Hello is a %T", answer.Frame)
	}
	return nil
}
