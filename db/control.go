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
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// table is the result of a control verb.
type table struct {
	columns []string
	rows    [][]any
}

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
	run     func(s *session, ctx context.Context, term raft.Term, args []string) (*table, *fault.Error)
	// stream sends the result itself and returns its last frame. It is used if run is nil.
	stream func(s *session, ctx context.Context, id uint64, args []string) *sqlpb.ServerFrame
}

var verbs = map[string]verb{
	"nodes":         {role: identity.RoleRead, run: (*session).nodes},
	"status":        {role: identity.RoleRead, run: (*session).status},
	"time":          {role: identity.RoleRead, run: (*session).time},
	"settime":       {audited: true, role: identity.RoleAdmin, leader: true, run: (*session).setTime},
	"leader":        {role: identity.RoleRead, run: (*session).leader},
	"health":        {role: identity.RoleRead, run: (*session).health},
	"http":          {role: identity.RoleRead, peers: true, run: (*session).http},
	"whoami":        {role: identity.RoleRead, run: (*session).whoami},
	"statements":    {role: identity.RoleAdmin, run: (*session).listStatements},
	"self":          {role: identity.RoleRead, run: (*session).self},
	"transfer":      {audited: true, role: identity.RoleAdmin, leader: true, maximum: 1, run: (*session).transfer},
	"promote":       {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*session).promote},
	"demote":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*session).demote},
	"replace":       {audited: true, role: identity.RoleAdmin, leader: true, minimum: 2, maximum: 2, run: (*session).replace},
	"remove":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 1, run: (*session).remove},
	"verify":        {role: identity.RoleAdmin, leader: true, run: (*session).verify},
	"verified":      {role: identity.RoleRead, peers: true, minimum: 2, maximum: 2, run: (*session).verified},
	"set":           {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: command.MaxSettings, run: (*session).set},
	"token":         {audited: true, role: identity.RoleAdmin, leader: true, maximum: 3, run: (*session).token},
	"user":          {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 8, run: (*session).user},
	"rotate":        {audited: true, role: identity.RoleAdmin, leader: true, minimum: 1, maximum: 2, run: (*session).rotate},
	"authority":     {role: identity.RoleRead, peers: true, learner: true, run: (*session).authority},
	"authority_key": {role: identity.RoleAdmin, peers: true, run: (*session).authorityKey},
	"admit":         {bytes: true, role: identity.RoleAdmin, leader: true, peers: true, learner: true, minimum: 2, maximum: 2, run: (*session).admit},
	"sessions":      {role: identity.RoleAdmin, run: (*session).listSessions},
	"cancel":        {audited: true, role: identity.RoleAdmin, minimum: 1, maximum: 1, run: (*session).cancelSession},
	"chain":         {role: identity.RoleRead, peers: true, minimum: 1, maximum: 1, run: (*session).chain},
	"sessions_here": {role: identity.RoleAdmin, peers: true, run: (*session).sessionsHere},
	"top_here":      {role: identity.RoleAdmin, peers: true, run: (*session).statementsHere},
	"cancel_here":   {role: identity.RoleAdmin, peers: true, minimum: 1, maximum: 1, run: (*session).cancelHere},
	"snapshot":      {role: identity.RoleAdmin, peers: true, learner: true, minimum: 1, maximum: 1, run: (*session).snapshot},
	"extent":        {role: identity.RoleAdmin, peers: true, learner: true, run: (*session).extent},
	"backup":        {audited: true, role: identity.RoleAdmin, maximum: 2, stream: (*session).backup},
	"prepare":       {role: identity.RoleRead, minimum: 1, maximum: 1, stream: (*session).prepare},
	"dump":          {audited: true, role: identity.RoleRead, maximum: 1 + maxDumpPatterns, stream: (*session).dump},
	"changes":       {role: identity.RoleRead, maximum: 1 + maxDumpPatterns, stream: (*session).changes},
	"upload":        {bytes: true, role: identity.RoleAdmin, leader: true, repeats: true, minimum: 2, maximum: 4, run: (*session).upload},
	"restore":       {audited: true, role: identity.RoleAdmin, minimum: 2, maximum: 3, stream: (*session).restore},
	"address-hints": {role: identity.RoleRead, peers: true, minimum: 1, maximum: 1, run: (*session).addressHints},
	"watch":         {role: identity.RoleRead, peers: true, learner: true, stream: (*session).watch},
	"trace":         {role: identity.RoleRead, peers: true, learner: true, minimum: 1, maximum: 1, run: (*session).trace},
	"upgrade":       {audited: true, role: identity.RoleAdmin, leader: true, maximum: 1, run: (*session).upgrade},
	"announce":      {role: identity.RoleAdmin, leader: true, peers: true, learner: true, minimum: 2, maximum: 2, run: (*session).announce},
}

