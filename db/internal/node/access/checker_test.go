package access

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	voter, learner, stranger raft.ID = 1, 2, 99

	read, write, admin = identity.RoleRead, identity.RoleWrite, identity.RoleAdmin
)

// node is the Checker of a member. The test applies commands to its databases, and sets its clock.
type node struct {
	*Checker
	t         *testing.T
	databases *engine.Set
	now       time.Time
}

// idle is the machine and the transport of a replica that only knows a configuration.
type idle struct{}

func (idle) Base() (raft.Base, error)                    { return raft.Base{}, nil }
func (idle) Apply(e []raft.Entry) ([]raft.Result, error) { return make([]raft.Result, len(e)), nil }
func (idle) Send(raft.Message)                           {}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openReplica(t *testing.T, self raft.ID, log *slog.Logger) *replica.Replica {
	configuration, err := raft.Configuration{Voters: []raft.ID{voter}, Learners: []raft.ID{learner}}.AppendBinary(nil)
	noError(t, err)
	options := wal.Options{Dir: t.TempDir(), Cluster: [16]byte{1}, Node: self}
	created, err := wal.Create(options)
	noError(t, err)
	first := raft.Entry{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryConfiguration, Data: configuration}
	noError(t, created.Append(&raft.Write{Seq: 1, HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{first}}))
	noError(t, created.Close())
	opened, recovered, err := wal.Open(options)
	noError(t, err)
	r, err := replica.Open(replica.Config{
		ID: self, WAL: opened, Recovered: recovered, Machine: idle{}, Transport: idle{}, Logger: log,
	})
	noError(t, err)
	t.Cleanup(func() { noError(t, r.Close()) })
	return r
}

// openNode returns the voter or the learner of a cluster with these two members.
func openNode(t *testing.T, self raft.ID) *node {
	log := slog.New(slog.DiscardHandler)
	databases, err := engine.OpenSet(engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: log})
	noError(t, err)
	t.Cleanup(func() { noError(t, databases.Close()) })
	n := &node{t: t, databases: databases, now: time.Unix(1_700_000_000, 0)}
	member := func(id raft.ID) *commandpb.Member {
		name := fmt.Sprintf("n%d", id)
		return &commandpb.Member{
			Id: uint64(id), Name: name, Address: name + ":4001", PublicKey: []byte(name), Learner: id == learner,
		}
	}
	n.apply(&commandpb.Command{Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster: []byte("0123456789abcdef"), Member: member(voter), Execution: model.Newest().Execution(),
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")},
	}}})
	n.apply(&commandpb.Command{Body: &commandpb.Command_UseToken{
		UseToken: &commandpb.UseToken{Id: []byte("standing"), Member: member(learner)}}})
	r, me := openReplica(t, self, log), datadir.Node{Node: self}
	clocks := cluster.NewClocks(func() time.Time { return n.now }, 0)
	n.Checker = New(Config{
		Clock:   cluster.NewClock(cluster.ClockConfig{Clocks: clocks}),
		Cluster: cluster.New(cluster.Config{Databases: databases, Replica: r, Self: me}),
		Engine:  databases.Default(), Log: log, Replica: r, Self: me,
	})
	return n
}

func (n *node) apply(c *commandpb.Command) raft.Index {
	n.t.Helper()
	c.Version, c.Time = command.LeastVersion(c), n.now.UnixNano()
	data, err := command.Encode(c)
	noError(n.t, err)
	id := raft.EntryID{Term: 1, Index: n.databases.Applied() + 1}
	results, err := n.databases.Apply([]raft.Entry{{ID: id, Kind: raft.EntryCommand, Data: data}})
	noError(n.t, err)
	noError(n.t, results[0].(*model.Result).Err)
	return id.Index
}

func (n *node) setUser(action commandpb.SetUser_Action, user *commandpb.User, token *commandpb.UserToken) raft.Index {
	n.t.Helper()
	return n.apply(&commandpb.Command{Body: &commandpb.Command_SetUser{
		SetUser: &commandpb.SetUser{Action: action, User: user, Token: token}}})
}

