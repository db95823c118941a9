package db

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// FuzzJoinRequest sends arbitrary join requests without a valid proof. The node refuses all of them and admits no member.
func FuzzJoinRequest(f *testing.F) {
	n := openUnit(f)
	for _, r := range []*joinpb.JoinRequest{
		{}, {Version: 1, Renew: 1, Csr: []byte{0x30, 0}},
		{Version: 1, TokenId: make([]byte, 8), Proof: make([]byte, 64), Csr: []byte{0x30, 0}, Address: "127.0.0.1:1", Name: "n2", Executions: n.versions.Executions()},
	} {
		encoded, err := proto.Marshal(r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		request := new(joinpb.JoinRequest)
		if proto.Unmarshal(encoded, request) != nil {
			return // package wire refuses the frame
		}
		if answer := n.members.ServeJoin(t.Context(), request, make([]byte, 32)); answer.Error == "" || len(answer.Certificate) > 0 {
			t.Errorf("the answer to %v is %v", request, answer)
		}
		if members := n.replica.Status().Configuration.Members(); len(members) != 1 {
			t.Errorf("the members are %v", members)
		}
	})
}

// FuzzFirstFrame opens sessions without a valid credential and sends arbitrary first frames. The node must refuse all
// of them.
func FuzzFirstFrame(f *testing.F) {
	n := openUnit(f)
	token, err := identity.NewUserToken("nobody", n.keyring.Identity().CA)
	if err != nil {
		f.Fatal(err)
	}
	for _, frame := range []*sqlpb.ClientFrame{
		{}, {Frame: &sqlpb.ClientFrame_Hello{Hello: &sqlpb.Hello{Version: 1, Token: token.Secret()}}},
		{Frame: &sqlpb.ClientFrame_Hello{Hello: &sqlpb.Hello{Version: 1, OnBehalf: &sqlpb.Principal{Name: "admin", Role: sqlpb.Role_ROLE_ADMIN}}}},
		{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{Id: 1, Statements: []*sqlpb.Statement{{Sql: "select 1"}}}}},
	} {
		encoded, err := proto.Marshal(frame)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		frame := new(sqlpb.ClientFrame)
		if proto.Unmarshal(encoded, frame) != nil {
			return // covered by FuzzReadFrame of package wire
		}
		stream, err := transport.DialSQL(t.Context(), n.Address(), token.Credential(), transport.SessionOptions{})
		if err != nil {
			return // the node limits connections
		}
		defer stream.Close()
		if stream.Send(frame) != nil || stream.Flush() != nil {
			return
		}
		answer := new(sqlpb.ServerFrame)
		for stream.Recv(answer) == nil {
			if answer.GetError() == nil {
				t.Errorf("the answer to %v is %v", frame, answer)
			}
		}
	})
}