// control executes a Control and returns its last frame.
func (s *session) control(ctx context.Context, c *sqlpb.Control) *sqlpb.ServerFrame {
	v, known := verbs[c.Verb]
	args := wire.ControlArgs(c)
	switch {
	case !known || v.peers && !s.relayed:
		return fault.Frame(c.Id, fault.Protocol("%.64q is not a command of this node", c.Verb))
	case s.role() < v.role && !(v.learner && s.account.Own && s.role() > 0):
		return fault.Frame(c.Id, s.roleError(c.Verb, v))
	case len(args) < v.minimum || len(args) > v.maximum:
		return fault.Frame(c.Id, fault.Protocol("%s takes %d to %d arguments, not %d", c.Verb, v.minimum, v.maximum, len(args)))
	case !v.bytes && slices.ContainsFunc(args, func(arg string) bool { return !utf8.ValidString(arg) }):
		return fault.Frame(c.Id, fault.Protocol("the arguments of %s must be valid UTF-8", c.Verb))
	}
	if v.leader && s.inTransaction() {
		return s.failed(c.Id, fault.Protocol("%s cannot run inside a transaction: commit it or roll it back first", c.Verb))
	}
	s.setStatement("." + c.Verb)
	if v.stream != nil {
		last := v.stream(s, ctx, c.Id, args)
		if v.audited && last.GetError() == nil {
			s.audit(c.Verb, subjectOf(c.Verb, args), 0)
		}
		return last
	}
	if !v.leader {
		return s.answer(c.Id)(v.run(s, ctx, 0, args))
	}
	var last *sqlpb.ServerFrame
	failed := s.hold(ctx, func(leader raft.ID, term raft.Term) (failed *fault.Error) {
		last, failed = s.runOnLeader(ctx, v, c, leader, term)
		return failed
	})
	if failed != nil {
		return fault.Frame(c.Id, failed)
	}
	return last
}

// roleError returns the error for a role that does not suffice. If the user's role would suffice, and only the learner
// to which the client is connected limits it, the error permits a retry on another node, unless the verb concerns the
// learner itself.
func (s *session) roleError(name string, v verb) *fault.Error {
	role, needed := s.role(), v.role
	if user, err := s.node.access.UserRole(&s.account); err == nil && user >= needed {
		refused := fault.Denied("%s needs role %s, but node %d is a learner, through which clients have at most role %s (cluster.learner_role): connect to a voter",
			name, needed, cmp.Or(s.account.Member, s.node.self.Node), role)
		if v.leader || s.relayed {
			refused.Retry = sqlpb.Retry_RETRY_SAME
		}
		return refused
	}
	return fault.Denied("%s needs role %s, but %s has role %s", name, needed, s.account.Name, role)
}

// runOnLeader executes a verb on the leader, which may be this node, and returns its last frame.
func (s *session) runOnLeader(ctx context.Context, v verb, c *sqlpb.Control, leader raft.ID, term raft.Term) (*sqlpb.ServerFrame, *fault.Error) {
	if leader != s.node.self.Node {
		call := relayCall{session: s, id: c.Id, changes: !v.repeats, frame: &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: c}}}
		failed := call.run(ctx, leader)
		if c.Verb == "transfer" && failed != nil && call.leaderReplaced() {
			return s.transferred(ctx, c)
		}
		return call.last, failed
	}
	if failed := s.node.cluster.CatchUp(ctx); failed != nil {
		return nil, failed
	}
	args := wire.ControlArgs(c)
	t, failed := v.run(s, ctx, term, args)
	if failed != nil {
		return nil, failed
	}
	if v.audited && !(len(args) > 0 && args[0] == "list") {
		s.audit(c.Verb, subjectOf(c.Verb, args), s.node.replica.Applied())
	}
	return s.answer(c.Id)(t, nil), nil
}

// answer returns a function that sends a table and returns the last frame: Done or the error.
func (s *session) answer(id uint64) func(*table, *fault.Error) *sqlpb.ServerFrame {
	return func(t *table, failed *fault.Error) *sqlpb.ServerFrame {
		if failed != nil {
			return fault.Frame(id, failed)
		}
		out := &output{session: s, request: id}
		var err error
		if len(t.columns) > 0 {
			err = out.sendColumns(t.columns...)
		}
		for _, row := range t.rows {
			if err == nil {
				err = out.Row(wire.AppendRow(nil, row))
			}
		}
		if err == nil {
			err = out.flush(false)
		}
		if err != nil {
			return fault.Frame(id, out.failed)
		}
		return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Done{Done: &sqlpb.Done{Id: id, Index: uint64(s.node.replica.Applied())}}}
	}
}

