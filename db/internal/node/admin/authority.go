package admin

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/member"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
)

// authorityKey implements the verb by which a voter requests the key of the newest authority after it missed a
// rotation. The key is sent as an offer and not in the result.
func (c *caller) authorityKey(ctx context.Context, _ raft.Term, _ []string) (*session.Table, *fault.Error) {
	if !c.session.Account.Own || !c.admin.replica.Status().Configuration.Voter(c.session.Peer) {
		return nil, fault.Denied("only voters receive the authority's key, and node %d is not a voter", c.session.Peer)
	}
	return &session.Table{}, c.admin.trust.SendKey(ctx, c.session.Peer)
}

// rotate implements the verb that replaces the cluster's authority. Its arguments are "begin REQUEST" or "finish
// [force]". REQUEST identifies the rotation by 16 bytes in hexadecimal digits. A repeated request only waits for the
// members.
func (c *caller) rotate(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	var failed *fault.Error
	switch request, err := hex.DecodeString(args[len(args)-1]); {
	case args[0] == "begin" && err == nil && len(request) == command.RequestBytes:
		failed = c.admin.trust.BeginRotation(ctx, term, request)
	case args[0] == "finish" && (len(args) == 1 || args[1] == "force"):
		failed = c.admin.trust.FinishRotation(ctx, term, len(args) == 2)
	default:
		failed = fault.Protocol("the arguments of rotate are begin and %d hexadecimal digits, or finish, or finish force", 2*command.RequestBytes)
	}
	if failed != nil {
		return nil, failed
	}
	return c.admin.awaitAuthorities(ctx), nil
}

// rotationTimeout limits the wait for members after a change of the authorities.
const rotationTimeout = 5 * time.Second

// awaitAuthorities waits until every connected member trusts the authorities that this node knows and presents a
// certificate of the newest one. It returns the state of each member.
func (ad *Admin) awaitAuthorities(ctx context.Context) *session.Table {
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	type progress struct {
		ID    raft.ID `column:"id"`
		Name  string  `column:"name"`
		State string  `column:"state"`
	}
	return rows.Encode(task.InParallel(ad.cluster.Members(), func(m cluster.Member) progress {
		return progress{m.ID, m.Name, ad.awaitMember(ctx, m.ID)}
	})...)
}

// settleAuthorities waits for the members while a rotation is in progress: a client whose credential belongs to the new
// authority accepts only nodes that present a certificate of that authority.
func (ad *Admin) settleAuthorities(ctx context.Context) {
	if len(ad.engine.Authorities()) > 1 {
		ad.awaitAuthorities(ctx)
	}
}

// awaitMember waits for one member, and returns its state. A member that replaces its certificate, and a leader that has
// just started, need a moment to connect.
func (ad *Admin) awaitMember(ctx context.Context, id raft.ID) string {
	for connected := time.Now(); ; {
		if id == ad.self.Node || ad.endpoint.Connected(id) {
			connected = time.Now()
		} else if time.Since(connected) > ad.cluster.AnswerTimeout(member.ProgressTimeout) {
			return "unreachable: it will follow after it reconnects"
		}
		known, err := ad.trust.Authorities()
		if err == nil && ad.authoritiesOf(ctx, id) == known.String() {
			return "ready"
		}
		if !task.Sleep(ctx, cluster.PollInterval) {
			return "not ready: see its log"
		}
	}
}

// authoritiesOf returns the authorities that a member uses, or "" if they are unknown.
func (ad *Admin) authoritiesOf(ctx context.Context, id raft.ID) string {
	if id == ad.self.Node {
		return ad.trust.AuthoritiesInUse()
	}
	used, _ := cluster.QueryOne[authoritiesInUse](ctx, ad.cluster, id, "authority") // it is empty after an error
	return used.Text
}

type authoritiesInUse struct {
	Text string `column:"authorities"`
}

// authority implements the verb by which a member queries the authorities that this node uses.
func (c *caller) authority(context.Context, raft.Term, []string) (*session.Table, *fault.Error) {
	return rows.Encode(authoritiesInUse{c.admin.trust.AuthoritiesInUse()}), nil
}
