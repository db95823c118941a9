package survey

import (
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/raft"
)

// Usage is the size of a database that has a limit.
type Usage struct {
	Name       string
	Bytes, Max int64
}

// View is what one node knows about the cluster.
type View struct {
	// Survey lacks the results of Judge.
	control.Survey
	Configuration raft.Configuration
	// Permanent contains the learners that the leader does not promote.
	Permanent []raft.ID
	// Leaving contains the absent learners that the leader will remove.
	Leaving []raft.ID
	// Confirmed is set if a majority has just confirmed that the node has applied all committed entries.
	Confirmed bool
	Limited   []Usage
	// Interval is the time between two comparisons, or 0 if they are off.
	Interval time.Duration
}
