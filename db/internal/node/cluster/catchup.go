package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A node tells clients that it is catching up when it has lacked committed entries for logTimeout, or for
// snapshotTimeout if it receives a snapshot. Until then they wait, so that a short lag causes no errors.
const (
	logTimeout      = 3 * time.Second
	snapshotTimeout = time.Second
)

// IsCatchingUp reports whether this node has lacked committed entries for longer than clients wait.
func (pr *Progress) IsCatchingUp() bool {
	since, behind := pr.freshness.behindSince(pr.replica.Applied())
	timeout := logTimeout
	if _, receiving := pr.endpoint.ReceivingSnapshot(); receiving {
		timeout = snapshotTimeout
	}
	return behind && time.Since(since) >= timeout
}

// IsReplaying reports whether reads at level session wait until the only voter has applied its log again. Without a
// second voter, users expect no old rows. The wait ends after logTimeout, because a full disk can prevent the replay.
func (pr *Progress) IsReplaying() bool {
	return pr.replica.Applied() < pr.ownLog && time.Since(pr.started) < logTimeout
}

// LacksEntries reports whether this node knows that it lacks committed entries, for however short a time.
func (pr *Progress) LacksEntries() bool {
	applied := pr.replica.Applied()
	_, behind := pr.freshness.behindSince(applied)
	_, receiving := pr.endpoint.ReceivingSnapshot()
	return behind || receiving || applied == 0
}

// catchUpText returns the progress of a node that is catching up: that of its snapshot, or else that of the log.
func (pr *Progress) catchUpText() string {
	percent, receiving := pr.endpoint.ReceivingSnapshot()
	if !receiving && pr.replica.Status().Last.Index <= 1 { // entries would have arrived at once
		return "catching up, 0 %, and waits for the leader to prepare a snapshot"
	}
	if !receiving {
		percent = pr.freshness.percent(pr.replica.Applied())
	}
	return fmt.Sprintf("catching up, %d %%", min(percent, 99))
}

// CatchingUp returns the error of a request that this node cannot answer until it has caught up.
func (pr *Progress) CatchingUp() *fault.Error {
	return &fault.Error{Class: sqlpb.Class_CLASS_STALE, Retry: sqlpb.Retry_RETRY_SAME,
		Message: fmt.Sprintf("node %d is %s: use another node, or try again later", pr.self.Node, pr.catchUpText())}
}

// CatchUpBriefly is CatchUp on any node, but waits for the entries only until IsCatchingUp.
func (pr *Progress) CatchUpBriefly(ctx context.Context) *fault.Error {
	bounded, cancel := pr.cluster.Bounded(ctx)
	defer cancel()
	p, err := pr.confirm(bounded)
	if err != nil {
		if bounded.Err() != nil {
			return fault.Ended(bounded)
		}
		return pr.cluster.NoQuorum()
	}
	for pr.replica.Applied() < p.index {
		if pr.IsCatchingUp() || !task.Sleep(bounded, RetryDelay) {
			return pr.CatchingUp()
		}
	}
	return nil
}