// add creates a user, and returns the account of a session with its certificate.
func (n *node) add(name string, role identity.Role, database string) *Account {
	n.t.Helper()
	user := &commandpb.User{Name: name, Role: uint32(role.Stored()), Database: database}
	a := &Account{Name: name, Issued: n.setUser(commandpb.SetUser_ACTION_CREATE, user, nil)}
	noError(n.t, n.Resolve(a))
	return a
}

// issue adds a token to a user, and returns the account of a session with it.
func (n *node) issue(name string, token *commandpb.UserToken) *Account {
	n.t.Helper()
	a := &Account{Token: sha256.Sum256(fmt.Append(nil, n.databases.Applied()))}
	token.Hash = a.Token[:]
	n.setUser(commandpb.SetUser_ACTION_TOKEN, &commandpb.User{Name: name}, token)
	noError(n.t, n.Resolve(a))
	return a
}

func (n *node) expect(what string, a *Account, want identity.Role, why error) {
	n.t.Helper()
	if role, err := n.Role(a); role != want || !errors.Is(err, why) {
		n.t.Errorf("%s: got role %d and %v, want %d and %v", what, role, err, want, why)
	}
}

// A change of a user applies to the sessions that are open.
func TestRoleFollowsUser(t *testing.T) {
	n := openNode(t, voter)
	certificate := n.add("ann", read, "")
	token := n.issue("ann", &commandpb.UserToken{})
	limited := n.issue("ann", &commandpb.UserToken{Role: model.RoleWrite})
	for _, test := range []struct {
		user          *commandpb.User
		want, ofLimit identity.Role
		why           error
	}{
		{&commandpb.User{Role: model.RoleMonitor}, identity.RoleMonitor, identity.RoleMonitor, nil},
		{&commandpb.User{Role: model.RoleAdmin}, admin, write, nil},
		{&commandpb.User{Role: model.RoleAdmin, Disabled: true}, 0, 0, errDisabledUser},
		{&commandpb.User{Role: model.RoleWrite, Expires: n.now.UnixNano() + 1}, write, write, nil},
		{&commandpb.User{Role: model.RoleWrite, Expires: n.now.UnixNano()}, 0, 0, errDisabledUser},
		{&commandpb.User{Role: model.RoleRead}, read, read, nil},
	} {
		test.user.Name = "ann"
		n.setUser(commandpb.SetUser_ACTION_CHANGE, test.user, nil)
		n.expect(fmt.Sprint("the certificate of ", test.user), certificate, test.want, test.why)
		n.expect(fmt.Sprint("the token of ", test.user), token, test.want, test.why)
		n.expect(fmt.Sprint("the token for writing of ", test.user), limited, test.ofLimit, test.why)
	}
}

func TestCredentialsEnd(t *testing.T) {
	n := openNode(t, voter)
	ann, bob := n.add("ann", write, ""), n.add("bob", admin, "")
	token := n.issue("ann", &commandpb.UserToken{})
	brief := n.issue("ann", &commandpb.UserToken{Expires: n.now.Add(time.Hour).UnixNano()})
	n.expect("the token of another user", &Account{Name: "bob", Token: token.Token}, 0, errRevoked)

	n.now = n.now.Add(time.Hour)
	n.expect("an expired token", brief, 0, errRevoked)
	n.expect("another token of its user", token, write, nil)

	revoked := n.setUser(commandpb.SetUser_ACTION_REVOKE, &commandpb.User{Name: "ann"}, nil)
	n.expect("a revoked token", token, 0, errRevoked)
	n.expect("a revoked certificate", ann, 0, errRevoked)
	n.expect("a later certificate", &Account{Name: "ann", Issued: revoked + 1}, write, nil)
	n.expect("the certificate of another user", bob, admin, nil)

	n.setUser(commandpb.SetUser_ACTION_REMOVE, &commandpb.User{Name: "bob"}, nil)
	n.expect("a removed user", bob, 0, errUnknownUser)
	n.expect("the authority's key, with that name", &Account{Name: "bob", Fixed: admin}, admin, nil)
	n.add("bob", admin, "")
	n.expect("a removed user whose name is in use again", bob, 0, errRevoked)
}

