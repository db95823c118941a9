package db

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/trust"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
)

// identify loads the identity of the node, or creates it by joining or founding a cluster.
func (n *Node) identify(ctx context.Context, conn net.PacketConn) error {
	var err error
	if n.secret, err = join.ReadSecret(n.config.JoinSecret); err != nil {
		return err
	}
	self, known, err := n.dir.Load()
	if err == nil && !known {
		err = n.config.checkCredentials()
	}
	if err != nil {
		return err
	}
	if self, err = offline.FinishRecovery(n.dir, self, n.config.LogFiles); err != nil {
		return err
	}
	n.self = self
	if known && self.Address != n.address { // clients on this machine compare it with the address that they want
		n.self.Address = n.address
		if err := n.dir.Commit(n.self); err != nil { // the disk may be full
			n.log.Warn("the new address of the node was not stored", "node", self.Node, "address", n.address, "err", err)
		}
	}
	switch {
	case known && n.secret.IsZero() && (len(n.config.Join) > 0 || n.config.Token != ""):
		n.log.Info("the directory already contains a node: --join-token is not needed, and --join only if the node cannot find the others", "node", self.Node)
	case !known:
		n.self, err = n.becomeMember(ctx, conn)
	}
	if err != nil {
		return err
	}
	if n.clusterID, err = n.self.ClusterID(); err != nil {
		return err
	}
	n.keyring = trust.NewKeyring(trust.KeyringConfig{
		ClusterID: n.clusterID, Dir: n.dir, Log: n.log, MemberKey: n.memberKey, Self: n.self,
		Predecessors:        func() [][]byte { return n.engine.State().Predecessors },
		CertificateLifetime: n.config.CertificateLifetime,
	})
	return n.keyring.Load()
}

// becomeMember fills an empty data directory by joining or founding a cluster.
func (n *Node) becomeMember(ctx context.Context, conn net.PacketConn) (datadir.Node, error) {
	joiner := join.New(join.Config{
		Address: n.address, CreateLog: n.createLog, Dir: n.dir, Log: n.log, Secret: n.secret, Versions: n.versions,
		CertificateLifetime: n.config.CertificateLifetime, Clock: n.config.Clock, DefaultName: n.config.DefaultName,
		DialSocket: n.config.DialSocket, Join: n.config.Join, JoinSecret: n.config.JoinSecret,
		Learner: n.config.Learner, Limits: n.config.Limits, Name: n.config.Name, Settings: n.config.Settings,
		Token: n.config.Token, TokenWait: n.config.TokenWait, Init: n.config.Init,
	})
	return joiner.Run(ctx, conn)
}

// createLog creates the log of a new node. first is its first record, or nil.
func (n *Node) createLog(cluster identity.Cluster, node raft.ID, first *raft.Write) error {
	log, err := wal.Create(n.walOptions(cluster, node))
	if err != nil {
		return fmt.Errorf("creating the log: %w", err)
	}
	if first != nil {
		if err := log.Append(first); err != nil {
			return errors.Join(fmt.Errorf("writing the first entries: %w", err), log.Close())
		}
	}
	if err := log.Close(); err != nil {
		return fmt.Errorf("closing the log: %w", err)
	}
	return nil
}
