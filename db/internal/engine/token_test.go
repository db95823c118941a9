package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/raft"
)

func (l *log) mint(e *Engine, id string, change func(*commandpb.MintToken)) *model.Result {
	l.t.Helper()
	m := &commandpb.MintToken{Id: []byte(id), Key: make([]byte, 32), Uses: 1}
	if change != nil {
		change(m)
	}
	l.command(&commandpb.Command{Body: &commandpb.Command_MintToken{MintToken: m}})
	return l.apply(e)[0]
}

func (l *log) use(e *Engine, id, key string, learner bool) *model.Result {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_UseToken{UseToken: &commandpb.UseToken{
		Id: []byte(id), Member: &commandpb.Member{Name: "n-" + key, Address: key + ":1", Learner: learner, PublicKey: []byte(key)}}}})
	return l.apply(e)[0]
}

// UseToken assigns the next node ID to a new key. Later uses return the same ID and are not counted.
func TestUseTokenIsIdempotent(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.mint(e, "token--1", nil)
	first := l.use(e, "token--1", "key of n2", false)
	again := l.use(e, "token--1", "key of n2", true)
	if first.Err != nil || again.Err != nil || first.Node != 2 || again.Node != first.Node {
		t.Errorf("first %+v, again %+v", first, again)
	}
	if members := e.Members(); len(members) != 2 || members[1].ID != first.Node || !members[1].Learner {
		t.Errorf("members %v", members)
	}
	if token, _ := e.Token([8]byte([]byte("token--1"))); token.Used != 1 {
		t.Errorf("the token was used %d times", token.Used)
	}
	if other := l.use(e, "token--1", "key of n3", false); !errors.Is(other.Err, model.ErrTokenUsed) || other.Node != 0 {
		t.Errorf("another key with the used token: %+v", other)
	}
	for i, key := range []string{"key of n3", "key of n4", "key of n5"} {
		if r := l.use(e, "standing", key, false); r.Err != nil || r.Node != raft.ID(3+i) {
			t.Errorf("%s with the standing token: %+v", key, r)
		}
	}
}

// admit adds a node with the join secret, whose proof the leader has verified.
func (l *log) admit(e *Engine, name, address string, isDefault bool) *model.Result {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_UseToken{UseToken: &commandpb.UseToken{DefaultName: isDefault,
		Member: &commandpb.Member{Name: name, Address: address, PublicKey: fmt.Appendf(nil, "key %d", l.next())}}}})
	return l.apply(e)[0]
}

func (l *log) remove(e *Engine, id raft.ID) {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{Removed: true, Member: &commandpb.Member{Id: uint64(id)}}}})
	if r := l.apply(e)[0]; r.Err != nil {
		l.t.Fatal(r.Err)
	}
}

// The ID of a new member is higher than all IDs that were ever used, even if the table lacks a member of the
// configuration because a recovery has skipped its entry.
func TestMemberIDs(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	for _, want := range []raft.ID{2, 3, 4} {
		if r := l.admit(e, fmt.Sprint("n", want), "a:1", false); r.Err != nil || r.Node != want {
			t.Errorf("got node %d, %v, want %d", r.Node, r.Err, want)
		}
		l.remove(e, want)
	}
	for i, c := range []raft.Configuration{{Voters: []raft.ID{1, 7}}, {Voters: []raft.ID{1}, Removed: []raft.ID{7, 9}}} {
		data, err := c.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		l.add(raft.EntryConfiguration, data)
		l.apply(e)
		if r := l.admit(e, fmt.Sprint("m", i), "a:1", false); r.Err != nil || r.Node != raft.ID(8+2*i) {
			t.Errorf("after %v: node %d, %v", c, r.Node, r.Err)
		}
	}
}

