package db

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A node tells clients that it is catching up when it has lacked committed entries for logPatience, or for
// snapshotPatience if it receives a snapshot. Until then they wait, so that a short lag causes no errors.
const (
	logPatience      = 3 * time.Second
	snapshotPatience = time.Second
)

// isCatchingUp reports whether this node has lacked committed entries for longer than clients wait.
func (n *Node) isCatchingUp() bool {
	since, behind := n.freshness.behindSince(n.replica.Applied())
	patience := logPatience
	if _, receiving := n.endpoint.ReceivingSnapshot(); receiving {
		patience = snapshotPatience
	}
	return behind && time.Since(since) >= patience
}

// lacksEntries reports whether this node knows that it lacks committed entries, for however short a time.
func (n *Node) lacksEntries() bool {
	applied := n.replica.Applied()
	_, behind := n.freshness.behindSince(applied)
	_, receiving := n.endpoint.ReceivingSnapshot()
	return behind || receiving || applied == 0
}

// catchUpText returns the progress of a node that is catching up: that of its snapshot, or else that of the log.
func (n *Node) catchUpText() string {
	percent, receiving := n.endpoint.ReceivingSnapshot()
	if !receiving {
		percent = n.freshness.percent(n.replica.Applied())
	}
	return fmt.Sprintf("catching up, %d %%", min(percent, 99))
}

// catchingUp returns the error of a request that this node cannot answer until it has caught up.
func (n *Node) catchingUp() *fault.Error {
	return &fault.Error{Class: sqlpb.Class_CLASS_STALE, Retry: sqlpb.Retry_RETRY_SAME,
		Message: fmt.Sprintf("node %d is %s: use another node, or try again later", n.self.Node, n.catchUpText())}
}

// catchUpBriefly is catchUp on any node, but waits for the entries only until isCatchingUp.
func (n *Node) catchUpBriefly(ctx context.Context) *fault.Error {
	bounded, cancel := n.bounded(ctx)
	defer cancel()
	p, err := n.prove(bounded)
	if err != nil {
		if bounded.Err() != nil {
			return fault.Ended(bounded)
		}
		return n.noQuorum()
	}
	for n.replica.Applied() < p.index {
		if n.isCatchingUp() || !task.Sleep(bounded, holdRetry) {
			return n.catchingUp()
		}
	}
	return nil
}
