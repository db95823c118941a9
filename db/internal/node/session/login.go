package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// errRightLost ends a session whose user has a lower role than before.
var errRightLost = errors.New("the user's rights have changed")

// errCatchingUp means that this node cannot decide yet whether a credential is valid.
var errCatchingUp = errors.New("this node is catching up")

// readHello reads the first frame.
func (s *Session) readHello() (*sqlpb.Hello, *fault.Error) {
	var frame sqlpb.ClientFrame
	if err := s.stream.Recv(&frame); err != nil {
		if s.server.life.Context().Err() != nil {
			return nil, fault.ShuttingDown()
		}
		return nil, fault.Protocol("reading the first frame: %v", err)
	}
	hello := frame.GetHello()
	switch {
	case hello == nil:
		return nil, fault.Protocol("the first frame of a session must be hello")
	case hello.Version == 0:
		return nil, fault.Protocol("hello names no version of the session protocol; this node supports version %d", cluster.ProtocolVersion)
	case hello.Version > cluster.ProtocolVersion:
		return nil, fault.Protocol("the client speaks version %d of the session protocol and this node version %d: use an older client or a newer node",
			hello.Version, cluster.ProtocolVersion)
	case len(hello.Client) > maxClientName:
		return nil, fault.Protocol("the client's name has %d bytes and may have %d", len(hello.Client), maxClientName)
	case hello.OnBehalf != nil && !s.Relayed:
		return nil, fault.Denied("only a member of the cluster may relay the requests of a client")
	}
	return hello, checkLevel(hello.Level)
}

// initialize authenticates the client and sets the properties of the session from hello.
func (s *Session) initialize(ctx context.Context, hello *sqlpb.Hello) (refused *fault.Error) {
	if refused := s.authenticate(ctx, hello); refused != nil {
		return refused
	}
	role, _ := s.server.access.UserRole(&s.Account) // authenticate has checked the error
	s.lastRole.Store(uint32(role))
	switch len(hello.Session) {
	case 0:
		s.id = s.server.newSessionID(s.Account.Name)
	case len(s.id):
		s.id = [16]byte(hello.Session)
		if s.id != withUserHash(s.Account.Name, s.id) {
			return fault.Denied("the session is not one of %s: open a new one", s.Account.Name)
		}
	default:
		return fault.Protocol("a session id has 16 bytes, not %d", len(hello.Session))
	}
	s.level, s.client = cmp.Or(hello.Level, sqlpb.Level_LEVEL_SESSION), hello.Client
	s.binding, refused = s.server.bind(ctx, &s.Account, hello)
	return refused
}

// Role returns the session's current role, or 0 if it has none.
func (s *Session) Role() identity.Role {
	role, _ := s.server.access.Role(&s.Account) // the role is 0 after an error
	return role
}

// MayWrite implements store.Owner.
func (s *Session) MayWrite() *fault.Error {
	role := s.Role()
	if role >= identity.RoleWrite {
		return nil
	}
	refused := fault.ReadOnly("role %s of %s may not write", role, s.Account.Name)
	if user, err := s.server.access.UserRole(&s.Account); err == nil && user >= identity.RoleWrite {
		refused.Message += " through a learner (cluster.learner_role): connect to a voter"
		refused.Retry = sqlpb.Retry_RETRY_SAME
	}
	return refused
}

// authenticate determines the account of the session. A node whose log is behind may not contain a new user or token
// yet. Therefore it catches up with the leader before it refuses a login. If that takes long, it says so.
func (s *Session) authenticate(ctx context.Context, hello *sqlpb.Hello) *fault.Error {
	switch behalf := hello.OnBehalf; {
	case behalf != nil:
		s.Account = access.AccountOf(behalf)
		s.Account.Member = s.Peer
	case s.Relayed:
		s.Account = access.Account{Name: s.principal.Name, Fixed: identity.RoleAdmin, Member: s.Peer, Own: true}
	case len(hello.Token) > 0:
		s.Account = access.Account{Token: identity.UserTokenHash(hello.Token)}
	case s.principal.Name == "":
		return fault.Denied("%v", access.ErrNoCredential)
	default:
		s.Account = access.Account{Name: s.principal.Name, Fixed: s.principal.Role, Issued: s.principal.Issued}
	}
	err := s.server.access.Resolve(&s.Account)
	if err != nil {
		err = s.resolveAfterCatchUp(ctx, err)
	}
	if err == errCatchingUp {
		return s.server.progress.CatchingUp()
	}
	if err != nil {
		s.auditLogin(err)
		return fault.Denied("access denied for %s: %v", s.Account.Shown(), err)
	}
	bound := s.server.access.Bound(&s.Account)
	s.limits.Bind(bound)
	administers := s.Role() == identity.RoleAdmin && bound == ""
	if err := s.limits.Admit(s.Account.Name, administers); err != nil {
		return fault.Busy(err.Error())
	}
	return nil
}

// resolveAfterCatchUp calls Checker.Resolve again after the node has caught up with the leader. err is the result of the first
// call. It is final if too many logins from the client's address have failed. The result is errCatchingUp if the
// node lacks entries that may contain the credential. That is not a failed login.
func (s *Session) resolveAfterCatchUp(ctx context.Context, err error) error {
	sv, catchUp := s.server, s.server.progress.CatchUpBriefly
	if s.Relayed { // the client cannot choose another leader
		catchUp = sv.cluster.CatchUp
	} else if sv.progress.IsCatchingUp() {
		return errCatchingUp
	}
	if limit := s.limits.LoginFails(); limit != nil {
		if sv.progress.LacksEntries() { // the limit includes the logins that are waiting
			return errCatchingUp
		}
		return fmt.Errorf("%w (%w)", err, limit)
	}
	if sv.cluster.AtLeader(ctx, func(raft.ID, raft.Term) *fault.Error { return catchUp(ctx) }) == nil {
		err = s.server.access.Resolve(&s.Account)
	} else if sv.progress.LacksEntries() {
		err = errCatchingUp
	}
	if err == nil || err == errCatchingUp {
		s.limits.LoginSucceeds()
	}
	return err
}

// auditLogin logs the login of a client. The node that relays a session has logged it.
func (s *Session) auditLogin(why error) {
	if !s.Relayed {
		s.server.access.AuditLogin(&s.Account, s.remote, why)
	}
}

// MonitorUsers ends the sessions of accounts that lose their rights, as soon as this node has applied the entry that
// revokes them, or when they expire.
func (sv *Server) MonitorUsers(ctx context.Context) {
	var judged *system.Users
	expires := int64(0)
	sv.cluster.Poll(ctx, func() bool {
		users, now := sv.databases.Default().Users(), sv.clock.Now().UnixNano()
		if users != judged || now >= expires {
			judged, expires = users, users.NextExpiry(now)
			sv.endRevoked()
		}
		return false
	})
}

// droppedGrace is how long a session remains open after its user was removed together with its database. It executes nothing
// meanwhile, and tells its client the reason.
const droppedGrace = 10 * time.Second

// endRevoked ends the sessions whose users have a lower role than at their start, and those that a removed member
// relays.
func (sv *Server) endRevoked() {
	for _, s := range sv.open.all() {
		role, err := sv.access.UserRole(&s.Account)
		before := identity.Role(s.lastRole.Swap(uint32(role)))
		end := func() {
			s.stop(errRightLost)
			s.stream.Cancel(revokedCode)
		}
		switch {
		case err == nil && role >= before && s.Role() != 0:
		case !s.store.IsDropped():
			end()
		case before != 0:
			time.AfterFunc(droppedGrace, end)
		}
	}
}
