package db

import (
	"context"
	"errors"
	"time"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/raft"
)

// closeWait is how long a closing node waits for the end of a transaction that prevents the transfer of the leadership, and
// then for the end of running requests and transactions.
const closeWait = 2 * time.Second

// entryWait is how long a closing node waits for the entry that it executes. The next start repeats it.
const entryWait = 500 * time.Millisecond

// Withdraw begins a planned stop, which Close completes and resume calls off. The node still serves all requests, but
// is not ready, so neither a load balancer nor the check before another stop counts on it. A leader hands over, if that is
// possible before ctx ends and without ending a transaction.
func (n *Node) Withdraw(ctx context.Context) (resume func()) {
	resume = n.cluster.AnnounceStop()
	if ctx.Err() == nil && n.replica.Status().Role == raft.Leader {
		archived{n}.secure(ctx)
		n.members.HandOver(ctx)
	}
	return resume
}

// IsAlone reports whether the cluster has no other member.
func (n *Node) IsAlone() bool { return len(n.memberAddresses()) == 0 }

// Close transfers the leadership to another voter if this node is the leader, and waits briefly for the end of running
// requests and transactions, as long as ctx permits it. Then it ends all sessions and goroutines, and unlocks the data
// directory. Acknowledged writes are durable in any case. Later calls wait for the first one and return its result.
// It does not repeat the error that has stopped the node before: see Err.
func (n *Node) Close(ctx context.Context) error {
	return n.close(func() {
		archived{n}.secure(ctx)
		led := n.transferLeadership(ctx)
		brief, cancel := context.WithTimeout(ctx, closeWait)
		defer cancel()
		n.sessions.Drain(brief)
		if !led { // a preferred leader may have received the leadership meanwhile
			n.transferLeadership(ctx)
		}
		archived{n}.flush(ctx)
	})
}

// Abort closes the node without transferring the leadership. It is intended for tests of a crash.
func (n *Node) Abort(context.Context) error {
	over, cancel := context.WithCancel(context.Background())
	cancel()
	return n.close(func() { n.sessions.Drain(over) })
}

func (n *Node) close(before func()) error {
	n.closing.Do(func() {
		isReported := errors.Is(n.Err(), durable.ErrSyncFailed)
		n.cluster.AnnounceStop()
		before()
		n.life.End()
		n.syncWatcher.Wait()
		n.closeErr = n.closeParts()
		if !isReported {
			n.closeErr = errors.Join(n.closeErr, n.fuse.Err())
		}
		n.log.Info("node is down", "node", n.self.Node)
	})
	return n.closeErr
}

// transferLeadership transfers the leadership before Close. An error is only logged, because the other voters then
// elect a leader. It reports whether there was a leadership to transfer.
func (n *Node) transferLeadership(ctx context.Context) (led bool) {
	status := n.replica.Status()
	if status.Role != raft.Leader || len(status.Configuration.Voters) < 2 {
		return false
	}
	preferred := n.members.Successor(ctx)
	// Wait briefly for the end of open transactions.
	quiet, cancel := context.WithTimeout(ctx, closeWait)
	release, failed := n.stores.Quiesce(quiet)
	cancel()
	if failed == nil {
		defer release()
	}
	err := n.replica.Transfer(ctx, preferred)
	if err != nil && preferred != 0 {
		err = n.replica.Transfer(ctx, 0)
	}
	if err != nil {
		n.log.Info("leadership was not transferred before closing", "node", n.self.Node, "err", err)
	}
	return true
}

// closeParts stops the parts of the node. The endpoint is first, so that no new requests arrive.
func (n *Node) closeParts() error {
	if n.databases != nil { // the endpoint waits for the installation of a snapshot
		defer time.AfterFunc(entryWait, n.databases.Halt).Stop()
	}
	var errs []error
	if n.endpoint != nil {
		errs = append(errs, n.endpoint.Close())
	}
	n.life.Wait()
	if n.replica != nil {
		errs = append(errs, n.replica.Close())
	}
	if n.databases != nil {
		errs = append(errs, n.databases.Close())
	}
	if n.fuse.Err() != nil { // also of the last checkpoint, whose failure SQLite ignores
		n.markFailedSync()
	}
	errs = append(errs, n.dir.Close())
	return errors.Join(errs...)
}
