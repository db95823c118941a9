package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/client"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// queryTime limits the request to one address. A distant node needs a few round trips.
const queryTime = 3 * time.Second

// A census asks nodes with the join secret whether they belong to a cluster. It asks every address of a name, because
// the name may stand for many nodes.
type census struct {
	network address.Network
	send    func(ctx context.Context, to string, request *joinpb.JoinRequest) (*joinpb.JoinAnswer, error)
	// self is the address of the asking node, and own its answer.
	self string
	own  *joinpb.JoinAnswer
	// isKnown, if not nil, selects addresses that need no question.
	isKnown func(address string) bool
}

func newCensus(secret identity.Secret, dialSocket func() (net.PacketConn, error)) census {
	send := func(ctx context.Context, to string, request *joinpb.JoinRequest) (*joinpb.JoinAnswer, error) {
		return transport.Ask(ctx, to, secret, request, transport.DialOptions{Socket: dialSocket})
	}
	return census{network: address.System{}, send: send}
}

// A reply is the answer of one address, or the reason why there is none.
type reply struct {
	from   string
	isIPv6 bool
	answer *joinpb.JoinAnswer
	err    error
}

func (r reply) isMember() bool { return r.err == nil && len(r.answer.Applicant) == 0 }

// askAll returns the replies of each entry.
func (c census) askAll(ctx context.Context, entries []string) [][]reply {
	return task.InParallel(entries, func(entry string) []reply { return c.ask(ctx, entry) })
}

// ask returns at least one reply, and one for each address of an entry.
func (c census) ask(ctx context.Context, entry string) []reply {
	if c.isOwn(entry) {
		return []reply{{from: entry, answer: c.own}}
	}
	all, err := address.Resolve(ctx, c.network, entry)
	if err != nil {
		return []reply{{from: entry, err: err}}
	}
	return task.InParallel(all, func(at netip.AddrPort) reply {
		r := reply{from: at.String(), isIPv6: at.Addr().Is6()}
		if c.isOwn(r.from) || address.IsNetwork(entry) && c.isOwnLoopback(ctx, at) {
			r.from, r.answer = c.self, c.own
		} else if r.answer, r.err = c.query(ctx, r.from); r.err != nil && r.from != entry {
			r.err = fmt.Errorf("%s: %w", entry, r.err)
		}
		return r
	})
}

func (c census) isOwn(at string) bool { return at == c.self || c.isKnown != nil && c.isKnown(at) }

// isOwnLoopback reports whether a name with a loopback address means this node. Debian resolves the name of a machine
// to loopback, where a node with a network address may not listen. But if the node's own name leads to one loopback
// address, the others can be those of its peers.
func (c census) isOwnLoopback(ctx context.Context, at netip.AddrPort) bool {
	isLoopback := func(at netip.AddrPort) bool { return at.Addr().IsLoopback() }
	if !isLoopback(at) || !address.IsNetwork(c.self) || address.Port(at.String()) != address.Port(c.self) {
		return false
	}
	own, _ := address.Resolve(ctx, c.network, c.self) // a name that only other machines know is not on loopback
	return slices.Contains(own, at) || !slices.ContainsFunc(own, isLoopback)
}

func (c census) query(ctx context.Context, to string) (*joinpb.JoinAnswer, error) {
	ctx, cancel := client.WithTimeout(ctx, queryTime)
	defer cancel()
	request := &joinpb.JoinRequest{Version: firstVersion, Purpose: joinpb.JoinRequest_PURPOSE_QUERY, Address: c.self}
	for {
		answer, err := c.send(ctx, to, request)
		// A node that becomes a member ends its connections, and refuses new ones for a moment.
		isBetween := errors.Is(err, transport.ErrLost) || errors.Is(err, transport.ErrRefused)
		if isBetween && task.Sleep(ctx, joinRetry) {
			continue
		}
		if err == nil && answer.Error != "" {
			return nil, fmt.Errorf("%s answers: %s", to, answer.Error)
		}
		return answer, err
	}
}

// checkAnswered returns an error if a node of an entry has not answered. A node may listen on only one family of
// addresses, and if the entry stands for one node, on only one address.
func checkAnswered(replies []reply, isOneNode bool) error {
	for _, r := range replies {
		isSilentSibling := func(other reply) bool { return other.err != nil && other.isIPv6 == r.isIPv6 }
		if r.err == nil && (isOneNode || !slices.ContainsFunc(replies, isSilentSibling)) {
			return nil
		}
	}
	return replies[slices.IndexFunc(replies, func(r reply) bool { return r.err != nil })].err
}
