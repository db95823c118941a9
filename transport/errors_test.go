package transport

import (
	"context"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Whatever panics while a connection is served ends the connection, and the node serves the next one.
func TestPanicEndsConnection(t *testing.T) {
	r := newRealm(t)
	panics := true
	n := r.start(1, serving(func(_ context.Context, s *Session) {
		if panics {
			panics = false
			panic("a test")
		}
		say(t, s, pong(1))
	}))
	s := r.client(n).open(t)
	say(t, s, ping(1))
	if err := s.Recv(new(sqlpb.ServerFrame)); err == nil {
		t.Error("the connection has not ended")
	}
	await(t, "the place of the session to be free", func() bool { return n.Counters().Sessions == 0 })
	s = r.client(n).open(t)
	say(t, s, ping(1))
	hear(t, s)
}

// A message of a peer that makes the node panic ends their connection, and they connect again.
func TestPanicOfMessage(t *testing.T) {
	r := newRealm(t)
	heard, panics := make(chan raft.Message, 1), true
	first := r.begin(1, "127.0.0.1:0")
	second := r.begin(2, "127.0.0.1:0", func(c *Config) {
		c.OnMessage = func(m raft.Message) {
			if panics {
				panics = false
				panic("a test")
			}
			offer(heard, m)
		}
	})
	meet(t, first, second)
	await(t, "a message after the panic", func() bool {
		first.Send(raft.Append{Envelope: raft.Envelope{From: 1, To: 2, Term: 1}})
		return len(heard) > 0
	})
}
