package db

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// account identifies the user of a session and the credential that authenticated it. It does not contain the user's
// rights: they are looked up in the cluster's users for each request, so that a revoked right has no effect on later
// requests.
type account struct {
	name string
	// fixed is the role of an account that does not depend on the cluster's users: that of a program that embeds the
	// node, of the holder of the authority's key, and of a member that sends its own requests. It is 0 for users.
	fixed identity.Role
	// token is the hash of the token's secret, or zero if the client presented a certificate. issued is the index of
	// the entry that issued the certificate.
	token  [32]byte
	issued raft.Index
	// member is the node that relays the session, or 0 if the client is connected to this node. own reports that
	// the requests are the member's own and not those of a client.
	member raft.ID
	own    bool
}

// Reasons why an account has no rights.
var (
	errNoCredential = errors.New("the client presented neither a certificate nor a token")
	errUnknownUser  = errors.New("there is no such user: an administrator can add it with `rsqld user add`")
	errDisabledUser = errors.New("the user is disabled or has expired")
	errRevoked      = errors.New("the credential was revoked or has expired: an administrator can create a new one with `rsqld user token`")
	errRightLost    = errors.New("the user's rights have changed")
)

// errCatchingUp means that this node cannot decide yet whether a credential is valid.
var errCatchingUp = errors.New("this node is catching up")

// roleOf returns the current role of an account. The error is the reason why it has none.
func (n *Node) roleOf(a *account) (identity.Role, error) {
	role, err := n.userRole(a)
	if err != nil {
		return 0, err
	}
	if a.member == 0 {
		return min(role, n.localRole()), nil
	}
	most, err := n.peerRole(a.member)
	return min(role, most), err
}

// localRole returns the maximum role of the clients that are connected to this node. The default of
// cluster.learner_role limits only the requests that a learner relays, so that administrators can take backups there.
func (n *Node) localRole() identity.Role {
	if n.engine.LearnerRoleIsSet() && !n.replica.Status().Configuration.Voter(n.self.Node) {
		return identity.Role(n.engine.LearnerRole())
	}
	return identity.RoleAdmin
}

// userRole is roleOf without the limit for the member to which the client is connected.
func (n *Node) userRole(a *account) (identity.Role, error) {
	if a.fixed != 0 {
		return a.fixed, nil
	}
	users := n.engine.Users()
	over := func(expires int64) bool { return expires != 0 && n.clock.Now().UnixNano() >= expires }
	most := identity.RoleAdmin
	if a.token != [32]byte{} {
		token, known := users.Token(a.token)
		if !known || over(token.Expires) || token.User != a.name {
			return 0, errRevoked
		}
		if token.Role != 0 {
			most = identity.Role(token.Role)
		}
	}
	user, known := users.Get(a.name)
	switch {
	case !known:
		return 0, errUnknownUser
	case user.Disabled || over(user.Expires):
		return 0, errDisabledUser
	case a.token == [32]byte{} && a.issued < user.Since:
		return 0, errRevoked
	}
	return min(identity.Role(user.Role), most), nil
}

// role returns the session's current role, or 0 if it has none.
func (s *session) role() identity.Role {
	role, _ := s.node.roleOf(&s.account) // the role is 0 after an error
	return role
}

// authenticate determines the account of the session. A node whose log is behind may not contain a new user or token
// yet. Therefore it catches up with the leader before it refuses a login. If that takes long, it says so.
func (s *session) authenticate(ctx context.Context, hello *sqlpb.Hello) *fault.Error {
	switch behalf := hello.OnBehalf; {
	case behalf != nil:
		s.account = accountOf(behalf)
		s.account.member = s.peer
	case s.relayed:
		s.account = account{name: s.principal.Name, fixed: identity.RoleAdmin, member: s.peer, own: true}
	case len(hello.Token) > 0:
		s.account = account{token: identity.UserTokenHash(hello.Token)}
	case s.principal.Name == "":
		return fault.Denied("%v", errNoCredential)
	default:
		s.account = account{name: s.principal.Name, fixed: s.principal.Role, issued: s.principal.Issued}
	}
	err := s.resolve()
	if err != nil {
		err = s.resolveAfterCatchUp(ctx, err)
	}
	if err == errCatchingUp {
		return s.node.progress.CatchingUp()
	}
	if err != nil {
		s.auditLogin(err)
		return fault.Denied("access denied for %s: %v", s.account.shown(), err)
	}
	if err := s.limits.Admit(s.account.name, s.role() == identity.RoleAdmin); err != nil {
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
		err = s.resolve()
	} else if n.progress.LacksEntries() {
		err = errCatchingUp
	}
	if err == nil || err == errCatchingUp {
		s.limits.LoginSucceeds()
	}
	return err
}

// resolve sets the account's name to the user of its token. It returns the reason why the account has no rights.
func (s *session) resolve() error {
	if s.account.name == "" {
		token, known := s.node.engine.Users().Token(s.account.token)
		if !known {
			return errRevoked
		}
		s.account.name = token.User
	}
	_, err := s.node.roleOf(&s.account)
	return err
}

// shown returns the name of the account for messages and logs.
func (a *account) shown() string { return cmp.Or(a.name, "the token") }

// accountOf returns the account of a session that a member relays.
func accountOf(p *sqlpb.Principal) account {
	a := account{name: p.Name, issued: raft.Index(p.Issued)}
	if len(p.Token) == len(a.token) {
		a.token = [32]byte(p.Token)
	}
	switch p.Role {
	case sqlpb.Role_ROLE_READ, sqlpb.Role_ROLE_WRITE, sqlpb.Role_ROLE_ADMIN:
		a.fixed = identity.Role(p.Role)
	}
	return a
}

// wire returns the account in the form that accountOf reads.
func (a *account) wire() *sqlpb.Principal {
	p := &sqlpb.Principal{Name: a.name, Role: sqlpb.Role(a.fixed), Issued: uint64(a.issued)}
	if a.token != [32]byte{} {
		p.Token = a.token[:]
	}
	return p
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
		role, err := n.userRole(&s.account)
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

// The certificate of a node proves its identity, but no rights. The table of members determines the rights for each
// request.

// peerRole returns the maximum role of requests that a node relays: admin for a voter, cluster.learner_role for a
// learner. It returns an error for a node that is not a known member. Such a node may still be a new member if this
// node is behind, so the consensus core handles its messages by its own rules.
func (n *Node) peerRole(id raft.ID) (identity.Role, error) {
	if _, known := n.cluster.Member(id); !known {
		return 0, fmt.Errorf("node %d is not a member of the cluster according to node %d", id, n.self.Node)
	}
	if n.replica.Status().Configuration.Voter(id) {
		return identity.RoleAdmin, nil
	}
	return identity.Role(n.engine.LearnerRole()), nil
}

// mayRead returns an error if the session has no right to read. If the user has the right, the node that relays the
// session was removed from the cluster. The error then tells the client to retry on another node.
func (s *session) mayRead() *fault.Error {
	if s.role() >= identity.RoleRead {
		return nil
	}
	if role, _ := s.node.userRole(&s.account); role >= identity.RoleRead {
		return &fault.Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: sqlpb.Retry_RETRY_SAME,
			Message: fmt.Sprintf("node %d is not a member of the cluster; connect to another node", s.account.member)}
	}
	return fault.Denied("%s may not read", s.account.name)
}
