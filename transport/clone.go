package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/internal/sqlconn"
	"github.com/rsqld/rsqld/transport/wire/peerpb"
)

// Two processes run as one node if a data directory was copied: a cloned machine, or a backup that was started while
// the original runs. One id would then vote twice in a term, and acknowledge entries that only one of the two logs
// holds. Three rules prevent that:
//
//  1. A node is connected with only one process of each peer (acceptProcess). It accepts another process after the first one has
//     ended. A restarted node cannot be distinguished from a copy, so the first process is asked: if it answers an inquiry
//     that names the other one, both run. A delayed packet is no proof, and neither is the start time.
//  2. A new process is inactive: Send drops its votes and acknowledgements. It becomes active when every member has
//     accepted it, except those that cannot be reached, neither directly nor through another member (activate).
//  3. If two processes run, one of them ends. All peers select the same one (precedes).

// ErrCloned is the reason why this process must end: another one runs as the same node.
var ErrCloned = errors.New("another process runs as this node, with a copy of its data directory")

// clonedBy returns ErrCloned with the address of the other process.
func clonedBy(address string) error { return fmt.Errorf("%w, at %s", ErrCloned, address) }

// errContested is returned if a peer is still connected with another process of this node that must end.
var errContested = fmt.Errorf("%w: it is still connected with another process of this node", ErrRefused)

// Incarnation returns the incarnation of a process that starts now. It consists of the time in milliseconds and a
// random part.
func Incarnation(now time.Time) uint64 {
	const random = 20 // bits
	return uint64(max(1, now.UnixMilli()))<<random | rand.Uint64N(1<<random)
}

// process is one start of a node.
type process struct {
	incarnation uint64
	active      bool
}

// precedes reports whether p remains if other runs as the same node. An active process precedes an inactive one.
// Otherwise the older one remains.
func (p process) precedes(other process) bool {
	if p.active != other.active {
		return p.active
	}
	return p.incarnation < other.incarnation
}

// conflict is returned for a connection with a process if another process runs as the same node.
type conflict struct {
	code    code
	node    raft.ID
	address string // of the other process
}

func (c *conflict) Error() string {
	text := fmt.Sprintf("two processes run as node %d, with copies of one data directory: the other one is at %s", c.node, c.address)
	if c.code == codeContested {
		text += " and must end"
	}
	return text
}

// newConflict returns the reason why newcomer is refused: it must end, or wait until the present process has ended.
func newConflict(node raft.ID, newcomer process, present *peerpb.Presence_Process) *conflict {
	if (process{present.Incarnation, present.Active}).precedes(newcomer) {
		return &conflict{codeCloned, node, present.Address}
	}
	return &conflict{codeContested, node, present.Address}
}

// acceptProcess waits until this node has no connection with another process of l's node.
func (e *Endpoint) acceptProcess(ctx context.Context, l *link) error {
	for {
		other := e.register(l)
		if other == nil {
			return nil
		}
		found, err := other.inquire(ctx, e.config.Limits.PeerSilence, &peerpb.Inquiry{
			Node: uint64(l.peer), Incarnation: l.incarnation, Address: l.conn.RemoteAddr().String()})
		if err == nil && len(found) > 0 {
			return newConflict(l.peer, process{l.incarnation, l.active}, found[0])
		}
		if ctx.Err() != nil {
			return fmt.Errorf("waiting for the end of another process of the node: %w", context.Cause(ctx))
		}
		shut(other.conn, codeSilence, "another process of the node has connected, and this one does not answer")
		<-other.done
	}
}

// register adds l to the connections with its node, or returns a connection with another process of that node.
func (e *Endpoint) register(l *link) (other *link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	present := e.present[l.peer]
	if len(present) > 0 && present[0].incarnation != l.incarnation {
		return present[0]
	}
	e.present[l.peer] = append(present, l)
	return nil
}

