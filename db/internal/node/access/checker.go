package access

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Config contains what a Checker depends on.
type Config struct {
	Clock   *cluster.Clock
	Cluster *cluster.Cluster
	Engine  *engine.Engine
	Log     *slog.Logger
	Replica *replica.Replica
	Self    datadir.Node
}

// Checker determines the rights of accounts, and writes the audit log.
type Checker struct {
	clock   *cluster.Clock
	cluster *cluster.Cluster
	engine  *engine.Engine
	log     *slog.Logger
	replica *replica.Replica
	self    datadir.Node

	logins logins
}

// New returns a Checker. It starts no goroutine.
func New(c Config) *Checker {
	return &Checker{
		clock: c.Clock, cluster: c.Cluster, engine: c.Engine, log: c.Log, replica: c.Replica, self: c.Self,
	}
}

// Reasons why an account has no rights.
var (
	ErrNoCredential = errors.New("the client presented neither a certificate nor a token")
	errUnknownUser  = errors.New("there is no such user: an administrator can add it with `rsqld user add`")
	errDisabledUser = errors.New("the user is disabled or has expired")
	errRevoked      = errors.New("the credential was revoked or has expired: an administrator can create a new one with `rsqld user token`")
	// The cluster forgets the tokens of `rsqld user revoke`, so it cannot tell them from those of another cluster.
	errUnknownToken = errors.New("the token is unknown to this cluster: it belongs to another one, unless its user " +
		"was revoked or removed; if this node has started without its disk, it may have founded a new cluster; " +
		"otherwise an administrator can create a new token with `rsqld user token`")
)

// Role returns the current role of an account. The error is the reason why it has none.
func (ch *Checker) Role(a *Account) (identity.Role, error) {
	role, err := ch.UserRole(a)
	if err != nil {
		return 0, err
	}
	if a.Member == 0 {
		return min(role, ch.localRole()), nil
	}
	most, err := ch.peerRole(a.Member)
	return min(role, most), err
}

// localRole returns the maximum role of the clients that are connected to this node. The default of
// cluster.learner_role limits only the requests that a learner relays, so that administrators can take backups there.
func (ch *Checker) localRole() identity.Role {
	if ch.engine.LearnerRoleIsSet() && !ch.replica.Status().Configuration.Voter(ch.self.Node) {
		return identity.StoredRole(ch.engine.LearnerRole())
	}
	return identity.RoleAdmin
}

// UserRole is Role without the limit for the member to which the client is connected.
func (ch *Checker) UserRole(a *Account) (identity.Role, error) {
	if a.Fixed != 0 {
		return a.Fixed, nil
	}
	users := ch.engine.Users()
	over := func(expires int64) bool { return expires != 0 && ch.clock.Now().UnixNano() >= expires }
	most := identity.RoleAdmin
	if a.Token != [32]byte{} {
		token, known := users.Token(a.Token)
		if !known || over(token.Expires) || token.User != a.Name {
			return 0, errRevoked
		}
		if token.Role != 0 {
			most = identity.StoredRole(token.Role)
		}
	}
	user, known := users.Get(a.Name)
	switch {
	case !known:
		return 0, errUnknownUser
	case user.Disabled || over(user.Expires):
		return 0, errDisabledUser
	case a.Token == [32]byte{} && a.Issued < user.Since, user.Database != a.database: // the name belongs to another user now
		return 0, errRevoked
	}
	return min(identity.StoredRole(user.Role), most), nil
}

// The certificate of a node proves its identity, but no rights. The table of members determines the rights for each
// request.

// peerRole returns the maximum role of requests that a node relays: admin for a voter, cluster.learner_role for a
// learner. It returns an error for a node that is not a known member. Such a node may still be a new member if this
// node is behind, so the consensus core handles its messages by its own rules.
func (ch *Checker) peerRole(id raft.ID) (identity.Role, error) {
	if _, known := ch.cluster.Member(id); !known {
		return 0, fmt.Errorf("node %d is not a member of the cluster according to node %d", id, ch.self.Node)
	}
	if ch.replica.Status().Configuration.Voter(id) {
		return identity.RoleAdmin, nil
	}
	return identity.StoredRole(ch.engine.LearnerRole()), nil
}

// Resolve sets the account's name to the user of its token, and binds it to the user's database. It returns the reason why the
// account has no rights.
func (ch *Checker) Resolve(a *Account) error {
	if a.Name == "" {
		token, known := ch.engine.Users().Token(a.Token)
		if !known {
			return errUnknownToken
		}
		a.Name = token.User
	}
	if user, known := ch.engine.Users().Get(a.Name); known && a.Fixed == 0 {
		a.database = user.Database
	}
	_, err := ch.Role(a)
	return err
}

// Bound returns the name of the only database that a resolved account may use, or "" if it may use all. The result does not change
// when the user is removed.
func (ch *Checker) Bound(a *Account) string { return a.database }

// MayRead returns an error if an account has no right to read. If the user has the right, the node that relays the
// session was removed from the cluster. The error then tells the client to retry on another node.
func (ch *Checker) MayRead(a *Account) *fault.Error {
	if role, _ := ch.Role(a); role >= identity.RoleRead {
		return nil
	}
	if role, _ := ch.UserRole(a); role >= identity.RoleRead {
		return &fault.Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: sqlpb.Retry_RETRY_SAME,
			Message: fmt.Sprintf("node %d is not a member of the cluster; connect to another node", a.Member)}
	}
	return fault.Denied("%s may not read: that needs the role read", a.Name)
}
