package db

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
)

// watchMembership warns if the node does not have the role of its configuration, and stops serving rows when it is
// removed. The program around it may keep running, but its rows and its users are no longer those of the cluster.
func (n *Node) watchMembership(ctx context.Context) {
	if n.config.Learner && n.AwaitStart(ctx) == nil {
		if self, known := n.cluster.Member(n.self.Node); known && !self.Learner {
			n.log.Warn("--learner has no effect, because it applies only when a node joins: "+
				"omit it, or make this node a learner with `rsqld demote`", "node", n.self.Node)
		}
	}
	select {
	case <-n.Done():
	case <-ctx.Done():
	}
	if errors.Is(n.Err(), ErrRemoved) {
		n.sessions.RefuseRows(n.Err())
		n.storeRemoval(n.Err())
	}
}

// removalFile exists in the data directory of a node that was removed.
const removalFile = "removed"

// removalText is the content of removalFile. It no longer matches after a recovery, or for another node.
func (n *Node) removalText() string {
	return fmt.Sprintf("node %d was removed from cluster %s in epoch %v\n", n.self.Node, n.self.Cluster, n.self.Epoch)
}

// storeRemoval makes a removal durable. A node that was left behind by a recovery may have the only key of the CA, and
// is a member again if that recovery is undone.
func (n *Node) storeRemoval(why error) {
	if errors.Is(why, cluster.ErrLeftBehind) {
		return
	}
	if err := n.keyring.DeleteKeys(); err != nil {
		n.log.Error("this removed node keeps the key of the CA: delete its data directory, or rotate the CA", "err", err)
	}
	if err := n.dir.Replace(removalFile, []byte(n.removalText())); err != nil {
		n.log.Warn("after a restart, this node serves reads until it learns of its removal again", "err", err)
	}
}

// recallRemoval stops a node that was removed before this start. It must precede the first request.
func (n *Node) recallRemoval() {
	path := n.dir.File(removalFile)
	text, err := os.ReadFile(path)
	if string(text) == n.removalText() {
		err = fmt.Errorf("%w (as %s records)", ErrRemoved, path)
	}
	if err != nil && !os.IsNotExist(err) {
		n.sessions.RefuseRows(err)
		n.replica.Fail(err)
	}
}