// unregister removes l after its connection was closed.
func (e *Endpoint) unregister(l *link) {
	l.group.Wait()
	e.mu.Lock()
	if present := slices.DeleteFunc(e.present[l.peer], func(other *link) bool { return other == l }); len(present) > 0 {
		e.present[l.peer] = present
	} else {
		delete(e.present, l.peer)
	}
	e.mu.Unlock()
	close(l.done)
}

// The stages of an Endpoint. The first one is starting, and cloned is final.
const (
	starting int32 = iota
	active
	// cloned means that this process must end. It does not answer inquiries, so that the other process remains.
	cloned
)

// Active reports whether this process may vote and acknowledge entries. Otherwise Send drops such messages.
func (e *Endpoint) Active() bool { return e.stage.Load() == active }

const (
	// inquiryPause is the time between two inquiries while this process waits for the end of another one.
	inquiryPause = 100 * time.Millisecond
	// refusalTime is the time for which this process remains inactive after a peer that is connected with another
	// process has refused it, unless the peer accepts it. Connection attempts are repeated more often.
	refusalTime = 2 * refusedPause
)

// activate waits until no member that can be reached is connected with another process of this node.
func (e *Endpoint) activate() {
	for {
		missing, wait := e.missing(time.Now())
		if wait == 0 {
			if len(missing) == 0 || e.isOnlyProcess(missing) {
				e.stage.CompareAndSwap(starting, active)
				return
			}
			wait = inquiryPause
		}
		select {
		case <-e.changes:
		case <-time.After(wait):
		case <-e.ctx.Done():
			return
		}
	}
}

// missing returns the members without a connection to this node, and the remaining time to wait for them.
func (e *Endpoint) missing(now time.Time) (missing []uint64, wait time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.membersKnown {
		return nil, math.MaxInt64
	}
	for id, p := range e.peers {
		if p.address != "" && p.link == nil {
			missing = append(missing, uint64(id))
		}
	}
	links := *e.links.Load()
	switch {
	case len(missing) == 0:
		return nil, 0
	case len(links) == 0:
		return missing, math.MaxInt64
	}
	return missing, max(0, e.firstConnected.Add(e.startWait()).Sub(now), e.refusedAt.Add(refusalTime).Sub(now))
}

// startWait returns Limits.StartWait, or a longer time if a peer is distant.
func (e *Endpoint) startWait() time.Duration {
	return max(e.config.Limits.StartWait, 4*e.LongestRoundTrip())
}

// isOnlyProcess asks all members whether another process runs as this node. The connected members forward the inquiry
// to the missing ones.
func (e *Endpoint) isOnlyProcess(missing []uint64) bool {
	found := e.inquireAll(e.ctx, slices.Collect(maps.Values(*e.links.Load())), &peerpb.Inquiry{
		Node: uint64(e.self), Incarnation: e.config.Incarnation, Members: missing})
	for _, other := range found {
		if why := newConflict(e.self, process{incarnation: e.config.Incarnation}, other); why.code == codeCloned {
			e.endCloned(clonedBy(other.Address))
		}
	}
	return len(found) == 0
}

// handleRefusal handles the reason with which a peer has refused this process.
func (e *Endpoint) handleRefusal(l *link) {
	var refusal *quic.ApplicationError
	if !errors.As(context.Cause(l.conn.Context()), &refusal) || !refusal.Remote {
		return
	}
	switch {
	case refusal.ErrorCode == codeCloned && l.sentActive == e.Active():
		e.endCloned(clonedBy(refusal.ErrorMessage))
	case refusal.ErrorCode == codeCloned, refusal.ErrorCode == codeContested:
		if e.isReplaced(time.Now()) {
			e.endCloned(fmt.Errorf("%w: it took the place of this one while this one was stopped or could not be reached",
				clonedBy(refusal.ErrorMessage)))
		}
	}
}

// isReplaced records that a peer is connected with another process of this node that must end. It returns true if this
// process has had no connection for longer than a connection outlives its process. Then the other process has replaced
// it and is connected with all peers.
func (e *Endpoint) isReplaced(now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refusedAt = now
	if len(*e.links.Load()) > 0 {
		return false
	}
	if e.replacedSince.IsZero() {
		e.replacedSince = now
	}
	return now.Sub(e.replacedSince) > 2*e.config.Limits.PeerSilence
}

