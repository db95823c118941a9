package transport

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

const blockedText = "answers on TCP but not on UDP port"

// A member and a joining node name UDP if a node answers only on TCP.
func TestBlockedUDP(t *testing.T) {
	t.Parallel()
	r := newRealm(t)
	one, two := r.start(1, plain(t)), r.start(2)
	two.conn.cut.Store(true)
	one.SetPeers(map[raft.ID]string{2: two.address()})

	_, err := Join(timeout(t), two.address(), identity.NewToken(r.authority.Certificate), newJoin(), DialOptions{})
	if !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), two.address()+" "+blockedText) {
		t.Errorf("the join: %v", err)
	}
	r.logs.await(t, "WARN", "peer=2", blockedText)
	if err := one.Blocked(2); !errors.Is(err, ErrUnreachable) {
		t.Errorf("the member: %v", err)
	}
	if lines := r.logs.lines("refused a connection"); len(lines) > 0 {
		t.Errorf("the checks were logged: %q", lines)
	}

	two.conn.cut.Store(false)
	one.awaitConnected(2)
	if err := one.Blocked(2); err != nil {
		t.Errorf("after the connection: %v", err)
	}
}

// A firewall that rejects UDP looks like an unused port, unless TCP is tried.
func TestRejectedUDP(t *testing.T) {
	r := newRealm(t)
	n := r.start(1, plain(t)) // closes the UDP socket at the port of the sessions
	_, err := Join(timeout(t), n.sessions, identity.NewToken(r.authority.Certificate), newJoin(), DialOptions{})
	if err == nil || !strings.Contains(err.Error(), blockedText) {
		t.Errorf("got %v", err)
	}
}

// The kernel accepts TCP connections of a paused process. That is no reason to blame the firewall.
func TestPausedNodeIsNotBlocked(t *testing.T) {
	t.Parallel()
	paused, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer paused.Close()
	if err := explainSilence(context.Background(), paused.Addr().String(), func() error { return ErrUnreachable }); err != ErrUnreachable {
		t.Errorf("got %v", err)
	}
}
