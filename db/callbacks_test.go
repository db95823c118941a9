package db

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/admin"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// impostor uses the key of a node and sends messages that no correct node sends.
type impostor struct {
	*testing.T
	id       *identity.Identity
	endpoint *transport.Endpoint
	victim   *Node
}

// impersonate connects to victim with the key in the data directory of another node, which is stopped.
func impersonate(t *testing.T, dir string, victim *Node) *impostor {
	t.Helper()
	id, err := identity.Load(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := transport.Listen(transport.Config{Listen: "127.0.0.1:0", Identity: id, Executions: victim.versions.Executions(),
		Incarnation: transport.Incarnation(time.Now()), Age: func() int64 { return math.MaxInt64 }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { endpoint.Close() })
	i := &impostor{t, id, endpoint, victim}
	endpoint.SetPeers(map[raft.ID]string{victim.self.Node: victim.Address()})
	i.await("the connection", func() bool { return endpoint.Connected(victim.self.Node) && endpoint.Active() })
	return i
}

func (i *impostor) await(what string, done func() bool) {
	i.Helper()
	ctx, cancel := context.WithTimeout(i.Context(), 20*time.Second)
	defer cancel()
	for !done() {
		if _, ended := task.Pause(ctx, 5*time.Millisecond, nil); ended != nil {
			i.Fatalf("waiting for %s", what)
		}
	}
}

// ask opens a session on behalf of a user, or of the node itself if behalf is nil. It returns the error of the request.
func (i *impostor) ask(behalf *sqlpb.Principal, frame *sqlpb.ClientFrame) error {
	i.Helper()
	ctx, cancel := context.WithTimeout(i.Context(), 20*time.Second)
	defer cancel()
	stream, err := i.endpoint.Relay(ctx, i.victim.self.Node)
	if err != nil {
		i.Fatal(err)
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	return exchange(stream, &sqlpb.Hello{Version: cluster.ProtocolVersion, OnBehalf: behalf}, frame)
}

// request returns a statement, or a control verb with the minimum number of arguments.
func request(verb, sql string) *sqlpb.ClientFrame {
	if verb == "" {
		return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Execute{Execute: &sqlpb.Execute{Id: 1, Statements: []*sqlpb.Statement{{Sql: sql}}}}}
	}
	return cluster.ControlFrame(1, verb, slices.Repeat([]string{"1"}, admin.Verbs[verb].Minimum)...)
}

// status returns the victim's status with its newest entry, because a published status may be older by one tick.
func (i *impostor) status() (s raft.Status) {
	i.Helper()
	i.await("the newest status", func() bool {
		s = i.victim.replica.Status()
		return s.Last == i.victim.replica.Last()
	})
	return s
}

// somebody returns users for which a session can be opened: nil for the node itself, the first administrator, and one
// with a fixed role.
func somebody() []*sqlpb.Principal {
	return []*sqlpb.Principal{nil, {Name: "admin", Issued: math.MaxInt64}, {Name: "other", Role: sqlpb.Role_ROLE_ADMIN}}
}

// offers proves that the victim accepts neither a snapshot nor an authority's key, even its own.
func (i *impostor) offers() {
	i.Helper()
	if _, err := i.endpoint.SendSnapshot(i.Context(), i.victim.self.Node, &peerpb.SnapshotManifest{}, nil); !errors.Is(err, transport.ErrSnapshotRefused) {
		i.Errorf("sending a snapshot: %v", err)
	}
	authority, err := i.victim.trust.NewestSigner()
	if err != nil {
		i.Fatal(err)
	}
	if err := i.endpoint.OfferKey(i.Context(), i.victim.self.Node, authority.KeyDER()); !errors.Is(err, transport.ErrKeyRefused) {
		i.Errorf("offering the authority's key: %v", err)
	}
}

// attackCore sends messages of each kind with small, larger and huge terms to the consensus core. It returns after they
// have arrived.
func (i *impostor) attackCore(term raft.Term) {
	i.Helper()
	sent := uint64(0)
	before := i.victim.endpoint.Counters().Received
	last := i.victim.replica.Status().Last
	for _, t := range []raft.Term{term, term + 1, term + 1<<20, math.MaxInt64} {
		e := raft.Envelope{From: i.id.Node, To: i.victim.self.Node, Term: t}
		for _, m := range []raft.Message{
			raft.Vote{Envelope: e, Last: raft.EntryID{Term: t, Index: last.Index + 9}}, raft.VoteAck{Envelope: e}, raft.Heartbeat{Envelope: e},
			raft.HeartbeatAck{Envelope: e}, raft.AppendAck{Envelope: e, Match: last.Index}, raft.TimeoutNow{Envelope: e}, raft.ReadIndex{Envelope: e, Seq: 1},
			raft.Append{Envelope: e, Prev: last, Entries: []raft.Entry{{ID: raft.EntryID{Term: t, Index: last.Index + 1}}}}, raft.Removed{Envelope: e},
		} {
			i.endpoint.Send(m)
			sent++
		}
	}
	i.await("the messages", func() bool { return i.victim.endpoint.Counters().Received >= before+sent })
}

// A removed voter still has its key, its certificate and the authority's key. It cannot use them to open a session for
// itself or any user, to execute a verb, to send a snapshot or to get a new certificate, and its messages do not affect
// the consensus core.
func TestRemovedNodeIsRefused(t *testing.T) {
	first, second := pairOfNodes(t, false)
	i := impersonate(t, second, first)
	before := i.status()
	for _, behalf := range somebody() {
		for _, sql := range []string{"select 1", "create table stolen(a)"} {
			if err := i.ask(behalf, request("", sql)); err == nil || !strings.Contains(err.Error(), "is not a member of the cluster") {
				t.Errorf("%q for %v: %v", sql, behalf, err)
			}
		}
		for _, verb := range slices.Sorted(maps.Keys(admin.Verbs)) {
			if err := i.ask(behalf, request(verb, "")); err == nil || !strings.Contains(err.Error(), "is not a member of the cluster") {
				t.Errorf("%s for %v: %v", verb, behalf, err)
			}
		}
	}
	i.offers()
	wanted, err := i.id.Request()
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := transport.Renew(t.Context(), first.Address(), i.id, wanted, transport.DialOptions{}); err != nil || !strings.Contains(answer.Error, "is not a member with this key") {
		t.Errorf("renewing the certificate: %v, %v", answer, err)
	}
	i.attackCore(before.Term)
	after := i.status()
	if after.Term != before.Term || after.Role != raft.Leader || after.Last != before.Last || after.Configuration.String() != before.Configuration.String() {
		t.Errorf("the node was %v in term %d at %v, and is %v in term %d at %v", before.Role, before.Term, before.Last, after.Role, after.Term, after.Last)
	}
	if age := first.clock.Age(); age == math.MaxInt64 {
		t.Error("the removed node has set the cluster's age")
	}
}

// A learner can open sessions only with the role that the cluster gives to learners, for any user, and cannot execute
// verbs that require a higher role.
func TestLearnerIsLimited(t *testing.T) {
	first, second := pairOfNodes(t, true)
	i := impersonate(t, second, first)
	for _, behalf := range somebody()[1:] {
		if err := i.ask(behalf, request("", "create table t_"+behalf.Name+"(a)")); err != nil {
			t.Errorf("a write of a learner's client %v: %v", behalf, err)
		}
		for _, verb := range slices.Sorted(maps.Keys(admin.Verbs)) {
			if admin.Verbs[verb].Role < identity.RoleAdmin {
				continue
			}
			if err := i.ask(behalf, request(verb, "")); err == nil || !strings.Contains(err.Error(), "needs role admin") {
				t.Errorf("%s for %v: %v", verb, behalf, err)
			}
		}
	}
	for _, verb := range slices.Sorted(maps.Keys(admin.Verbs)) {
		if v := admin.Verbs[verb]; v.Role == identity.RoleAdmin && !v.Learner {
			if err := i.ask(nil, request(verb, "")); err == nil || !strings.Contains(err.Error(), "needs role admin") {
				t.Errorf("%s for the learner itself: %v", verb, err)
			}
		}
	}
	i.offers()
	if age := first.clock.Age(); age == math.MaxInt64 {
		t.Error("the learner has set the cluster's age")
	}
}

// pairOfNodes founds a cluster with two nodes and closes the second one. Unless that is a learner, it is removed from
// the cluster first.
func pairOfNodes(t *testing.T, learner bool) (first *Node, second string) {
	t.Helper()
	dir := t.TempDir()
	second = filepath.Join(dir, "n2")
	first = openUnitWith(t, Config{Data: filepath.Join(dir, "n1"), ElectionTimeout: time.Second})
	other := openUnitWith(t, Config{Data: second, ElectionTimeout: time.Second, Learner: learner, Join: []string{first.Address()}, Token: "@" + first.JoinToken()})
	wait := &impostor{T: t}
	wait.await("the second node", func() bool {
		c := first.replica.Status().Configuration
		return c.Voter(other.self.Node) != learner && c.Member(other.self.Node) && !c.Joint()
	})
	if !learner {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		failed := first.cluster.AtLeader(ctx, func(_ raft.ID, term raft.Term) *fault.Error { return first.members.Remove(ctx, term, other.self.Node) })
		if failed != nil {
			t.Fatal(failed)
		}
		first.peers.Update() // otherwise it could close the impostor's connection later
	}
	if err := other.Abort(t.Context()); err != nil {
		t.Fatal(fmt.Errorf("closing the second node: %w", err))
	}
	return first, second
}

// The leader checks the binding itself, because the node that relays a session may be behind.
func TestBindingOfRelayedSession(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const steady = 2 * time.Second // a busy machine causes no election
	leader := openUnitWith(t, Config{Data: dir, ElectionTimeout: steady})
	member := openUnitWith(t, Config{Data: t.TempDir(), Name: "second", ElectionTimeout: steady,
		Join: []string{leader.Address()}, Token: "@" + filepath.Join(dir, "join-token")})
	if failed := member.progress.AwaitNewest(t.Context()); failed != nil {
		t.Fatal(failed)
	}
	_, term, _ := leader.replica.Leader()
	if failed := leader.stores.Change(t.Context(), term, &commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "ann", Role: model.RoleAdmin, Database: model.DefaultDatabase}}}}); failed != nil {
		t.Fatal(failed)
	}
	for _, verb := range []string{"user", "database", "token", "waits_here", "costs_here", "watch", "trace", "reads"} {
		stream, err := member.endpoint.Relay(t.Context(), leader.self.Node)
		if err != nil {
			t.Fatal(err)
		}
		hello := &sqlpb.Hello{Version: cluster.ProtocolVersion, OnBehalf: &sqlpb.Principal{Name: "ann", Issued: math.MaxInt64}}
		if err := exchange(stream, hello, request(verb, "")); err == nil || !strings.Contains(err.Error(), "ann is bound") {
			t.Errorf("%s: %v", verb, err)
		}
		stream.Close()
	}
}

// FuzzJoinRequest sends arbitrary join requests without a valid proof. The node refuses all of them and admits no
// member.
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