// endCloned ends this process. It must be called from a goroutine of the Endpoint.
func (e *Endpoint) endCloned(why error) {
	if e.stage.Swap(cloned) != cloned {
		e.group.Go(func() { e.config.OnCloned(why) })
	}
}

// maxInquiry is the maximum size of an Inquiry and of a Presence in bytes.
const maxInquiry = 16 << 10

// inquire sends an inquiry to the peer. It returns an error if the peer does not answer in time.
func (l *link) inquire(ctx context.Context, within time.Duration, inquiry *peerpb.Inquiry) ([]*peerpb.Presence_Process, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	s, err := l.openStream(ctx, peerpb.StreamHeader_KIND_INQUIRY)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { s.Close() })()
	presence := new(peerpb.Presence)
	if err := s.ask(inquiry, presence, maxInquiry); err != nil {
		return nil, err
	}
	for _, p := range presence.Processes {
		if p.Address == "" {
			p.Address = l.conn.RemoteAddr().String() // the peer has answered for itself
		}
	}
	return presence.Processes, nil
}

// inquireAll sends an inquiry to several peers concurrently. It ignores peers that do not answer.
func (e *Endpoint) inquireAll(ctx context.Context, links []*link, inquiry *peerpb.Inquiry) (found []*peerpb.Presence_Process) {
	var mu sync.Mutex // guards found
	var asking sync.WaitGroup
	for _, l := range links {
		asking.Go(func() {
			processes, err := l.inquire(ctx, e.startWait(), inquiry)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found = append(found, processes...)
		})
	}
	asking.Wait()
	return found
}

// serveInquiry answers an inquiry of a peer for other processes of a node.
func (l *link) serveInquiry(s *Stream) {
	defer s.finish(sqlconn.FinishTimeout)
	e, inquiry := l.endpoint, new(peerpb.Inquiry)
	if err := s.recvWithin(e.config.Limits.FirstFrame, inquiry, maxInquiry); err != nil {
		l.closeIfMalformed(err)
		return
	}
	var found []*peerpb.Presence_Process
	if raft.ID(inquiry.Node) != e.self {
		if raft.ID(inquiry.Node) == l.peer {
			inquiry.Address = l.conn.RemoteAddr().String()
		}
		found = e.inquireAll(s.Context(), e.inquiryTargets(inquiry), &peerpb.Inquiry{
			Node: inquiry.Node, Incarnation: inquiry.Incarnation, Address: inquiry.Address})
	} else if inquiry.Incarnation != e.config.Incarnation && e.stage.Load() != cloned {
		e.logClone(inquiry)
		found = []*peerpb.Presence_Process{{Incarnation: e.config.Incarnation, Active: e.Active()}}
	}
	_ = s.Send(&peerpb.Presence{Processes: found}) // without an answer the peer repeats the inquiry
}

// inquiryTargets returns the connections on which the inquiry is forwarded: the one with another process of the node,
// and those with the members that the inquiry lists.
func (e *Endpoint) inquiryTargets(inquiry *peerpb.Inquiry) (links []*link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if present := e.present[raft.ID(inquiry.Node)]; len(present) > 0 && present[0].incarnation != inquiry.Incarnation {
		links = append(links, present[0])
	}
	for _, id := range inquiry.Members {
		if l := e.linkTo(raft.ID(id)); l != nil && raft.ID(id) != raft.ID(inquiry.Node) {
			links = append(links, l)
		}
	}
	return links
}

// logClone logs once for each other process that it runs as this node.
func (e *Endpoint) logClone(other *peerpb.Inquiry) {
	if e.loggedClone.Swap(other.Incarnation) != other.Incarnation {
		e.log.Error("another process runs as this node, with a copy of its data directory: stop it and delete the copy",
			"node", e.self, "address", other.Address)
	}
}
