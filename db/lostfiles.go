package db

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
)

// fileCheckInterval is the time between two searches for deleted files.
const fileCheckInterval = 2 * time.Second

// watchFiles looks for deleted files until the node closes, or has lost one without which it cannot start.
func (n *Node) watchFiles(ctx context.Context) {
	isFailing := false
	for round := 0; task.Sleep(ctx, transport.UntilNext(fileCheckInterval)); round++ {
		lost, err := n.lostFile()
		if other := n.dir.Check(); other != nil { // afterwards, because it may be why a file seems lost
			n.endService(other)
			return
		}
		if lost != "" {
			n.endService(fmt.Errorf("%s was deleted or moved while the node was running", n.dir.File(lost)))
			return
		}
		err = errors.Join(err, n.databases.CheckFiles(ctx, round))
		if err != nil && !isFailing && ctx.Err() == nil {
			n.log.Warn("checking that the files of this node exist", "node", n.self.Node, "err", err)
		}
		isFailing = err != nil
	}
}

// lostFile returns a missing file of the node's identity or log, or "".
func (n *Node) lostFile() (string, error) {
	for _, name := range []string{"node.json", "tls"} {
		if _, err := os.Stat(n.dir.File(name)); errors.Is(err, fs.ErrNotExist) {
			return name, nil
		} else if err != nil {
			return "", err
		}
	}
	segments, err := n.wal.Missing()
	if len(segments) == 0 {
		return "", err
	}
	return filepath.Join("wal", segments[0]), nil
}

// endService keeps a node from acknowledging entries that it cannot keep. The only voter does not stop, because its
// open files may be the last copy of the rows. It does if the next start finds other data, which are probably the real
// ones.
func (n *Node) endService(why error) {
	if errors.Is(why, datadir.ErrReplaced) {
		n.log.Error("the node stops because its directory was replaced", "node", n.self.Node, "err", why)
		n.replica.Fail(why)
		return
	}
	if c := n.replica.Status().Configuration; len(c.Voters) == 1 && c.Voter(n.self.Node) && !c.Joint() {
		why = fmt.Errorf("%w: put it back and restart the node, or restore a backup; "+
			"until the process ends, Linux has its deleted files in /proc/%d/fd", why, os.Getpid())
		n.log.Error("the node has lost its files, and refuses all requests", "node", n.self.Node, "err", why)
		n.databases.Quarantine(model.Chain{}, why)
		return
	}
	n.log.Error("the node stops because it has lost its files", "node", n.self.Node, "err", why)
	n.replica.Fail(fmt.Errorf("%w: put it back, or add a new node, and then remove this one (`rsqld remove %d`)",
		why, n.self.Node))
}
