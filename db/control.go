package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// verb is a command of the control protocol.
type verb struct {
	role    identity.Role // minimum role
	leader  bool          // runs on the leader; other nodes relay it
	peers   bool          // only members may use it
	learner bool          // learners may use it for themselves with any role
	audited bool          // the audit log contains it
	bytes   bool          // arguments may be any bytes; those of other verbs must be UTF-8
	repeats bool          // may be sent to the leader again after an unknown outcome
	minimum int           // number of arguments
	maximum int
	run     func(c *caller, ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error)
	// stream sends the result itself and returns its last frame. It is used if run is nil.
	stream func(c *caller, ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame
}

var verbs = map[string]verb{
	"nodes":         {role: identity.RoleRead, run: (*caller).nodes},
	"status":        {role: identity.RoleRead, run: (*caller).status},
	"time":          {role: identity.RoleRead, run: (*caller).time},
	"settime":       {audited: true, role: identity.RoleAdmin, leader: true, run: (*caller).setTime},
	"leader":        {role: identity.RoleRead, run: (*caller).leader},
	"health":        {role: identity.RoleRead, run: (*caller).health},
	"http":          {role: identity.RoleRead, peers: true, run: (*caller).http},
	"whoami":        {role: identity.RoleRead, run: (*caller).whoami},
	"statements":    {role: identity.RoleAdmin, run: (*caller).listStatements},
	"self":          {role: identity.RoleRead, run: (*caller).self},
	"transfer":      {audited: true, role: identity.RoleAdmin, leader: true, maximum: 1, run: (*caller).transfer},
	"promote":       {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*caller).promote},
	"demote":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*caller).demote},
	"replace":       {audited: true, role: identity.RoleAdmin, leader: true, minimum: 2, maximum: 2, run: (*caller).replace},
	"remove":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*caller).remove},
	"verify":        {role: identity.RoleAdmin, leader: true, run: (*caller).verify},
	"verified":      {role: identity.RoleRead, peers: true, minimum: 2, maximum: 2, run: (*caller).verified},
	"set":           {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: command.MaxSettings, run: (*caller).set},
	"token":         {audited: true, role: identity.RoleAdmin, leader: true, maximum: 3, run: (*caller).token},
	"user":          {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 8, run: (*caller).user},
	"rotate":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 2, run: (*caller).rotate},
	"authority":     {role: identity.RoleRead, peers: true, learner: true, run: (*caller).authority},
	"authority_key": {role: identity.RoleAdmin, peers: true, run: (*caller).authorityKey},
	"admit":         {bytes: true, role: identity.RoleAdmin, leader: true, peers: true, learner: true, minimum: 2, maximum: 2, run: (*caller).admit},
	"sessions":      {role: identity.RoleAdmin, run: (*caller).listSessions},
	"cancel":        {audited: true, role: identity.RoleAdmin, minimum: 1, maximum: 1, run: (*caller).cancelSession},
	"chain":         {role: identity.RoleRead, peers: true, minimum: 1, maximum: 1, run: (*caller).chain},
	"sessions_here": {role: identity.RoleAdmin, peers: true, run: (*caller).sessionsHere},
	"top_here":      {role: identity.RoleAdmin, peers: true, run: (*caller).statementsHere},
	"cancel_here":   {role: identity.RoleAdmin, peers: true, minimum: 1, maximum: 1, run: (*caller).cancelHere},
	"snapshot":      {role: identity.RoleAdmin, peers: true, learner: true, minimum: 1, maximum: 1, run: (*caller).snapshot},
	"extent":        {role: identity.RoleAdmin, peers: true, learner: true, run: (*caller).extent},
	"backup":        {audited: true, role: identity.RoleAdmin, maximum: 2, stream: (*caller).backup},
	"prepare":       {role: identity.RoleRead, minimum: 1, maximum: 1, stream: (*caller).prepare},
	"dump":          {audited: true, role: identity.RoleRead, maximum: 1 + maxDumpPatterns, stream: (*caller).dump},
	"changes":       {role: identity.RoleRead, maximum: 1 + maxDumpPatterns, stream: (*caller).changes},
	"upload":        {bytes: true, role: identity.RoleAdmin, leader: true, repeats: true, minimum: 2, maximum: 4, run: (*caller).upload},
	"restore":       {audited: true, role: identity.RoleAdmin, minimum: 2, maximum: 3, stream: (*caller).restore},
	"address-hints": {role: identity.RoleRead, peers: true, minimum: 1, maximum: 1, run: (*caller).addressHints},
	"watch":         {role: identity.RoleRead, peers: true, learner: true, stream: (*caller).watch},
	"trace":         {role: identity.RoleRead, peers: true, learner: true, minimum: 1, maximum: 1, run: (*caller).trace},
	"upgrade":       {audited: true, role: identity.RoleAdmin, leader: true, maximum: 1, run: (*caller).upgrade},
	"announce":      {role: identity.RoleAdmin, leader: true, peers: true, learner: true, minimum: 2, maximum: 2, run: (*caller).announce},
}

