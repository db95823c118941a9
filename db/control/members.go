package control

import "context"

// The roles of a node.
const (
	Leader    = "leader"
	Follower  = "follower"
	Candidate = "candidate"
	Learner   = "learner"
	// Unreachable stands for the role of a node that has not answered in time.
	Unreachable = "unreachable"
)

// Node is a member of the cluster. The fields from Term to Reads are empty if it is unreachable. A bound user does not
// see Applied, Lag, Free and Reads, which depend on other databases.
type Node struct {
	ID      uint64  `column:"id"`
	Name    string  `column:"name"`
	Role    string  `column:"role"`
	Address string  `column:"address"`
	Term    *uint64 `column:"term"`
	Applied *uint64 `column:"applied"`
	// Lag is the number of committed entries that it has not applied.
	Lag *uint64 `column:"lag"`
	// RTT is the round-trip time from the session's node, such as "1.2ms".
	RTT     string `column:"rtt,null,optional"`
	Version string `column:"version,null,optional"`
	// Free is the free space of its disk, such as "12 GiB".
	Free string `column:"free,null,optional"`
	// Reads is the number of reads per second.
	Reads *int64 `column:"reads,optional"`
	// Voter comes from the configuration, so it is known even if the node is unreachable.
	Voter *bool `column:"voter,optional"`
}

// Nodes lists the members. It needs no quorum.
func (c Client) Nodes(ctx context.Context) ([]Node, error) { return Query[Node](ctx, c, "nodes") }

// Member identifies a node.
type Member struct {
	ID      uint64 `column:"id"`
	Name    string `column:"name"`
	Address string `column:"address"`
}

// Leader returns the leader that the session's node knows.
func (c Client) Leader(ctx context.Context) (Member, error) {
	return queryOne[Member](ctx, c, "leader")
}

// State is the state of a node in the consensus. Released members count its columns, so it cannot get another one.
type State struct {
	Role    string `column:"role"`
	Term    uint64 `column:"term"`
	Applied uint64 `column:"applied"`
	Commit  uint64 `column:"commit"`
	Version string `column:"version"`
}

// Self returns the state of the session's node.
func (c Client) Self(ctx context.Context) (State, error) { return queryOne[State](ctx, c, "self") }

// StopCheck tells whether a node may be stopped.
type StopCheck struct {
	// Node is its name.
	Node string `column:"node"`
	// Refusal is the reason why it must keep running. It is empty if the node may be stopped.
	Refusal string `column:"refusal,null"`
}

// MayStop checks that the cluster keeps its quorum without the node that has an id or a name.
func (c Client) MayStop(ctx context.Context, node string) (StopCheck, error) {
	return queryOne[StopCheck](ctx, c, "may_stop", node)
}
