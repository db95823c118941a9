package transport

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// When an authority is no longer trusted, the connections that were authenticated only by it are closed. Those of
// members remain. While both authorities are trusted, no connection is closed.
func TestRetiredAuthorityEndsConnections(t *testing.T) {
	r := newRealm(t)
	a, b := r.start(1, serving(echo)), r.start(2)
	keys := func(id raft.ID) []byte {
		if known := r.identities[id]; known != nil {
			return known.PublicKey()
		}
		return nil
	}
	show := func(n *node, id *identity.Identity) {
		id.MemberKey = keys
		n.SetIdentity(id)
	}
	for _, n := range []*node{a, b} {
		show(n, r.identities[n.self].Trusting(r.identities[n.self].Authorities))
	}
	meet(t, a, b)
	link := a.linkTo(2)
	old := r.client(a).open(t)
	next, both, err := r.authority.Successor()
	if err != nil {
		t.Fatal(err)
	}
	renewed, err := next.Renew(r.identities[1].Trusting(both))
	if err != nil {
		t.Fatal(err)
	}
	show(a, renewed)
	credential := newCredential(t, next, "ann", identity.RoleAdmin)
	fresh := (&client{node: a, credential: credential}).open(t)
	for _, s := range []*Conn{old, fresh} {
		say(t, s, ping(1))
		hear(t, s)
	}

	show(a, renewed.Trusting(identity.Authorities{Trusted: both.Trusted[:1], Bridge: both.Bridge}))
	if err := old.Recv(new(sqlpb.ServerFrame)); err == nil {
		t.Error("the old client's connection has not ended")
	}
	say(t, fresh, ping(2))
	hear(t, fresh)
	a.reach(b)
	b.reach(a)
	if a.linkTo(2) != link {
		t.Error("the members lost their connection")
	}
}

// If a node connected with the ID of a member that joins later with another key, the connection loses its rights when
// the member joins: it receives no key, cannot open sessions, and is closed.
func TestImpostorOfLaterMember(t *testing.T) {
	r := newRealm(t)
	member, err := r.authority.NewIdentity(2)
	if err != nil {
		t.Fatal(err)
	}
	var joined atomic.Bool
	sessions := make(chan struct{}, 1)
	a := r.start(1, serving(func(context.Context, *Session) { sessions <- struct{}{} }), func(c *Config) {
		id := *c.Identity
		id.MemberKey = func(id raft.ID) []byte {
			if id == 2 && joined.Load() {
				return member.PublicKey()
			}
			return nil
		}
		c.Identity = &id
	})
	impostor := r.start(2)
	meet(t, a, impostor)
	joined.Store(true)
	if err := a.OfferKey(timeout(t), 2, r.authority.KeyDER()); !errors.Is(err, errNotConnected) {
		t.Errorf("offering a key: %v", err)
	}
	if s, err := impostor.Relay(timeout(t), 1); err != nil {
		t.Errorf("opening a relay: %v", err)
	} else {
		if err := errors.Join(s.Send(ping(1)), s.Flush()); err != nil {
			t.Errorf("using a relay: %v", err)
		}
		s.Close()
	}
	a.SetPeers(map[raft.ID]string{2: "127.0.0.1:1"})
	await(t, "the impostor to be disconnected", func() bool { return !a.Connected(2) })
	r.logs.await(t, "joined with another key")
	if len(sessions) > 0 {
		t.Error("the impostor has opened a session")
	}
}
