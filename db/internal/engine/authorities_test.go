package engine

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

func (l *log) trust(e *Engine, number uint64, request string) *model.Result {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_TrustAuthority{TrustAuthority: &commandpb.TrustAuthority{Authority: &commandpb.Authority{
		Number: number, Certificate: fmt.Appendf(nil, "authority %d", number), Bridge: []byte("bridge"), Request: fmt.Appendf(nil, "%-16s", request)}}}})
	return l.apply(e)[0]
}

func (l *log) retire(e *Engine, successor uint64, force bool) *model.Result {
	l.t.Helper()
	l.command(&commandpb.Command{Body: &commandpb.Command_RetireAuthority{RetireAuthority: &commandpb.RetireAuthority{Successor: successor, Force: force}}})
	return l.apply(e)[0]
}

// issue adds a credential of a user: a token, or a certificate if token is empty.
func (l *log) issue(e *Engine, action commandpb.SetUser_Action, user, token, label string) *model.Result {
	l.t.Helper()
	change := &commandpb.SetUser{Action: action, User: &commandpb.User{Name: user, Role: model.RoleWrite}, Certificate: token == ""}
	if token != "" {
		change.Token = &commandpb.UserToken{Hash: fmt.Appendf(nil, "%-32s", token), Label: label}
	}
	l.command(&commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: change}})
	return l.apply(e)[0]
}

func numbers(e *Engine) (list []uint64) {
	for _, a := range e.Authorities() {
		list = append(list, a.Number)
	}
	return list
}

// Two successive authorities are trusted until the older one is retired. Each step can be repeated.
func TestAuthorities(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	expect := func(what string, r *model.Result, refusal error, trusted string) {
		t.Helper()
		if !errors.Is(r.Err, refusal) || fmt.Sprint(numbers(e)) != trusted {
			t.Errorf("%s: %v, trusted %v; want %v, %s", what, r.Err, numbers(e), refusal, trusted)
		}
	}
	expect("the next but one", l.trust(e, 3, "a"), model.ErrAuthority, "[1]")
	expect("the successor", l.trust(e, 2, "a"), nil, "[2 1]")
	expect("the same request", l.trust(e, 2, "a"), nil, "[2 1]")
	expect("a second replacement", l.trust(e, 3, "b"), model.ErrRotating, "[2 1]")
	expect("another leader's", l.trust(e, 2, "b"), model.ErrRotating, "[2 1]")
	expect("retiring the successor", l.retire(e, 3, true), model.ErrAuthority, "[2 1]")
	expect("retiring", l.retire(e, 2, true), nil, "[2]")
	expect("retiring again", l.retire(e, 2, false), nil, "[2]")
	expect("the same request, late", l.trust(e, 2, "a"), nil, "[2]")
	expect("one that was replaced meanwhile", l.trust(e, 2, "c"), model.ErrAuthority, "[2]")
	if a := e.Authorities()[0]; string(a.Certificate) != "authority 2" || string(a.Bridge) != "bridge" || a.Entry == 0 {
		t.Errorf("authority %+v", a)
	}
}

// The old authority cannot be retired while it has issued credentials that were not replaced. Its retirement
// invalidates all of its credentials.
func TestStaleCredentials(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.issue(e, commandpb.SetUser_ACTION_CREATE, "shop", "old", "")
	l.issue(e, commandpb.SetUser_ACTION_TOKEN, "shop", "old ci", "ci")
	l.issue(e, commandpb.SetUser_ACTION_CREATE, "ann", "", "")
	since := l.trust(e, 2, "a").Index
	bound := func() string { return fmt.Sprint(e.Users().IssuedBefore(e.Authorities()[0].Entry, 0)) }
	if got := bound(); got != "map[admin:[certificate] ann:[certificate] shop:[token token ci]]" {
		t.Errorf("bound: %s", got)
	}
	if r := l.retire(e, 2, false); r.Err == nil || !strings.Contains(r.Err.Error(), "; admin: certificate; ann: certificate; shop: token, token ci; replace each") {
		t.Errorf("retiring with old credentials: %v", r.Err)
	}
	l.issue(e, commandpb.SetUser_ACTION_TOKEN, "shop", "new", "")
	l.issue(e, commandpb.SetUser_ACTION_TOKEN, "ann", "", "")
	if got := bound(); got != "map[admin:[certificate] shop:[token ci]]" {
		t.Errorf("bound after two were replaced: %s", got)
	}
	l.issue(e, commandpb.SetUser_ACTION_TOKEN, "admin", "", "")
	l.issue(e, commandpb.SetUser_ACTION_TOKEN, "shop", "new ci", "ci")
	if r := l.retire(e, 2, false); r.Err != nil {
		t.Errorf("retiring when all were replaced: %v", r.Err)
	}
	for name, there := range map[string]bool{"old": false, "old ci": false, "new": true, "new ci": true} {
		if _, known := e.Users().Token([32]byte(fmt.Appendf(nil, "%-32s", name))); known != there {
			t.Errorf("token %q is known: %t", name, known)
		}
	}
	if ann, _ := e.Users().Get("ann"); ann.Certified <= since {
		t.Errorf("ann's new certificate is forgotten: %+v", ann)
	}
}

// An expired token does not prevent the retirement, and --force discards the remaining credentials.
func TestForcedRetirement(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.issue(e, commandpb.SetUser_ACTION_CREATE, "ann", "", "")
	l.trust(e, 2, "a")
	if r := l.retire(e, 2, true); r.Err != nil {
		t.Fatal(r.Err)
	}
	if l.trust(e, 3, "b"); fmt.Sprint(e.Users().IssuedBefore(e.Authorities()[0].Entry, 0)) != "map[admin:[certificate]]" {
		t.Errorf("a credential that was given up is bound to the next authority: %v", e.Users().IssuedBefore(e.Authorities()[0].Entry, 0))
	}
}

// Members returns the index of the last configuration in which each node was a voter. The keys of removed nodes are
// kept.
func TestVoted(t *testing.T) {
	t.Parallel()
	e, l := founded(t)
	l.mint(e, "token--1", nil)
	two := l.use(e, "token--1", "key of n2", false).Node
	configure := func(voters ...raft.ID) raft.Index {
		t.Helper()
		data, err := raft.Configuration{Voters: voters}.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		entry := l.add(raft.EntryConfiguration, data)
		l.apply(e)
		return entry.ID.Index
	}
	if voted := e.Members()[1].Voted; voted != 0 {
		t.Errorf("a learner has voted in %d", voted)
	}
	configure(1, two)
	left := configure(1)
	configure(1)
	if m := e.Members(); m[1].Voted != left || m[0].Voted <= left {
		t.Errorf("members %+v, and node %d left at %d", m, two, left)
	}
	l.command(&commandpb.Command{Body: &commandpb.Command_SetMember{SetMember: &commandpb.SetMember{Removed: true, Member: &commandpb.Member{Id: uint64(two)}}}})
	if l.apply(e); string(e.MemberKey(two)) != "key of n2" || len(e.Members()) != 1 {
		t.Errorf("the key of a node that was removed: %q", e.MemberKey(two))
	}
}
