package member

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/join"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// lookupTimeout limits the questions to DNS during an admission. A stopped container has no name.
const lookupTimeout = 2 * time.Second

// vacate prepares the absent members that have the address or the name of a new node for its admission. It returns an
// answer if the node must choose another port instead.
func (mg *Manager) vacate(
	ctx context.Context, term raft.Term, request *joinpb.JoinRequest,
) (*joinpb.JoinAnswer, *fault.Error) {
	absent := mg.absentAt(ctx, request.Address)
	if request.ChosenPort && slices.ContainsFunc(absent, func(m cluster.Member) bool { return keepsPort(m, request) }) {
		return &joinpb.JoinAnswer{PortTaken: true, Error: join.ErrPortTaken.Error()}, nil
	}
	for _, m := range absent { // the admission compares the texts of addresses
		failed := mg.exclusively(ctx, func() *fault.Error {
			if now, _ := mg.cluster.Member(m.ID); now.Address != m.Address { // it was removed, or runs elsewhere
				return nil
			}
			return mg.setAddress(ctx, term, m.ID, request.Address)
		})
		if failed != nil {
			return nil, failed
		}
	}
	return nil, mg.freeName(ctx, request)
}

// absentAt returns the members at the address of a joining node that are not connected. One of the two may be known by
// its name, and the other by its IP address.
func (mg *Manager) absentAt(ctx context.Context, at string) []cluster.Member {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return slices.Concat(task.InParallel(mg.cluster.Members(), func(m cluster.Member) []cluster.Member {
		if mg.isConnected(m.ID) || !address.IsSame(ctx, address.System{}, m.Address, at) {
			return nil
		}
		return []cluster.Member{m}
	})...)
}

// keepsPort reports whether an absent member keeps its port from a node that has chosen it. A node that has lost its
// disk is started as before, and so has the name of the member. A permanent learner always yields, because an
// autoscaler gives its IP address to a new machine, where clients and firewalls expect the default port.
func keepsPort(m cluster.Member, request *joinpb.JoinRequest) bool {
	suffix, related := strings.CutPrefix(cmp.Or(model.FormerName(m.Name), m.Name), request.Name)
	return !m.Learner && !(related && numberSuffix.MatchString(suffix))
}

// nameFor returns the name that a joining node claims. If its default name got a number when it first joined from its
// address, it claims that name again. Before model.ChangingNames, only this makes it the successor of that member.
func (mg *Manager) nameFor(request *joinpb.JoinRequest) string {
	for _, m := range mg.engine.Members() {
		suffix, related := strings.CutPrefix(m.Name, request.Name)
		if request.DefaultName && related && m.Address == request.Address && numberSuffix.MatchString(suffix) {
			return m.Name
		}
	}
	return request.Name
}

// numberSuffix matches what an admission may add to a default name.
var numberSuffix = regexp.MustCompile(`^(-\d+)?$`)

// occupant returns a running member that has an address, or 0.
func (mg *Manager) occupant(address string) raft.ID {
	for _, m := range mg.engine.Members() {
		if m.Address == address && mg.isConnected(m.ID) {
			return m.ID
		}
	}
	return 0
}
