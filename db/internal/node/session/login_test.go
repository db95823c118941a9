package session

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func TestReadHello(t *testing.T) {
	hello := func(h *sqlpb.Hello) *sqlpb.ClientFrame {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: h}}
	}
	onBehalf := hello(&sqlpb.Hello{Version: 1, OnBehalf: &sqlpb.Principal{Name: "x", Role: sqlpb.Role_ROLE_ADMIN}})
	for _, test := range []struct {
		name    string
		first   *sqlpb.ClientFrame
		relayed bool
		class   sqlpb.Class
		says    string
	}{
		{name: "minimal", first: hello(&sqlpb.Hello{Version: 1})},
		{"no hello", &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{}}, false, protocol, "must be hello"},
		{"no version", hello(&sqlpb.Hello{}), false, protocol, "names no version"},
		{"newer version", hello(&sqlpb.Hello{Version: 2}), false, protocol,
			"version 2 of the session protocol and this node version 1"},
		{"unknown level", hello(&sqlpb.Hello{Version: 1, Level: 9}), false, protocol, "level 9"},
		{name: "longest name", first: hello(&sqlpb.Hello{Version: 1, Client: strings.Repeat("x", 256)})},
		{"long name", hello(&sqlpb.Hello{Version: 1, Client: strings.Repeat("x", 257)}), false, protocol, "257 bytes"},
		{"on behalf, from a client", onBehalf, false, denied, "only a member of the cluster"},
		{name: "on behalf, from a member", first: onBehalf, relayed: true},
	} {
		client, node := newPipe(nil, nil)
		client.requests <- test.first
		_, failed := (&Session{stream: node, Relayed: test.relayed}).readHello()
		expectError(t, test.name, failed, test.class, test.says)
	}
}

// The client of a closing node is told to use another one, and not that it has made a mistake.
func TestNoHelloArrives(t *testing.T) {
	sv := New(Config{Life: task.NewLifetime()})
	for _, class := range []sqlpb.Class{protocol, sqlpb.Class_CLASS_SHUTTING_DOWN} {
		client, node := newPipe(nil, nil)
		client.Close()
		_, failed := (&Session{server: sv, stream: node}).readHello()
		expectError(t, "a closed stream", failed, class, "")
		sv.life.End()
	}
}

func TestLoginIsRefused(t *testing.T) {
	s := offlineSession(t, 0)
	s.limits = unlimited{}
	expectError(t, "no credential", s.initialize(t.Context(), &sqlpb.Hello{}), denied, "neither a certificate nor a token")

	s.principal = identity.Principal{Name: "ann", Role: identity.RoleAdmin}
	failed := s.initialize(t.Context(), &sqlpb.Hello{Session: []byte("short")})
	expectError(t, "a short session id", failed, protocol, "16 bytes, not 5")
	ofBob := withUserHash("bob", [16]byte{1})
	failed = s.initialize(t.Context(), &sqlpb.Hello{Session: ofBob[:]})
	expectError(t, "the session of another user", failed, denied, "is not one of ann")
}