// control executes a Control and returns its last frame.
func (c *caller) control(ctx context.Context, request *sqlpb.Control) *sqlpb.ServerFrame {
	v, known := verbs[request.Verb]
	args := wire.ControlArgs(request)
	switch {
	case !known || v.peers && !c.session.Relayed:
		return fault.Frame(request.Id, fault.Protocol("%.64q is not a command of this node", request.Verb))
	case c.session.Role() < v.role && !(v.learner && c.session.Account.Own && c.session.Role() > 0):
		return fault.Frame(request.Id, c.roleError(request.Verb, v))
	case len(args) < v.minimum || len(args) > v.maximum:
		return fault.Frame(request.Id, fault.Protocol("%s takes %d to %d arguments, not %d", request.Verb, v.minimum, v.maximum, len(args)))
	case !v.bytes && slices.ContainsFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }):
		return fault.Frame(request.Id, fault.Protocol("the arguments of %s must be valid UTF-8", request.Verb))
	}
	if v.leader && c.session.InTransaction() {
		return c.session.ErrorFrame(request.Id, fault.Protocol("%s cannot run inside a transaction: commit it or roll it back first", request.Verb))
	}
	c.session.SetStatement("." + request.Verb)
	if v.stream != nil {
		last := v.stream(c, ctx, request.Id, args)
		if v.audited && last.GetError() == nil {
			c.session.Audit(request.Verb, subjectOf(request.Verb, args), 0)
		}
		return last
	}
	if !v.leader {
		return c.session.Answer(request.Id)(v.run(c, ctx, 0, args))
	}
	var last *sqlpb.ServerFrame
	failed := c.session.AtLeader(ctx, func(leader raft.ID, term raft.Term) (failed *fault.Error) {
		last, failed = c.runOnLeader(ctx, v, request, leader, term)
		return failed
	})
	if failed != nil {
		return fault.Frame(request.Id, failed)
	}
	return last
}

// roleError returns the error for a role that does not suffice. If the user's role would suffice, and only the learner
// to which the client is connected limits it, the error permits a retry on another node, unless the verb concerns the
// learner itself.
func (c *caller) roleError(name string, v verb) *fault.Error {
	role, needed := c.session.Role(), v.role
	if user, err := c.node.access.UserRole(&c.session.Account); err == nil && user >= needed {
		refused := fault.Denied("%s needs role %s, but node %d is a learner, through which clients have at most role %s (cluster.learner_role): connect to a voter",
			name, needed, cmp.Or(c.session.Account.Member, c.node.self.Node), role)
		if v.leader || c.session.Relayed {
			refused.Retry = sqlpb.Retry_RETRY_SAME
		}
		return refused
	}
	return fault.Denied("%s needs role %s, but %s has role %s", name, needed, c.session.Account.Name, role)
}

// runOnLeader executes a verb on the leader, which may be this node, and returns its last frame.
func (c *caller) runOnLeader(ctx context.Context, v verb, request *sqlpb.Control, leader raft.ID, term raft.Term) (*sqlpb.ServerFrame, *fault.Error) {
	if leader != c.node.self.Node {
		last, replaced, failed := c.session.RelayControl(ctx, leader, request, !v.repeats)
		if request.Verb == "transfer" && replaced {
			return c.transferred(ctx, request)
		}
		return last, failed
	}
	if failed := c.node.cluster.CatchUp(ctx); failed != nil {
		return nil, failed
	}
	args := wire.ControlArgs(request)
	t, failed := v.run(c, ctx, term, args)
	if failed != nil {
		return nil, failed
	}
	if v.audited && !(len(args) > 0 && args[0] == "list") {
		c.session.Audit(request.Verb, subjectOf(request.Verb, args), c.node.replica.Applied())
	}
	return c.session.Answer(request.Id)(t, nil), nil
}