// From version 6, an admission marks the member at its address whatever its name, and a member can be renamed.
func TestChangingNames(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint32]string{5: "n1 a b c", 6: "n1 a-old b-old d"} {
		l, e := openAt(t, version)
		for _, name := range []string{"a", "b", "c", "n1"} {
			if r := l.admit(e, name, "a:1", false); errors.Is(r.Err, model.ErrMemberName) != (name == "n1") {
				t.Errorf("version %d, admitting %s: %v", version, name, r.Err)
			}
		}
		if got := e.Members()[3].Name; got != "c" {
			t.Errorf("version %d: a refused admission has renamed c to %s", version, got)
		}
		for _, name := range []string{"d", "d", "n1", ""} {
			change := &commandpb.SetMember{Member: &commandpb.Member{Id: 4, Name: name, Address: "a:1"}}
			l.command(&commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: change}})
			if r := l.apply(e)[0]; (r.Err != nil) != (name == "n1" && version == 6) {
				t.Errorf("version %d, renaming to %q: %v", version, name, r.Err)
			}
		}
		var names []string
		for _, m := range e.Members() {
			names = append(names, m.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("version %d has the names %s, want %s", version, got, want)
		}
	}
}

// A chosen name that another member has is refused, and a default name gets a number. A node with the name and the
// address of a member replaces it, and that member is renamed. The name of a removed member is free.
func TestMemberNames(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	for _, step := range []struct {
		name, address string
		isDefault     bool
		refused       bool
		names         string
	}{
		{"db1", "db1:1", false, false, "n1 db1"},
		{"db1", "db2:1", false, true, "n1 db1"},
		{"db1", "db2:1", true, false, "n1 db1 db1-2"},
		{"db1", "db3:1", true, false, "n1 db1 db1-2 db1-3"},
		{"db1", "db1:1", false, false, "n1 db1-old db1-2 db1-3 db1"},
		{"db1", "db1:1", true, false, "n1 db1-old db1-2 db1-3 db1-old-2 db1"},
	} {
		r := l.admit(e, step.name, step.address, step.isDefault)
		var names []string
		for _, m := range e.Members() {
			names = append(names, m.Name)
		}
		if got := strings.Join(names, " "); errors.Is(r.Err, model.ErrMemberName) != step.refused || !step.refused && r.Err != nil || got != step.names {
			t.Errorf("%+v: %v, and the names are %s", step, r.Err, got)
		}
	}
	l.remove(e, e.Members()[5].ID)
	if r := l.admit(e, "db1", "db9:1", false); r.Err != nil {
		t.Errorf("the name of a removed member: %v", r.Err)
	}
}

// A token admits only the permitted nodes until it expires.
func TestTokenLimits(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.mint(e, "learner-", func(m *commandpb.MintToken) { m.Learner = true })
	l.mint(e, "expires-", func(m *commandpb.MintToken) { m.Expires, m.Uses = l.time+7_000_000_000, 0 })
	tests := []struct {
		token, key string
		learner    bool
		want       error
	}{
		{"absent--", "a", false, model.ErrTokenUnknown},
		{"standing", "", false, model.ErrMemberKey},
		{"learner-", "b", false, model.ErrTokenLearner},
		{"learner-", "b", true, nil},
		{"expires-", "c", false, nil}, // six seconds after the token was created
		{"expires-", "d", false, model.ErrTokenExpired},
	}
	for _, test := range tests {
		if r := l.use(e, test.token, test.key, test.learner); !errors.Is(r.Err, test.want) || (r.Node != 0) != (test.want == nil) {
			t.Errorf("%s by %q: got %v, want %v", test.token, test.key, r.Err, test.want)
		}
	}
	if r := l.mint(e, "learner-", func(m *commandpb.MintToken) { m.Key[0] = 1 }); !errors.Is(r.Err, model.ErrTokenExists) {
		t.Errorf("the same id with another key: %v", r.Err)
	}
	if r := l.mint(e, "standing", func(m *commandpb.MintToken) { m.Standing = true }); r.Err != nil {
		t.Errorf("the same token again: %v", r.Err)
	}
	l.mint(e, "standin2", func(m *commandpb.MintToken) { m.Standing, m.Uses = true, 0 })
	if r := l.use(e, "standing", "f", false); !errors.Is(r.Err, model.ErrTokenUnknown) {
		t.Errorf("the replaced standing token: %v", r.Err)
	}
}

