package control

import (
	"context"
	"fmt"
	"time"
)

// Survey runs the health checks on all members. It needs no quorum.
func (c Client) Survey(ctx context.Context) (Survey, error) {
	row, err := queryOne[SurveyRow](ctx, c, "survey")
	return row.Survey, err
}

// SurveyRow is the row of the verb survey.
type SurveyRow struct {
	Survey Survey `column:"survey,json"`
}

// Survey is the state of a cluster. Its JSON is the output of `rsqld status --json`.
type Survey struct {
	Cluster string `json:"cluster"`
	// Asked is the name of the node that has made the survey.
	Asked string `json:"asked"`
	// Well is set if there are no Warnings.
	Well bool `json:"well"`
	// Tolerates is the number of further voters that may fail. It is negative if the cluster has no majority.
	Tolerates  int            `json:"tolerates"`
	Execution  uint32         `json:"execution"`
	Databases  int            `json:"databases"`
	Nodes      []SurveyedNode `json:"nodes"`
	Archive    *ArchiveState  `json:"archive"`
	Comparison Comparison     `json:"comparison"`
	Warnings   []Warning      `json:"warnings"`
}

// Warning describes something that an operator should change, and how.
type Warning struct {
	// Check is the name of the health check.
	Check string `json:"check,omitempty"`
	// Node is the name of the member that it concerns, or empty for the whole cluster.
	Node   string `json:"node,omitempty"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Incident is the ID of the Incident of which it warns, or empty if it describes the present.
	Incident string `json:"incident,omitempty"`
}

// SurveyedNode is a member in a Survey.
type SurveyedNode struct {
	ID      uint64 `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"`
	// Lag is the number of committed entries that it has not applied.
	Lag uint64 `json:"lag"`
	Condition
}

// Condition is what a member says about itself.
type Condition struct {
	Role    string `json:"role"`
	Version string `json:"version,omitempty"`
	Applied uint64 `json:"applied"`
	Commit  uint64 `json:"commit"`
	Ready   bool   `json:"ready"`
	// Findings are the warnings about this member. They include the reason why it is not ready. A Survey has them
	// in its Warnings instead.
	Findings []Warning `json:"findings,omitempty"`

	// Connected contains the members that it can reach, including itself.
	Connected []uint64 `json:"connected,omitempty"`
	// Stopping is set during a planned stop, in which it serves and is not ready.
	Stopping bool `json:"stopping,omitempty"`
	// Changing is set while its newest configuration is joint or not committed.
	Changing    bool      `json:"changing,omitempty"`
	Free        uint64    `json:"free_bytes,omitempty"`
	Certificate time.Time `json:"certificate_expires,omitzero"`
	// Archive is nil if it runs without --archive.
	Archive *ArchiveState `json:"archive,omitempty"`
	// Healings are those of the last seven days, the oldest first.
	Healings []Healing `json:"healings,omitempty"`
	// LongWrites are the running ones, the oldest first. Only the leader has any.
	LongWrites []LongWrite `json:"long_writes,omitempty"`
	// Advice says what could be better, such as the speed. Unlike a warning, it does not affect Survey.Well.
	Advice []string `json:"advice,omitempty"`
}

// LongWrite is a request or a transaction that has computed for long. The other writers of its database wait for it.
type LongWrite struct {
	Database string `json:"database"`
	// Session is the id with which it can be cancelled.
	Session string `json:"session"`
	// Seconds is the time for which it has held the write lock.
	Seconds float64 `json:"seconds"`
	// OnAllNodes is false for a transaction before its commit, which only the leader executes.
	OnAllNodes bool `json:"on_all_nodes"`
	// Steps counts those of SQLite's virtual machine on the leader. Total is their final number, or 0 if it is unknown.
	Steps int64 `json:"steps"`
	Total int64 `json:"total_steps,omitempty"`
}

// Progress describes how far the write is.
func (w LongWrite) Progress() string {
	done, where := fmt.Sprintf("%d steps", w.Steps), "the leader"
	if w.Total > 0 {
		done = fmt.Sprintf("%d %%", min(100, 100*w.Steps/w.Total))
	}
	if w.OnAllNodes {
		where = "all nodes"
	}
	return fmt.Sprintf("%s on %s after %v", done, where, time.Duration(w.Seconds)*time.Second)
}

// ArchiveState is the state of the uploads of one node.
type ArchiveState struct {
	// Age is the time since all applied entries were archived, in seconds.
	Age float64 `json:"age_seconds"`
	// Unconfirmed reports that the leader has not yet found the newest state restorable, as before the first snapshot is complete.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Waiting is the time for which a running call to the store has had no answer, in seconds.
	Waiting float64 `json:"waiting_seconds,omitempty"`
	// Missing is the number of entries that have not expired and cannot be restored.
	Missing uint64 `json:"missing_entries"`
	// Accepted reports that an administrator has acknowledged the incidents of all missing entries.
	Accepted bool `json:"accepted,omitempty"`
	// RecentGap reports a gap or an emptied archive that is not acknowledged.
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
	// Result is equal, differs or incomplete, and empty before the first one. Text describes it.
	Result string `json:"result"`
	Text   string `json:"text"`
}

// Healing is the repair of a member's copy of a database.
type Healing struct {
	Database string `json:"database"`
	// Time is when the member has noticed the fault.
	Time time.Time `json:"time"`
	// Kind is damaged, diverged or disputed.
	Kind   string `json:"kind"`
	Reason string `json:"reason"`
	// Kept is the path of the old file in the data directory, or empty.
	Kept string `json:"kept,omitempty"`
	// Acknowledged reports that the member was the leader while writes had other results on it than on the others.
	Acknowledged bool `json:"acknowledged,omitempty"`
}