// transfer implements the verb that transfers the leadership. A transfer to the leader succeeds without an effect: the
// target may have been elected after the client chose it, or the client may repeat a request whose answer was lost.
func (s *session) transfer(ctx context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	var target raft.ID
	if len(args) == 1 {
		id, failed := s.node.cluster.ParseMember(args[0])
		if failed != nil {
			return nil, failed
		}
		target = id
	}
	if target == s.node.self.Node {
		return s.nextLeader(ctx)
	}
	ctx, cancel := s.node.cluster.Bounded(ctx)
	defer cancel()
	release, failed := s.node.store.Quiesce(ctx)
	if failed != nil {
		return nil, failed
	}
	err := s.node.replica.Transfer(ctx, target)
	release()
	if err != nil {
		return nil, s.node.transferError(ctx, err)
	}
	return s.nextLeader(ctx)
}

// nextLeader returns the leader after a transfer.
func (s *session) nextLeader(ctx context.Context) (t *table, failed *fault.Error) {
	failed = s.node.cluster.AtLeader(ctx, func(raft.ID, raft.Term) (failed *fault.Error) {
		t, failed = s.leader(ctx, 0, nil)
		return failed
	})
	if failed != nil {
		// The client must not repeat this request: the next leader would transfer its leadership too.
		return nil, fault.OutcomeUnknown(fmt.Errorf("leadership was transferred, and the new leader is not known yet: %v", failed))
	}
	return t, nil
}

// transferred returns the answer to a transfer whose leader was replaced before it answered.
func (s *session) transferred(ctx context.Context, c *sqlpb.Control) (*sqlpb.ServerFrame, *fault.Error) {
	t, failed := s.nextLeader(ctx)
	if failed != nil {
		return nil, failed
	}
	if args := wire.ControlArgs(c); len(args) == 1 {
		if target, failed := s.node.cluster.ParseMember(args[0]); failed != nil {
			return nil, failed
		} else if leader := t.rows[0][0]; leader != int64(target) {
			return nil, fault.Busy(fmt.Sprintf("node %d became the leader before the transfer to node %d", leader, target))
		}
	}
	return s.answer(c.Id)(t, nil), nil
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

func (s *session) promote(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	id, failed := s.node.cluster.ParseMember(args[0])
	if failed == nil {
		failed = s.node.members.Promote(ctx, term, id)
	}
	return &table{}, failed
}

func (s *session) demote(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	id, failed := s.node.cluster.ParseMember(args[0])
	if failed == nil {
		failed = s.node.members.Demote(ctx, term, id)
	}
	return &table{}, failed
}

func (s *session) replace(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	old, failed := s.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	fresh, failed := s.node.cluster.ParseMember(args[1])
	if failed != nil {
		return nil, failed
	}
	advice := s.node.removalAdvice(old)
	return advice, s.node.members.Replace(ctx, term, old, fresh)
}

func (s *session) remove(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	id, failed := s.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	advice := s.node.removalAdvice(id)
	return advice, s.node.members.Remove(ctx, term, id)
}

// admit implements the verb by which a member relays a join request.
func (s *session) admit(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	var request joinpb.JoinRequest
	if err := proto.Unmarshal([]byte(args[0]), &request); err != nil {
		return nil, fault.Protocol("decoding the join request: %v", err)
	}
	answer, failed := s.node.members.Admit(ctx, term, &request, []byte(args[1]))
	if failed != nil {
		return nil, failed
	}
	packed, err := proto.Marshal(answer)
	if err != nil {
		return nil, fault.Protocol("encoding the answer: %v", err)
	}
	return &table{columns: []string{"answer"}, rows: [][]any{{packed}}}, nil
}

// announce implements the verb by which a member publishes its new address.
func (s *session) announce(ctx context.Context, term raft.Term, args []string) (*table, *fault.Error) {
	id, failed := s.node.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	if err := cluster.CheckAddress("the address", args[1]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	if id != s.peer {
		return nil, fault.Denied("node %d may not change the address of node %d", s.peer, id)
	}
	return &table{}, s.node.members.SetAddress(ctx, term, id, args[1])
}
