package db

import (
	"context"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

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

// seekMembers searches for unreachable members until the node closes.
func (n *Node) seekMembers(ctx context.Context) {
	found := make([]raft.ID, len(n.config.Join)) // the nodes at the addresses of --join
	rest := seekInterval
	for {
		leader, _, _ := n.replica.Leader()
		if leader == 0 {
			n.seekHints(ctx, found)
			rest = seekInterval
		}
		if connected, missing := n.census(); missing {
			n.exchangeHints(ctx, connected)
		} else if leader != 0 {
			rest = idleInterval
		}
		if !task.Sleep(ctx, transport.UntilNext(rest)) {
			return
		}
		rest = min(2*rest, maxSeekInterval)
	}
}

// seekHints connects to the addresses of --join that are not connected, in parallel, and stores the IDs of their nodes
// in found.
func (n *Node) seekHints(ctx context.Context, found []raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, n.answerTimeout(seekTimeout))
	defer cancel()
	var seeking sync.WaitGroup
	for i, hint := range n.config.Join {
		if hint == n.address || found[i] != 0 && n.endpoint.Connected(found[i]) {
			continue
		}
		seeking.Go(func() {
			var err error
			if found[i], err = n.endpoint.Seek(ctx, hint); err != nil {
				n.log.Debug("found no member at an address of --join", "node", n.self.Node, "address", hint, "err", err)
			}
		})
	}
	seeking.Wait()
}

// census returns the members that are connected, and whether another one is missing.
func (n *Node) census() (connected []raft.ID, missing bool) {
	for _, m := range n.Members() {
		switch {
		case m.ID == n.self.Node:
		case n.endpoint.Connected(m.ID):
			connected = append(connected, m.ID)
		default:
			missing = true
		}
	}
	return connected, missing
}

// exchangeHints sends the address of this node to connected members and stores the hints in their answers.
func (n *Node) exchangeHints(ctx context.Context, connected []raft.ID) {
	ctx, cancel := context.WithTimeout(ctx, n.answerTimeout(queryTimeout))
	defer cancel()
	var asking sync.WaitGroup
	for _, id := range connected {
		asking.Go(func() {
			rows, failed := n.ask(ctx, id, "address-hints", n.address)
			if failed != nil {
				return // the next round repeats the request
			}
			for _, row := range rows {
				n.receiveHint(row)
			}
		})
	}
	asking.Wait()
}

// receiveHint stores a hint: a row with the ID and the address of a member.
func (n *Node) receiveHint(row []any) {
	if len(row) != 2 {
		return
	}
	id, isID := row[0].(int64)
	address, isText := row[1].(string)
	if !isID || !isText || raft.ID(id) == n.self.Node || checkAddress("the address", address) != nil {
		return
	}
	if m, known := n.member(raft.ID(id)); known {
		n.hints.add(m.ID, address, m.Address, time.Now())
	}
}

// addressHints implements the verb by which a member reports its address. The result contains the addresses of this
// node and of the members to which it is connected.
func (s *session) addressHints(_ context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	n := s.node
	if err := checkAddress("the address", args[0]); err != nil {
		return nil, fault.Protocol("%v", err)
	}
	n.receiveHint([]any{int64(s.peer), args[0]})
	t := &table{columns: []string{"id", "address"}, rows: [][]any{{int64(n.self.Node), n.address}}}
	for _, m := range n.Members() {
		if m.ID != n.self.Node && m.ID != s.peer && n.endpoint.Connected(m.ID) {
			t.rows = append(t.rows, []any{int64(m.ID), n.hints.address(m.ID, m.Address, time.Now())})
		}
	}
	return t, nil
}