// transfer implements the verb that transfers the leadership. A transfer to the leader succeeds without an effect: the
// target may have been elected after the client chose it, or the client may repeat a request whose answer was lost.
func (c *caller) transfer(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	var target raft.ID
	if len(args) == 1 {
		id, failed := c.node.cluster.ParseMember(args[0])
		if failed != nil {
			return nil, failed
		}
		target = id
	}
	if target == c.node.self.Node {
		return c.nextLeader(ctx)
	}
	ctx, cancel := c.node.cluster.Bounded(ctx)
	defer cancel()
	release, failed := c.node.store.Quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	err := c.node.replica.Transfer(ctx, target)
	release()
	if err != nil {
		return nil, c.node.transferError(ctx, err)
	}
	return c.nextLeader(ctx)
}

// nextLeader returns the leader after a transfer.
func (c *caller) nextLeader(ctx context.Context) (t *session.Table, failed *fault.Error) {
	failed = c.node.cluster.AtLeader(ctx, func(raft.ID, raft.Term) (failed *fault.Error) {
		t, failed = c.leader(ctx, 0, nil)
		return failed
	})
	if failed != nil {
		// The client must not repeat this request: the next leader would transfer its leadership too.
		return nil, fault.OutcomeUnknown(fmt.Errorf("leadership was transferred, and the new leader is not known yet: %v", failed))
	}
	return t, nil
}

// transferred returns the answer to a transfer whose leader was replaced before it answered.
func (c *caller) transferred(ctx context.Context, request *sqlpb.Control) (*sqlpb.ServerFrame, *fault.Error) {
	t, failed := c.nextLeader(ctx)
	if failed != nil {
		return nil, failed
	}
	if args := wire.ControlArgs(request); len(args) == 1 {
		if target, failed := c.node.cluster.ParseMember(args[0]); failed != nil {
			return nil, failed
		} else if leader := t.Rows[0][0]; leader != int64(target) {
			return nil, fault.Busy(fmt.Sprintf("node %d became the leader before the transfer to node %d", leader, target))
		}
	}
	return c.session.Answer(request.Id)(t, nil), nil
}

// transferError converts the error of a transfer of leadership.
func (n *Node) transferError(ctx context.Context, err error) *fault.Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return n.cluster.NoQuorum()
	case errors.Is(err, raft.ErrTransferring), errors.Is(err, replica.ErrTransferFailed):
		return fault.Busy(err.Error())
	case errors.Is(err, replica.ErrClosed):
		return fault.ShuttingDown()
	case ctx.Err() != nil: // the transfer continues
		return fault.OutcomeUnknown(fmt.Errorf("transferring leadership: %w", err))
	}
	return fault.Protocol("transferring leadership: %v", err)
}

func (c *caller) promote(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.node.cluster.ParseMember(args[0])
	if failed == nil {
		failed = c.node.members.Promote(ctx, term, id)
	}
	return &session.Table{}, failed
}

func (c *caller) demote(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.node.cluster.ParseMember(args[0])
	if failed == nil {
		failed = c.node.members.Demote(ctx, term, id)
	}
	return &session.Table{}, failed
}

func (c *caller) replace(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	old, failed := c.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	fresh, failed := c.node.cluster.ParseMember(args[1])
	if failed != nil {
		return nil, failed
	}
	advice := c.node.removalAdvice(old)
	return advice, c.node.members.Replace(ctx, term, old, fresh)
}

func (c *caller) remove(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	advice := c.node.removalAdvice(id)
	return advice, c.node.members.Remove(ctx, term, id)
}

// admit implements the verb by which a member relays a join request.
func (c *caller) admit(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	var request joinpb.JoinRequest
	if err := proto.Unmarshal([]byte(args[0]), &request); err != nil {
		return nil, fault.Protocol("decoding the join request: %v", err)
	}
	answer, failed := c.node.members.Admit(ctx, term, &request, []byte(args[1]))
	if failed != nil {
		return nil, failed
	}
	packed, err := proto.Marshal(answer)
	if err != nil {
		return nil, fault.Protocol("encoding the answer: %v", err)
	}
	return &session.Table{Columns: []string{"answer"}, Rows: [][]any{{packed}}}, nil
}

// announce implements the verb by which a member publishes its new address.
func (c *caller) announce(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	if err := cluster.CheckAddress("the address", args[1]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	if id != c.session.Peer {
		return nil, fault.Denied("node %d may not change the address of node %d", c.session.Peer, id)
	}
	return &session.Table{}, c.node.members.SetAddress(ctx, term, id, args[1])
}

// caller executes one verb for a session.
type caller struct {
	node    *Node
	session *session.Session
}

// serveControl executes a Control of a session and returns its last frame.
func (n *Node) serveControl(ctx context.Context, s *session.Session, request *sqlpb.Control) *sqlpb.ServerFrame {
	return (&caller{node: n, session: s}).control(ctx, request)
}

func (c *caller) prepare(ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame {
	return c.session.Prepare(ctx, id, args[0])
}
