package offline

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft/wal"
)

// Inspect reads the log in the data directory of a stopped node and changes nothing. The error wraps datadir.ErrInUse
// if the node is running.
func Inspect(path string) (i wal.Inspection, err error) {
	d, self, err := datadir.OpenToRead(path)
	if err != nil {
		return i, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	cluster, err := self.ClusterID()
	if err != nil {
		return i, err
	}
	if i, err = wal.Inspect(readOnlyFiles{wal.OS()}, d.File("wal")); err != nil {
		return i, err
	}
	if i.Node == 0 { // no segment has a header
		i.Node, i.Cluster = self.Node, cluster
	}
	if i.Node != self.Node || i.Cluster != cluster {
		return i, fmt.Errorf("the log in %s is node %d's of cluster %x, and node.json says node %d of cluster %x",
			path, i.Node, i.Cluster, self.Node, cluster)
	}
	return i, nil
}

// AcceptLoss repairs the damaged log of a stopped node so that the node can start; see [wal.AcceptLoss] for the
// consequences. It refuses to give up an entry that a database has executed. The error wraps datadir.ErrInUse if the node
// is running.
func AcceptLoss(path string) (done wal.Repaired, err error) {
	d, self, err := datadir.OpenExisting(path)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	cluster, err := self.ClusterID()
	if err != nil {
		return done, err
	}
	set, err := openDatabases(d)
	if err != nil {
		return done, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	base, err := set.Durable()
	if err != nil {
		return done, err
	}
	newest, err := set.Newest()
	if err != nil {
		return done, err
	}
	if newest != base.Applied {
		i, err := wal.Inspect(wal.OS(), d.File("wal"))
		if err == nil {
			err = checkLevels(&i, base.Applied, newest)
		}
		if err != nil {
			return done, fmt.Errorf("the loss cannot be accepted: %w", err)
		}
	}
	return wal.AcceptLoss(wal.Options{Dir: d.File("wal"), Cluster: cluster, Node: self.Node, Seed: rand.Uint64()}, base)
}
