package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport"
)

// PeersConfig contains what a Peers depends on.
type PeersConfig struct {
	Address  func() string
	Cluster  *Cluster
	Endpoint *transport.Endpoint
	Log      *slog.Logger
	Replica  *replica.Replica
	Self     datadir.Node

	// The options are those of db.Config.
	Join []string
}

// Peers tells the transport where the other members are, and searches for those that it cannot reach.
type Peers struct {
	address  func() string
	cluster  *Cluster
	endpoint *transport.Endpoint
	log      *slog.Logger
	replica  *replica.Replica
	self     datadir.Node

	join []string

	hints addressHints
}

// NewPeers returns a Peers. It starts no goroutine.
func NewPeers(c PeersConfig) *Peers {
	return &Peers{
		address: c.Address, cluster: c.Cluster, endpoint: c.Endpoint, log: c.Log, replica: c.Replica, self: c.Self,
		join: c.Join,
	}
}

// Update sets the peers of the transport to all members except this node. A node is in the table of members before
// it is in the configuration, so that the leader can reach a learner as soon as it replicates to it.
func (ps *Peers) Update() {
	peers := make(map[raft.ID]string)
	for _, m := range ps.cluster.Members() {
		if m.ID != ps.self.Node {
			peers[m.ID] = ps.AddressOf(m)
		}
	}
	ps.endpoint.SetPeers(peers)
}

// The table of members contains the last published address of each member, and changing it requires a leader. If
// several members change their addresses while they are down, they cannot find each other with it. Therefore a node
// without a leader looks for members at the addresses of --join, and a node that misses a member exchanges address
// hints with the members that it has found. Hints are used only to dial. Each moved node updates the table when there
// is a leader. One address that all nodes know is sufficient.

const (
	// seekInterval is the interval of the search for members while there is no leader. With a leader, the interval for
	// unreachable members doubles up to maxSeekInterval, because they may have failed permanently.
	seekInterval    = 500 * time.Millisecond
	maxSeekInterval = 8 * seekInterval
	// hintLifetime is how long an address hint is valid after it was last received.
	hintLifetime = 10 * time.Second
	// seekTimeout limits the attempt to connect to one address.
	seekTimeout = time.Second
)

// addressHint is the address of a member, as reported by itself or by another member.
type addressHint struct {
	address string
	// table is the address in the table of members when the hint was received. The hint is invalid after the table
	// changes.
	table string
	heard time.Time
}

// addressHints contains the hints that a node has received.
type addressHints struct {
	mu     sync.Mutex // guards claims
	claims map[raft.ID]addressHint
}

// add stores a hint. An address that equals the one in the table removes the hint.
func (w *addressHints) add(id raft.ID, address, table string, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if address == table {
		delete(w.claims, id)
		return
	}
	if w.claims == nil {
		w.claims = make(map[raft.ID]addressHint)
	}
	w.claims[id] = addressHint{address, table, now}
}

// address returns the address of a valid hint, or else the one of the table.
func (w *addressHints) address(id raft.ID, table string, now time.Time) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	c, claimed := w.claims[id]
	switch {
	case !claimed:
		return table
	case c.table != table || now.Sub(c.heard) > hintLifetime:
		delete(w.claims, id)
		return table
	}
	return c.address
}

// AddressOf returns the address at which a member is dialed.
func (ps *Peers) AddressOf(m Member) string { return ps.hints.address(m.ID, m.Address, time.Now()) }

// Seek searches for unreachable members until the node closes.
func (ps *Peers) Seek(ctx context.Context) {
	var seeking sync.WaitGroup
	defer seeking.Wait()
	isSeeking := make([]atomic.Bool, len(ps.join)) // a slow name must not delay the others
	rest := seekInterval
	for {
		leader, _, _ := ps.replica.Leader()
		if leader == 0 {
			for i, entry := range ps.join {
				if !isSeeking[i].Swap(true) {
					seeking.Go(func() {
						defer isSeeking[i].Store(false)
						ps.seekAt(ctx, entry)
					})
				}
			}
			rest = seekInterval
		}
		if connected, missing := ps.census(); missing {
			ps.exchangeHints(ctx, connected)
		} else if leader != 0 {
			rest = idleInterval
		}
		if !task.Sleep(ctx, transport.UntilNext(rest)) {
			return
		}
		rest = min(2*rest, maxSeekInterval)
	}
}

// seekAt connects to the members at all addresses of an entry of --join.
func (ps *Peers) seekAt(ctx context.Context, entry string) {
	if entry == ps.address() || ps.IsConnected(entry) {
		return
	}
	all, err := address.Resolve(ctx, address.System{}, entry)
	ctx, cancel := context.WithTimeout(ctx, ps.cluster.AnswerTimeout(seekTimeout))
	defer cancel()
	errs := task.InParallel(all, func(at netip.AddrPort) (err error) {
		if to := at.String(); to != ps.address() && !ps.IsConnected(to) {
			_, err = ps.endpoint.Seek(ctx, to)
		}
		return err
	})
	if err := errors.Join(append(errs, err)...); err != nil {
		ps.log.Debug("found no member at an address of --join", "node", ps.self.Node, "address", entry, "err", err)
	}
}

// IsConnected reports whether an address is that of a connected member.
func (ps *Peers) IsConnected(at string) bool {
	return slices.ContainsFunc(ps.cluster.Members(), func(m Member) bool {
		return ps.endpoint.Connected(m.ID) && ps.AddressOf(m) == at
	})
}

// census returns the members that are connected, and whether another one is missing.
func (ps *Peers) census() (connected []raft.ID, missing bool) {
	for _, m := range ps.cluster.Members() {
		switch {
		case m.ID == ps.self.Node:
		case ps.endpoint.Connected(m.ID):
			connected = append(connected, m.ID)
		default:
			missing = true
		}
	}
	return connected, missing
}

// IsAnyMissing reports whether a member is not connected.
func (ps *Peers) IsAnyMissing() bool {
	_, missing := ps.census()
	return missing
}

// exchangeHints sends the address of this node to connected members and stores the hints in their answers.
func (ps *Peers) exchangeHints(ctx context.Context, connected []raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, ps.cluster.AnswerTimeout(QueryTimeout))
	defer cancel()
	var asking sync.WaitGroup
	for _, id := range connected {
		asking.Go(func() {
			hints, failed := Query[AddressHint](ctx, ps.cluster, id, "address-hints", ps.address())
			if failed != nil {
				return // the next round repeats the request
			}
			for _, hint := range hints {
				ps.ReceiveHint(hint)
			}
		})
	}
	asking.Wait()
}

// ReceiveHint stores a hint about another member.
func (ps *Peers) ReceiveHint(hint AddressHint) {
	if hint.ID == ps.self.Node || CheckAddress("the address", hint.Address) != nil {
		return
	}
	if m, known := ps.cluster.Member(hint.ID); known {
		ps.hints.add(m.ID, hint.Address, m.Address, time.Now())
	}
}
