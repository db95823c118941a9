package db

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Member is a row of the table of members.
type Member struct {
	ID      raft.ID
	Name    string
	Address string
	// Learner reports that the member is a permanent learner, which the leader does not promote.
	Learner bool
}

// Members returns the known members, sorted by ID. Until this node has applied the entry that admitted it, it uses the
// list that it received when it joined: the replicated table may still contain outdated addresses and may not contain
// the leader.
func (n *Node) Members() []Member {
	var members []Member
	if n.engine.MemberKey(n.self.Node) == nil {
		for _, m := range n.self.Members {
			members = append(members, Member{ID: m.Node, Name: m.Name, Address: m.Address})
		}
	} else {
		for _, m := range n.engine.Members() {
			members = append(members, Member{m.ID, m.Name, m.Address, m.Learner})
		}
	}
	slices.SortFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

func (n *Node) member(id raft.ID) (Member, bool) {
	for _, m := range n.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// memberWithKey returns the member with a public key (PKIX DER), or 0.
func (n *Node) memberWithKey(key []byte) raft.ID {
	for _, m := range n.engine.Members() {
		if slices.Equal(m.PublicKey, key) {
			return m.ID
		}
	}
	return 0
}

func (n *Node) wireMembers() (members []*sqlpb.Member) {
	configuration := n.replica.Status().Configuration
	for _, m := range n.Members() {
		members = append(members, &sqlpb.Member{Id: uint64(m.ID), Name: m.Name, Address: m.Address,
			Learner: configuration.Learner(m.ID)})
	}
	return members
}

// reachableVoters returns the number of voters that this node can reach, including itself, and the number of all
// voters.
func (n *Node) reachableVoters() (reached, voters int) {
	configuration := n.replica.Status().Configuration
	for _, id := range configuration.Voters {
		if id == n.self.Node || n.endpoint.Connected(id) {
			reached++
		}
	}
	return reached, len(configuration.Voters)
}

const (
	// housekeepingInterval is the interval at which a node checks for changes of the members, and the leader for
	// learners that can be promoted. idleInterval is that interval while nothing is applied.
	housekeepingInterval = 50 * time.Millisecond
	idleInterval         = 2 * time.Second
	// choreTimeout limits one attempt to publish an address. choreDelay is the delay after a task of housekeeping that
	// failed or changed something: a failed attempt rarely succeeds immediately, and a change must first be applied on
	// this node.
	choreTimeout = 2 * time.Second
	choreDelay   = 500 * time.Millisecond
)

// poll calls check after entries were applied, at intervals from housekeepingInterval to idleInterval, until ctx ends. If
// check returns true, it waits for something else, and the next interval is housekeepingInterval.
func (n *Node) poll(ctx context.Context, check func() bool) {
	for {
		next, begun := n.replica.Applied()+1, time.Now()
		if waits := check(); !waits {
			idle, cancel := context.WithTimeout(ctx, transport.UntilNext(idleInterval))
			_ = n.replica.WaitApplied(idle, next) // without an entry, the check is due too
			cancel()
		}
		if !task.Sleep(ctx, housekeepingInterval-time.Since(begun)) {
			return
		}
	}
}

// followMembers updates the transport's peers when the members change, and checks for new authorities.
func (n *Node) followMembers(ctx context.Context) {
	var authorities []engine.Authority
	n.poll(ctx, func() bool {
		n.updatePeers()
		authorities = n.noticeAuthorities(authorities)
		return false
	})
}

// housekeeping publishes a changed address of this node. On the leader it also changes the voters and the table of members. Both wait for the
// cluster, whereas followMembers creates the connections that they need and therefore runs in another goroutine.
func (n *Node) housekeeping(ctx context.Context) {
	logged := "" // the last logged error; repetitions are not logged
	n.poll(ctx, func() bool {
		bounded, cancel := context.WithTimeout(ctx, n.answerTimeout(choreTimeout))
		announced := n.announce(bounded)
		failed := n.deleteRemoved(bounded)
		cancel()
		var peer raft.ID
		if failed == nil {
			peer, failed = n.adjustVoters(ctx)
		}
		if failed != nil && ctx.Err() == nil {
			if text := fmt.Sprint(peer, failed); text != logged {
				logged = text
				n.log.Info("could not change the members yet", "peer", peer, "err", failed)
			}
		}
		if announced || failed != nil {
			task.Sleep(ctx, choreDelay) // poll returns if ctx has ended
		}
		return n.hasChores()
	})
}

// hasChores reports whether housekeeping waits to publish this node's address, or for a learner that is catching up.
func (n *Node) hasChores() bool {
	if self, known := n.member(n.self.Node); known && self.Address != n.address {
		return true
	}
	return slices.ContainsFunc(n.replica.Status().Peers, func(p raft.PeerStatus) bool {
		m, known := n.member(p.ID)
		return p.Learner && p.Alive && !p.CaughtUp && known && !m.Learner
	})
}

// updatePeers sets the peers of the transport to all members except this node. A node is in the table of members before
// it is in the configuration, so that the leader can reach a learner as soon as it replicates to it.
func (n *Node) updatePeers() {
	peers := make(map[raft.ID]string)
	for _, m := range n.Members() {
		if m.ID != n.self.Node {
			peers[m.ID] = n.hints.address(m.ID, m.Address, time.Now())
		}
	}
	n.endpoint.SetPeers(peers)
}

// maxName is the maximum length of a node's name in bytes. It equals that of a host name and of a file name.
const maxName = 255

// checkName returns an error if a node cannot have the name. Commands accept the name or the ID of a node, so a name
// must not look like an ID.
func checkName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the name is empty")
	case len(name) > maxName:
		return fmt.Errorf("a name of %d bytes is too long: the maximum is %d bytes", len(name), maxName)
	case !utf8.ValidString(name):
		return fmt.Errorf("the name %q is not valid UTF-8", name)
	case strings.Trim(name, "0123456789") == "":
		return fmt.Errorf("the name %q is a number, which commands use as the id of a node: use n%s", name, name)
	}
	return nil
}

// defaultName returns the default name of a node: preferred, or else the last element of its data directory.
func defaultName(preferred, data string) (string, error) {
	name := preferred
	if name == "" {
		path, err := filepath.Abs(data)
		if err != nil {
			return "", fmt.Errorf("finding the data directory: %w", err)
		}
		name = filepath.Base(path)
	}
	if strings.Trim(name, "0123456789/\\") == "" { // a number, or the root directory
		name = "n" + strings.Trim(name, "/\\")
	}
	return name, checkName(name)
}
