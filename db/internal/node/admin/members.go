package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

func (c *caller) promote(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.admin.cluster.ParseMember(args[0])
	if failed == nil {
		failed = c.admin.checkArchiveOf(ctx, id)
	}
	if failed == nil {
		failed = c.admin.members.Promote(ctx, term, id)
	}
	return &session.Table{}, failed
}

func (c *caller) demote(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.admin.cluster.ParseMember(args[0])
	if failed == nil {
		failed = c.admin.members.Demote(ctx, term, id)
	}
	return &session.Table{}, failed
}

func (c *caller) replace(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	old, missing := c.admin.cluster.ParseMember(args[0])
	fresh, failed := c.admin.cluster.ParseMember(args[1])
	if missing != nil && c.admin.replica.Status().Configuration.Voter(fresh) {
		return c.admin.goneAlready(args[0], missing)
	}
	if missing != nil || failed != nil {
		return nil, cmp.Or(missing, failed)
	}
	if failed := c.admin.checkArchiveOf(ctx, fresh); failed != nil {
		return nil, failed
	}
	return c.admin.withRemovalAdvice(old, func() *fault.Error { return c.admin.members.Replace(ctx, term, old, fresh) })
}

func (c *caller) remove(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.admin.cluster.ParseMember(args[0])
	if failed != nil {
		return c.admin.goneAlready(args[0], failed)
	}
	return c.admin.withRemovalAdvice(id, func() *fault.Error { return c.admin.members.Remove(ctx, term, id) })
}

type removalNote struct {
	Text string `column:"advice"`
}

// goneAlready answers the removal of a node that is no member. That is a success for the predecessor of a node with an
// empty disk, because a script that removes it may be slower than the leader.
func (ad *Admin) goneAlready(node string, missing *fault.Error) (*session.Table, *fault.Error) {
	for _, m := range ad.engine.State().Removed {
		former := model.FormerName(m.Name)
		if former != "" && (node == m.Name || node == former || node == fmt.Sprint(uint64(m.ID))) {
			return rows.Encode(removalNote{"node " + node + " is no longer a member: nothing was changed"}), nil
		}
	}
	return nil, missing
}

// withRemovalAdvice removes a member, and returns the advice that is displayed afterwards: a node that had the
// authority's key can still sign certificates. It may get that key while the removal waits.
func (ad *Admin) withRemovalAdvice(id raft.ID, remove func() *fault.Error) (*session.Table, *fault.Error) {
	wasVoter, name := ad.replica.Status().Configuration.Voter(id), ad.cluster.NameAndID(id)
	if failed := remove(); failed != nil {
		return nil, failed
	}
	state, list := ad.engine.State(), ad.engine.Authorities()
	hadKey := func(m system.Member) bool { return m.ID == id && len(list) > 0 && m.Voted > list[0].Entry }
	if !wasVoter && !slices.ContainsFunc(slices.Concat(state.Members, state.Removed), hadKey) {
		return &session.Table{}, nil
	}
	return rows.Encode(removalNote{name + " had the key that signs all certificates: " +
		"unless you are sure that nobody else can read its disk, replace the key with `rsqld ca rotate`"}), nil
}

// admit implements the verb by which a member relays a join request.
func (c *caller) admit(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	var request joinpb.JoinRequest
	if err := proto.Unmarshal([]byte(args[0]), &request); err != nil {
		return nil, fault.Protocol("decoding the join request: %v", err)
	}
	answer, failed := c.admin.members.Admit(ctx, term, &request, []byte(args[1]))
	if failed != nil {
		return nil, failed
	}
	packed, err := proto.Marshal(answer)
	if err != nil {
		return nil, fault.Protocol("encoding the answer: %v", err)
	}
	return rows.Encode(cluster.Admission{Answer: packed}), nil
}

// announce implements the verb by which a member publishes its new address, or with a third argument its new name.
func (c *caller) announce(ctx context.Context, term raft.Term, args []string) (*session.Table, *fault.Error) {
	id, failed := c.admin.cluster.ParseMember(args[0])
	if failed != nil {
		return nil, failed
	}
	if err := cluster.CheckAddress("the address", args[1]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	if id != c.session.Peer {
		return nil, fault.Denied("node %d may not change the address of node %d", c.session.Peer, id)
	}
	if len(args) > 2 {
		return &session.Table{}, c.admin.members.SetName(ctx, term, id, args[2])
	}
	return &session.Table{}, c.admin.members.SetAddress(ctx, term, id, args[1])
}

// addressHints implements the verb by which a member reports its address. The result contains the addresses of this
// node and of the members to which it is connected.
func (c *caller) addressHints(_ context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	ad := c.admin
	if err := cluster.CheckAddress("the address", args[0]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	ad.peers.ReceiveHint(cluster.AddressHint{ID: c.session.Peer, Address: args[0]})
	hints := []cluster.AddressHint{{ID: ad.self.Node, Address: ad.address()}}
	for _, m := range ad.cluster.Members() {
		if m.ID != ad.self.Node && m.ID != c.session.Peer && ad.endpoint.Connected(m.ID) {
			hints = append(hints, cluster.AddressHint{ID: m.ID, Address: ad.peers.AddressOf(m)})
		}
	}
	return rows.Encode(hints...), nil
}