// configuration adds a configuration with the given number of voters.
func (l *log) configuration(voters int) {
	l.t.Helper()
	var c raft.Configuration
	for id := range raft.ID(voters) {
		c.Voters = append(c.Voters, id+1)
	}
	data, err := c.AppendBinary(nil)
	if err != nil {
		l.t.Fatal(err)
	}
	l.add(raft.EntryConfiguration, data)
}

// The third voter sets the expiration time of the standing token once. If the clock was wrong then, SetTime corrects
// it. Neither Recover nor an entry that ends the transaction of its batch changes the time.
func TestStandingToken(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.must(e, "create table t(a unique)")
	expires := func() int64 {
		token, _ := e.Token([8]byte([]byte("standing")))
		return token.Expires
	}
	l.configuration(2)
	if l.apply(e); expires() != 0 {
		t.Errorf("with two voters it expires at %d", expires())
	}
	right := l.time
	l.time += int64(years)
	l.script("select 1")
	l.configuration(3)
	want := l.time + int64(system.StandingLifetime)
	l.script("insert or rollback into t values(1), (1)")
	l.configuration(4)
	if l.apply(e); expires() != want {
		t.Errorf("it expires at %d, want %d", expires(), want)
	}
	l.time = right
	l.setTime()
	want = l.time + int64(system.StandingLifetime)
	l.command(&commandpb.Command{Body: &commandpb.Command_Recover{Recover: &commandpb.Recover{Epoch: "1-0123456789abcdef",
		Survivor: &commandpb.Member{Id: 1, PublicKey: []byte("survivor")}}}})
	l.configuration(1)
	l.configuration(3)
	if l.apply(e); expires() != want {
		t.Errorf("with the right time it expires at %d, want %d", expires(), want)
	}
	if r := l.use(e, "standing", "a", false); r.Err != nil {
		t.Errorf("within its day: %v", r.Err)
	}
	l.time = want
	if r := l.use(e, "standing", "b", false); !errors.Is(r.Err, model.ErrTokenExpired) {
		t.Errorf("after its day: %v", r.Err)
	}
	if r := l.use(e, "standing", "a", false); r.Err != nil {
		t.Errorf("an admitted node asks again with the expired token: %v", r.Err)
	}
}

func TestRevokeToken(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.mint(e, "revoked-", nil)
	for _, want := range []error{nil, model.ErrTokenUnknown} {
		l.command(&commandpb.Command{Body: &commandpb.Command_RevokeToken{RevokeToken: &commandpb.RevokeToken{Id: []byte("revoked-")}}})
		if r := l.apply(e)[0]; !errors.Is(r.Err, want) {
			t.Errorf("revoking it: got %v, want %v", r.Err, want)
		}
	}
	if r := l.use(e, "revoked-", "a", false); !errors.Is(r.Err, model.ErrTokenUnknown) {
		t.Errorf("joining with it: %v", r.Err)
	}
}

// If there are MaxTokens, a new token replaces those that are used up or expired. It is refused if all can still be
// used. A standing token replaces all others.
func TestMaxTokens(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	for i := range model.MaxTokens - 1 {
		if r := l.mint(e, fmt.Sprintf("token%03d", i), nil); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	if r := l.mint(e, "too many", nil); !errors.Is(r.Err, model.ErrTooManyTokens) || len(e.Tokens()) != model.MaxTokens {
		t.Errorf("token %d: %v; there are %d", model.MaxTokens+1, r.Err, len(e.Tokens()))
	}
	l.use(e, "token007", "key", false)
	if r := l.mint(e, "new one ", nil); r.Err != nil || len(e.Tokens()) != model.MaxTokens {
		t.Errorf("after one was used up: %v; there are %d", r.Err, len(e.Tokens()))
	}
	l.mint(e, "rotated ", func(m *commandpb.MintToken) { m.Standing, m.Uses, m.Maker = true, 0, "ann" })
	if all := e.Tokens(); len(all) != 1 || string(all[0].ID[:]) != "rotated " || all[0].Maker != "ann" || all[0].Created != l.time {
		t.Errorf("after a rotation there are %+v", all)
	}
}