// The cases are the table of cluster.learner_role in docs/security.md, for an administrator.
func TestRoleThroughLearner(t *testing.T) {
	atVoter, atLearner := openNode(t, voter), openNode(t, learner)
	for _, test := range []struct {
		setting           string
		relayed, executed identity.Role
	}{{"read", read, read}, {"write", write, write}, {"admin", admin, admin}, {"", write, admin}} {
		for _, n := range []*node{atVoter, atLearner} {
			n.apply(&commandpb.Command{Body: &commandpb.Command_ChangeSettings{ChangeSettings: &commandpb.ChangeSettings{
				Settings: map[string]string{"cluster.learner_role": test.setting}}}})
		}
		with := fmt.Sprintf(" with %q", test.setting)
		atVoter.expect("relayed by the learner"+with, &Account{Fixed: admin, Member: learner}, test.relayed, nil)
		atLearner.expect("executed by the learner"+with, &Account{Fixed: admin}, test.executed, nil)
		atLearner.expect("relayed by the voter"+with, &Account{Fixed: admin, Member: voter}, admin, nil)
		atVoter.expect("executed by the voter"+with, &Account{Fixed: admin}, admin, nil)
		atVoter.expect("a reader at the learner"+with, &Account{Fixed: read, Member: learner}, read, nil)
	}
}

func TestResolve(t *testing.T) {
	n := openNode(t, voter)
	bound, unbound := n.add("ann", admin, model.DefaultDatabase), n.add("bob", admin, "")
	token, key := n.issue("ann", &commandpb.UserToken{}), &Account{Name: "ann", Fixed: admin}
	noError(t, n.Resolve(key))
	if token.Name != "ann" {
		t.Errorf("the token belongs to %q", token.Name)
	}
	for a, want := range map[*Account]error{{Token: [32]byte{1}}: errUnknownToken, {Name: "nobody"}: errUnknownUser} {
		if err := n.Resolve(a); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", a, err, want)
		}
	}
	err := n.Resolve(&Account{Fixed: admin, Name: "n99", Member: stranger, Own: true})
	if err == nil || !strings.Contains(err.Error(), "node 99 is not a member") {
		t.Errorf("a node that is no member: %v", err)
	}

	// A session must not reach other databases when an unbound user gets its name, whatever index a relay claims.
	n.setUser(commandpb.SetUser_ACTION_REMOVE, &commandpb.User{Name: "ann"}, nil)
	bound.Issued = n.add("ann", admin, "").Issued
	n.expect("the session of the former user", bound, 0, errRevoked)
	for a, want := range map[*Account]string{bound: "default", token: "default", unbound: "", key: ""} {
		if got := n.Bound(a); got != want {
			t.Errorf("%+v is bound to %q, want %q", a, got, want)
		}
	}
}

// A client whose node was removed from the cluster is redirected to another node. A client without rights gets a
// permanent error.
func TestMayRead(t *testing.T) {
	n := openNode(t, voter)
	for name, test := range map[string]struct {
		account Account
		class   sqlpb.Class
		retry   sqlpb.Retry
	}{
		"at a member": {account: Account{Name: "a", Fixed: read, Member: voter}},
		"at a removed node": {
			Account{Name: "a", Fixed: read, Member: stranger}, sqlpb.Class_CLASS_SHUTTING_DOWN, sqlpb.Retry_RETRY_SAME,
		},
		"unknown user":                   {Account{Name: "nobody", Member: voter}, sqlpb.Class_CLASS_DENIED, 0},
		"unknown user at a removed node": {Account{Name: "nobody", Member: stranger}, sqlpb.Class_CLASS_DENIED, 0},
	} {
		failed := n.MayRead(&test.account)
		if (failed == nil) != (test.class == 0) ||
			failed != nil && (failed.Class != test.class || failed.Retry != test.retry) {
			t.Errorf("%s: %+v", name, failed)
		}
	}
}
