package member

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

const (
	// steadyTime is how long a node must have been healthy before a preferred leader yields to it, so that a node that crashes
	// repeatedly does not attract the leadership.
	steadyTime = 30 * time.Second
	// trialTime is how long a node must keep the leadership that it took over from a less preferred one.
	trialTime = time.Minute
	// shortTrialTime replaces trialTime for a node that is not the best one. It may yield after steadyTime, and if that
	// transfer fails, the other nodes see only that it has lost the leadership. Its trial must be over by then.
	shortTrialTime = steadyTime - 5*time.Second
	// A node that fails its trial, or does not take over, is no target for a pause, which doubles from firstPause to longestPause.
	firstPause, longestPause = 30 * time.Second, 10 * time.Minute
)

// ranking contains the preferred leaders, the best one first.
type ranking []raft.ID

// above returns the nodes that are preferred to a node. All nodes outside of the ranking are equal.
func (r ranking) above(id raft.ID) ranking {
	if i := slices.Index(r, id); i >= 0 {
		return r[:i]
	}
	return r
}

// prefers reports whether a is preferred to b.
func (r ranking) prefers(a, b raft.ID) bool { return slices.Contains(r.above(b), a) }

// trial returns the duration of a node's trial.
func (r ranking) trial(id raft.ID) time.Duration {
	if len(r.above(id)) > 0 {
		return shortTrialTime
	}
	return trialTime
}

// placement decides when the leader yields to a preferred node. It performs no I/O and reads no clock. Followers observe the
// leaders too, so that a pause continues at whichever node is elected. The zero value is ready to use.
type placement struct {
	// leader is the newest known leader, or the target of a transfer. since is when it became that.
	leader raft.ID
	since  time.Time
	// onTrial reports that leader has followed a less preferred node, and was not yet seen leading after its trial.
	onTrial bool
	// healthy contains since when the nodes have been healthy without interruption. It is emptied when the leader changes.
	healthy map[raft.ID]time.Time
	pauses  map[raft.ID]pause
}

// pause is a time in which a node is no target.
type pause struct {
	length time.Duration
	until  time.Time
}

// observe notes the current leader, which is 0 if there is none.
func (p *placement) observe(r ranking, leader raft.ID, now time.Time) {
	switch {
	case leader == 0:
	case leader != p.leader:
		if p.onTrial && r.prefers(p.leader, leader) {
			p.postpone(p.leader, now)
		}
		p.onTrial = p.leader != 0 && r.prefers(leader, p.leader)
		p.leader, p.since, p.healthy = leader, now, nil
	case p.onTrial && now.Sub(p.since) >= r.trial(leader):
		p.onTrial = false
		delete(p.pauses, leader)
	}
}

// postpone begins the next pause of a node.
func (p *placement) postpone(id raft.ID, now time.Time) {
	if p.pauses == nil {
		p.pauses = make(map[raft.ID]pause)
	}
	length := min(max(2*p.pauses[id].length, firstPause), longestPause)
	p.pauses[id] = pause{length, now.Add(length)}
}

// noteHealthy notes that a node is healthy. It may have restarted since the last note, but not after connected.
func (p *placement) noteHealthy(id raft.ID, connected, now time.Time) {
	if p.healthy == nil {
		p.healthy = make(map[raft.ID]time.Time)
	}
	if since, was := p.healthy[id]; !was || since.Before(connected) {
		p.healthy[id] = now
	}
}

// noteUnhealthy notes that a node could not lead now.
func (p *placement) noteUnhealthy(id raft.ID) { delete(p.healthy, id) }

// target returns the node to which the leader should yield now, or 0.
func (p *placement) target(r ranking, now time.Time) raft.ID {
	for _, id := range r.above(p.leader) {
		since, healthy := p.healthy[id]
		steady := now.Sub(since) >= steadyTime || !slices.Contains(r, p.leader)
		if healthy && steady && !now.Before(p.pauses[id].until) {
			return id
		}
	}
	return 0
}
