package join

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// An applicant is a process with a join secret and an empty data directory. All nodes of a cluster can be started in
// this way, with the same secret and the same list of addresses, before the cluster exists. An applicant repeatedly
// asks the addresses to admit it. It creates a cluster only on request (Init), and only if all other addresses answer
// that they do not belong to one. Therefore a node that has lost its disk joins the existing cluster again.
//
// Two applicants cannot create clusters at the same time: each first sets founding and then asks the others, so at
// least one of them learns of the other. If DNS hides them from each other, any node that both ask names the earlier
// one to the later one. Such a node exists while fewer than twice the expected number of voters run.
type applicant struct {
	list    address.List
	learner bool
	census  census
	// id tells processes apart, and selects the founder among those of one name.
	id       [16]byte
	askers   askers
	founding atomic.Bool
	found    chan struct{} // closed when the applicant must create the cluster
}

// learnerMark is the first byte of a learner's id. That of a voter is 0, so that a voter has the lowest id.
const learnerMark = 1

func newApplicant(self string, list address.List, learner bool, c census) *applicant {
	a := &applicant{list: list, learner: learner, census: c, found: make(chan struct{})}
	rand.Read(a.id[1:])
	if learner {
		a.id[0] = learnerMark
	}
	a.census.self, a.census.own = self, &joinpb.JoinAnswer{Applicant: a.id[:]}
	return a
}

// answer is the OnJoin callback of the transport.
func (a *applicant) answer(ctx context.Context, request *joinpb.JoinRequest, _ []byte) *joinpb.JoinAnswer {
	answer := &joinpb.JoinAnswer{Applicant: a.id[:]}
	switch request.Purpose {
	case joinpb.JoinRequest_PURPOSE_QUERY:
		a.askers.add(request.Address)
		for _, asker := range a.askers.list() {
			answer.Members = append(answer.Members, &joinpb.Member{Address: asker})
		}
	case joinpb.JoinRequest_PURPOSE_INIT:
		cluster, err := a.init(ctx)
		answer.Cluster = cluster
		if err != nil {
			answer.Error = "the cluster was not created: " + err.Error()
		}
	default:
		answer.Error, answer.Retry = "that node does not belong to a cluster yet", true
	}
	answer.Founding = a.founding.Load()
	return answer
}

// init decides to create the cluster, unless it already exists. Then it returns the cluster's ID.
func (a *applicant) init(ctx context.Context) (cluster []byte, err error) {
	if a.learner {
		return nil, fmt.Errorf("%s is a learner, and the first node must be a voter: ask a node without --learner",
			a.census.self)
	}
	if a.founding.Swap(true) {
		return nil, nil // another request is in progress
	}
	if cluster, err = a.findCluster(ctx); cluster != nil || err != nil {
		a.founding.Store(false)
		return cluster, err
	}
	// Creating the cluster closes the endpoint, which could lose the answer. This runs once, because founding stays true.
	context.AfterFunc(ctx, func() { close(a.found) })
	return nil, nil
}

// findCluster returns the ID of the cluster to which another node belongs, or nil if none does. It returns an error if
// that is not certain.
func (a *applicant) findCluster(ctx context.Context) (cluster []byte, err error) {
	listed := a.census.askAll(ctx, a.list.Entries)
	replies := slices.Concat(listed...)
	asked := slices.Clone(a.list.Entries)
	var unlisted [][]reply
	for more := a.unasked(replies, asked); len(more) > 0; more = a.unasked(replies, asked) {
		further := a.census.askAll(ctx, more)
		asked, unlisted = append(asked, more...), append(unlisted, further...)
		replies = append(replies, slices.Concat(further...)...)
	}
	if i := slices.IndexFunc(replies, reply.isMember); i >= 0 {
		return replies[i].answer.Cluster, nil
	}
	isService := a.list.HasService()
	if isService { // otherwise the list alone says who must run
		listed = append(listed, unlisted...)
	}
	for _, entry := range listed {
		if err := checkAnswered(entry, a.list.HasNodePerEntry()); err != nil {
			return nil, fmt.Errorf("all nodes of --join must run, because one of them may already belong to a "+
				"cluster: %w", err)
		}
	}
	nodes := map[string]bool{string(a.id[:]): true}
	for _, r := range replies {
		if r.err != nil || string(r.answer.Applicant) == string(a.id[:]) {
			continue
		}
		if r.answer.Founding {
			return nil, fmt.Errorf("%s received the same request; repeat it at one of the two nodes", r.from)
		}
		if r.answer.Applicant[0] != learnerMark || !isService { // a service may have any number of learners
			nodes[string(r.answer.Applicant)] = true
		}
	}
	if len(nodes) < a.list.Nodes {
		return nil, fmt.Errorf("only %d of %d voters were found: start the others, and let DNS list them before they "+
			"are ready", len(nodes), a.list.Nodes)
	}
	return nil, nil
}

// unasked returns the askers of this node and of those that have replied, unless they were asked themselves.
func (a *applicant) unasked(replies []reply, asked []string) []string {
	all := a.askers.list()
	for _, r := range replies {
		for _, asker := range r.answer.GetMembers() {
			all = append(all, asker.Address)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(at string) bool {
		return slices.Contains(asked, at) || slices.ContainsFunc(replies, func(r reply) bool { return r.from == at })
	})
}

// findMembers returns the addresses of the members among the list and the askers, and the errors of silent nodes.
func (a *applicant) findMembers(ctx context.Context) (members []string, silent []reply) {
	entries := append(a.unasked(nil, a.list.Entries), a.list.Entries...)
	for _, r := range slices.Concat(a.census.askAll(ctx, entries)...) {
		if r.err != nil {
			silent = append(silent, r)
		} else if r.isMember() && !slices.Contains(members, r.from) {
			members = append(members, r.from)
		}
	}
	return members, silent
}
