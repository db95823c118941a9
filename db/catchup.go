package db

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// catchUpWait is the time for which a node may lack committed entries before it tells clients that it is catching up.
const catchUpWait = time.Second

// isCatchingUp reports whether this node has known for catchUpWait of committed entries that it has not applied.
func (n *Node) isCatchingUp() bool {
	since, behind := n.freshness.behindSince(n.replica.Applied())
	return behind && time.Since(since) >= catchUpWait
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
func (n *Node) catchingUp() *Error {
	return &Error{Class: sqlpb.Class_CLASS_STALE, Retry: sqlpb.Retry_RETRY_SAME,
		Message: fmt.Sprintf("node %d is %s: use another node, or try again later", n.self.Node, n.catchUpText())}
}

// catchUpBriefly is catchUp on any node, but waits at most catchUpWait for the entries.
func (n *Node) catchUpBriefly(ctx context.Context) *Error {
	bounded, cancel := n.bounded(ctx)
	defer cancel()
	p, err := n.prove(bounded)
	if err != nil {
		if bounded.Err() != nil {
			return ended(bounded)
		}
		return n.noQuorum()
	}
	brief, stop := context.WithTimeout(ctx, n.answerTimeout(catchUpWait))
	defer stop()
	if n.replica.WaitApplied(brief, p.index) != nil {
		return n.catchingUp()
	}
	return nil
}
