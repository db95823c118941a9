package archive

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Witness knows what an Uploader cannot: the time before its start, and the other members. It is told what the archive
// loses. Its methods may be called concurrently, and several times for one event.
type Witness interface {
	// Claimed is called when the store has the archive of this cluster. wasEmpty reports that it has just begun.
	Claimed(wasEmpty bool)
	// Emptied is called when the archive has lost all snapshots.
	Emptied()
	// Lacks is called after each check by the leader, with all gaps of an epoch whose newest entry is end.
	Lacks(epoch string, gaps []Gap, end raft.Index)
	// Abandoned is called before the archive leaves an epoch that has entries which the cluster lacks.
	Abandoned(epoch string, end raft.Index)
	// LongestKeep returns the longest Config.Keep of the other members. After an error, nothing expires.
	LongestKeep(context.Context) (time.Duration, error)
}

// noWitness is the default of Config.Witness.
type noWitness struct{}

func (noWitness) Claimed(bool)                                       {}
func (noWitness) Emptied()                                           {}
func (noWitness) Lacks(string, []Gap, raft.Index)                    {}
func (noWitness) Abandoned(string, raft.Index)                       {}
func (noWitness) LongestKeep(context.Context) (time.Duration, error) { return 0, nil }
