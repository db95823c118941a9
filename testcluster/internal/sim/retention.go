package sim

import (
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// This file corresponds to the code in replica.Replica that keeps the log within its limit.

// cutDelay is the mean time until a log near its limit is compacted. In this time the state machine becomes durable.
const cutDelay = 2 * time.Millisecond

// watchLimit compacts the log when it is near its limit, and delays entries and proposals at the limit.
func (n *node) watchLimit() {
	applied := n.applier.Applied()
	if n.retention.Due(applied) && !n.cutting {
		n.cutting = true
		n.later(n.life, exponential(n.chance, cutDelay), func() {
			n.cutting = false
			status := n.handler.Status()
			n.compact(n.retention.Through(n.Now(), &status))
			if n.up {
				n.wake()
			}
		})
	}
	waiting := 0
	for _, write := range slices.Concat(n.writing, n.queue) {
		waiting += entryBytes(write)
	}
	n.handler.AtLimit(n.retention.AtLimit(applied, n.commit, int64(waiting)))
}

// burst returns the number of waiting writes that are combined into one record. It is at least one, and their size is a
// small part of the log.
func (n *node) burst() (count int) {
	for bytes := 0; count < len(n.queue); count++ {
		if bytes += entryBytes(n.queue[count]); count > 0 && bytes > int(n.world.swarm.logMax/32) {
			break
		}
	}
	return count
}

func entryBytes(write *raft.Write) (bytes int) {
	for i := range write.Entries {
		bytes += len(write.Entries[i].Data)
	}
	return bytes
}

// limited checks that the log is within its limit. Two of its files do not count, because they may contain no entries.
func (c *checker) limited(n *node) {
	if limit := c.world.swarm.logMax - 2*n.log.SegmentSize(); n.log.Size() > limit {
		c.world.fail("log-limit", "the log of node %d has %d bytes, the limit is %d; it ends at %v, the commit index is %d, the applied index %d", n.id, n.log.Size(), limit, n.shadow.last(), n.commit, n.applier.Applied())
	}
}
