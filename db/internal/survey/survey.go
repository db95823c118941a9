package survey

import (
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Survey is the state of a cluster.
type Survey struct {
	Cluster string `json:"cluster"`
	// Asked is the name of the node that has made the survey.
	Asked string `json:"asked"`
	// Well is set if there are no Warnings.
	Well bool `json:"well"`
	// Tolerates is the number of further voters that may fail. It is negative if the cluster has no majority.
	Tolerates  int        `json:"tolerates"`
	Execution  uint32     `json:"execution"`
	Databases  int        `json:"databases"`
	Nodes      []Node     `json:"nodes"`
	Archive    *Archive   `json:"archive"`
	Comparison Comparison `json:"comparison"`
	Warnings   []Warning  `json:"warnings"`
}

// Warning describes something that an operator should change, and how.
type Warning struct {
	// Node is the name of the member that it concerns, or empty for the whole cluster.
	Node   string `json:"node,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// Node is a member of the cluster.
type Node struct {
	ID      raft.ID `json:"id"`
	Name    string  `json:"name"`
	Address string  `json:"address"`
	// Permanent is set for a learner that the leader does not promote.
	Permanent bool `json:"-"`
	// Lag is the number of committed entries that it has not applied.
	Lag raft.Index `json:"lag"`
	Condition
}

// Unreachable is the role of a member that has not answered.
const Unreachable = "unreachable"

// Condition is what a member says about itself. One with an earlier program says only what precedes Connected.
type Condition struct {
	Role    string     `json:"role"`
	Version string     `json:"version,omitempty"`
	Applied raft.Index `json:"applied"`
	Commit  raft.Index `json:"commit"`
	Ready   bool       `json:"ready"`
	// Findings are the warnings about this member. They include the reason why it is not ready.
	Findings []Warning `json:"findings,omitempty"`

	// Connected contains the members that it can reach, including itself.
	Connected []raft.ID `json:"connected,omitempty"`
	// Changing is set while its newest configuration is joint or not committed.
	Changing    bool      `json:"changing,omitempty"`
	Free        uint64    `json:"free_bytes,omitempty"`
	Certificate time.Time `json:"certificate_expires,omitzero"`
	// Archive is nil if it runs without --archive.
	Archive *Archive `json:"archive,omitempty"`
}

// Archive is the state of the uploads of one node.
type Archive struct {
	// Age is the time since all applied entries were archived, in seconds.
	Age float64 `json:"age_seconds"`
	// Missing is the number of entries that have not expired and cannot be restored.
	Missing uint64 `json:"missing_entries"`
	// RecentGap reports that the node has noticed a gap or an emptied archive within GapTime.
	RecentGap bool `json:"recent_gap,omitempty"`
	// Error is that of the last attempt.
	Error string `json:"error,omitempty"`
	// Conflict reports that the store works, but is not the archive of the history of this node.
	Conflict bool `json:"conflict,omitempty"`
}

// Comparison is the last comparison of the content of all nodes.
type Comparison struct {
	// Age is the time since its end in seconds. Before the first one, it is the time since the first start of the node.
	Age float64 `json:"age_seconds"`
	// Result is that of package verify, and empty before the first one. Text describes it.
	Result string `json:"result"`
	Text   string `json:"text"`
}

// Usage is the size of a database that has a limit.
type Usage struct {
	Name       string
	Bytes, Max int64
}

// View is what one node knows about the cluster.
type View struct {
	// Survey lacks the results of Judge.
	Survey
	Configuration raft.Configuration
	// Confirmed is set if a majority has just confirmed that the node has applied all committed entries.
	Confirmed bool
	Limited   []Usage
	// Interval is the time between two comparisons, or 0 if they are off.
	Interval time.Duration
}
