package db

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/access"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// errRightLost ends a session whose user has a lower role than before.
var errRightLost = errors.New("the user's rights have changed")

// errCatchingUp means that this node cannot decide yet whether a credential is valid.
var errCatchingUp = errors.New("this node is catching up")

// role returns the session's current role, or 0 if it has none.
func (s *session) role() identity.Role {
	role, _ := s.node.access.Role(&s.account) // the role is 0 after an error
	return role
}

// authenticate determines the account of the session. A node whose log is behind may not contain a new user or token
// yet. Therefore it catches up with the leader before it refuses a login. If that takes long, it says so.
func (s *session) authenticate(ctx context.Context, hello *sqlpb.Hello) *fault.Error {
	switch behalf := hello.OnBehalf; {
	case behalf != nil:
		s.account = access.AccountOf(behalf)
		s.account.Member = s.peer
	case s.relayed:
		s.account = access.Account{Name: s.principal.Name, Fixed: identity.RoleAdmin, Member: s.peer, Own: true}
	case len(hello.Token) > 0:
		s.account = access.Account{Token: identity.UserTokenHash(hello.Token)}
	case s.principal.Name == "":
		return fault.Denied("%v", access.ErrNoCredential)
	default:
		s.account = access.Account{Name: s.principal.Name, Fixed: s.principal.Role, Issued: s.principal.Issued}
	}
	err := s.node.access.Resolve(&s.account)
	if err != nil {
		err = s.resolveAfterCatchUp(ctx, err)
	}
	if err == errCatchingUp {
		return s.node.progress.CatchingUp()
	}
	if err != nil {
		s.auditLogin(err)
		return fault.Denied("access denied for %s: %v", s.account.Shown(), err)
	}
	if err := s.limits.Admit(s.account.Name, s.role() == identity.RoleAdmin); err != nil {
		return fault.Busy(err.Error())
	}
	return nil
}

// resolveAfterCatchUp calls resolve again after the node has caught up with the leader. err is the result of the first
// call. It is final if too many logins from the client's address have failed. The result is errCatchingUp if the
// node lacks entries that may contain the credential. That is not a failed login.
func (s *session) resolveAfterCatchUp(ctx context.Context, err error) error {
	n, catchUp := s.node, s.node.progress.CatchUpBriefly
	if s.relayed { // the client cannot choose another leader
		catchUp = n.cluster.CatchUp
	} else if n.progress.IsCatchingUp() {
		return errCatchingUp
	}
	if limit := s.limits.LoginFails(); limit != nil {
		if n.progress.LacksEntries() { // the limit includes the logins that are waiting
			return errCatchingUp
		}
		return fmt.Errorf("%w (%w)", err, limit)
	}
	if n.cluster.AtLeader(ctx, func(raft.ID, raft.Term) *fault.Error { return catchUp(ctx) }) == nil {
		err = s.node.access.Resolve(&s.account)
	} else if n.progress.LacksEntries() {
		err = errCatchingUp
	}
	if err == nil || err == errCatchingUp {
		s.limits.LoginSucceeds()
	}
	return err
}

// watchUsers ends the sessions of accounts that lose their rights, as soon as this node has applied the entry that
// revokes them, or when they expire.
func (n *Node) watchUsers(ctx context.Context) {
	var judged *engine.Users
	expires := int64(0)
	n.cluster.Poll(ctx, func() bool {
		users, now := n.engine.Users(), n.clock.Now().UnixNano()
		if users != judged || now >= expires {
			judged, expires = users, users.NextExpiry(now)
			n.endRevoked()
		}
		return false
	})
}

// endRevoked ends the sessions whose users have a lower role than at their start, and those that a removed member
// relays.
func (n *Node) endRevoked() {
	for _, s := range n.sessions.all() {
		role, err := n.access.UserRole(&s.account)
		if err != nil || role < identity.Role(s.lastRole.Load()) || s.role() == 0 {
			s.stop(errRightLost)
			s.stream.Cancel(revokedCode)
			continue
		}
		s.lastRole.Store(uint32(role))
	}
}

// A session ID has 16 bytes:
//
//	0–7    creation time in Unix nanoseconds, by the cluster's clock
//	8–11   random part, which is displayed
//	12–15  hash of the user's name and the bytes before
//
// The hash prevents that another user resumes the session.
//
// A write with a key of the client has a session ID of its own, in which a hash of the key replaces time and random part.
// Its first bit is set.

// newSessionID returns a new session ID. Its first half is the cluster's age, so that the ID alone shows whether a
// session is older than another. A node that has applied few entries uses the age that its peers report.
func (n *Node) newSessionID(user string) (id [16]byte) {
	binary.BigEndian.PutUint64(id[:8], uint64(n.clock.Age()))
	binary.BigEndian.PutUint32(id[8:], rand.Uint32())
	return withUserHash(user, id)
}

// keySessionID returns the session ID of a write that a user has given a key.
func keySessionID(user, key string) (id [16]byte) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s%s", len(user), user, key))
	copy(id[:12], sum[:])
	id[0] |= 0x80
	return withUserHash(user, id)
}

// withUserHash returns id with the user's hash as its last 4 bytes.
func withUserHash(user string, id [16]byte) [16]byte {
	sum := sha256.Sum256(append(id[:12:12], user...))
	copy(id[12:], sum[:])
	return id
}

// shownID returns the part of a session ID that is displayed.
func shownID(id [16]byte) string { return hex.EncodeToString(id[8:12]) }
