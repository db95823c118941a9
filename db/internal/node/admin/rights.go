package admin

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// rights contains all that decides which verbs a session may use.
type rights struct {
	user string
	// role is that of the session. It is below userRole if the client's node is a learner. Both are 0 after a
	// revocation.
	role, userRole identity.Role
	database       string  // to which the user is bound, or ""
	node           raft.ID // to which the client is connected
	relayed        bool    // the session comes from a member
	own            bool    // and is that of the member itself
	atLearner      bool    // this node has no vote
}

func (c *caller) rights() rights {
	s, access := c.session, c.admin.access
	userRole, _ := access.UserRole(&s.Account) // the role is 0 after an error
	return rights{
		user: s.Account.Name, role: s.Role(), userRole: userRole, database: access.Bound(&s.Account),
		node: cmp.Or(s.Account.Member, c.admin.self.Node), relayed: s.Relayed, own: s.Account.Own,
		atLearner: !c.admin.replica.Status().Configuration.Voter(c.admin.self.Node),
	}
}

// permit returns the verb with a name, or why the session may not use it with these arguments.
func (r rights) permit(name string, args []string) (verb, *fault.Error) {
	v, known := Verbs[name]
	v.leader = v.leader || v.voter && r.atLearner
	switch {
	case !known || v.peers && !r.relayed:
		return v, fault.Protocol("%.64q is not a command of this node", name)
	case r.database != "" && !v.bound:
		return v, fault.Denied("this command concerns the whole cluster, but %s is bound to the database %q: "+
			"use a user that was added with --database '*'", r.user, r.database)
	case r.role < v.Role && !(v.Learner && r.own && r.role > 0):
		return v, r.roleError(name, v)
	case len(args) < v.Minimum || len(args) > v.maximum:
		return v, fault.Protocol("%s takes %d to %d arguments, not %d", name, v.Minimum, v.maximum, len(args))
	case !v.bytes && slices.ContainsFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }):
		return v, fault.Protocol("the arguments of %s must be valid UTF-8", name)
	}
	return v, nil
}

// roleError returns the error for a role that does not suffice. If the user's role would suffice, and only the learner
// to which the client is connected limits it, the error permits a retry on another node, unless the verb concerns the
// learner itself.
func (r rights) roleError(name string, v verb) *fault.Error {
	if r.userRole == 0 {
		return fault.Denied("%s needs role %s, but the access of %s has ended", name, v.Role, r.user)
	}
	if r.userRole < v.Role {
		return fault.Denied("%s needs role %s, but %s has role %s", name, v.Role, r.user, r.role)
	}
	refused := fault.Denied("%s needs role %s, but node %d is a learner, through which clients have at most role %s "+
		"(cluster.learner_role): connect to a voter", name, v.Role, r.node, r.role)
	if v.leader || r.relayed {
		refused.Retry = sqlpb.Retry_RETRY_SAME
	}
	return refused
}
