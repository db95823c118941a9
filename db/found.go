package db

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
)

// founder is the ID of a cluster's first node. Each later node has the next ID.
const founder raft.ID = 1

// bootstrapIndex is the index of the bootstrap entry, which creates the first user.
const bootstrapIndex raft.Index = 2

// foundCluster initializes the directory as the first node of a new cluster. It creates the cluster's authority, the
// credential of the first administrator, a permanent join token, and a log with two entries: the configuration with one
// voter, and the bootstrap command.
func (n *Node) foundCluster(address string) error {
	var cluster identity.Cluster
	rand.Read(cluster[:])
	n.self = datadir.Node{Cluster: hex.EncodeToString(cluster[:]), Node: founder, Name: cmp.Or(n.config.Name, n.config.DefaultName), Address: address}
	if err := n.dir.Begin(); err != nil {
		return err
	}
	id, err := n.foundIdentity(cluster)
	if err != nil {
		return err
	}
	token := identity.NewToken(id.CA)
	if err := identity.WriteSecret(n.dir.File(datadir.JoinToken), []byte(token.String()+"\n")); err != nil {
		return fmt.Errorf("writing the join token: %w", err)
	}
	tokenID, tokenKey := token.ID(), token.Key()
	data, err := command.Encode(&commandpb.Command{
		Version: command.FirstVersion, Time: n.config.Clock().UnixNano(),
		Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
			Cluster:   cluster[:],
			Member:    &commandpb.Member{Id: uint64(founder), Name: n.self.Name, Address: address, PublicKey: id.PublicKey()},
			Settings:  n.config.Settings,
			Token:     &commandpb.MintToken{Id: tokenID[:], Key: tokenKey[:], Standing: true},
			Authority: &commandpb.Authority{Number: identity.Number(id.CA), Certificate: id.CA.Raw},
			Execution: n.versions[len(n.versions)-1].Execution(),
		}},
	})
	if err != nil {
		return fmt.Errorf("encoding the bootstrap entry: %w", err)
	}
	if err := n.foundLog(cluster, data); err != nil {
		return err
	}
	return n.dir.Commit(n.self)
}

// foundIdentity creates the cluster's authority, the founder's certificate and the first administrator's credential.
func (n *Node) foundIdentity(cluster identity.Cluster) (*identity.Identity, error) {
	authority, err := identity.NewAuthority(cluster)
	if err != nil {
		return nil, fmt.Errorf("creating the cluster's authority: %w", err)
	}
	authority.NodeValidity = n.config.CertificateLifetime
	id, err := authority.NewIdentity(founder)
	if err != nil {
		return nil, fmt.Errorf("creating the node's certificate: %w", err)
	}
	if err := id.Save(n.dir.File("tls")); err != nil {
		return nil, fmt.Errorf("saving the node's certificate: %w", err)
	}
	if err := authority.Keys().Save(n.dir.File("tls")); err != nil {
		return nil, fmt.Errorf("saving the authority's key: %w", err)
	}
	credential, err := authority.NewUserCredential(engine.FirstAdmin, bootstrapIndex)
	if err != nil {
		return nil, fmt.Errorf("creating the administrator's credential: %w", err)
	}
	if err := identity.WriteSecret(n.dir.File(datadir.AdminFile), credential.PEM()); err != nil {
		return nil, fmt.Errorf("writing the administrator's credential: %w", err)
	}
	return id, nil
}

// foundLog writes the first two entries. The only voter elects itself at its first start and commits them.
func (n *Node) foundLog(cluster identity.Cluster, bootstrap []byte) error {
	configuration, err := raft.Configuration{Voters: []raft.ID{founder}}.AppendBinary(nil)
	if err != nil {
		return fmt.Errorf("encoding the first configuration: %w", err)
	}
	return n.createLog(cluster, &raft.Write{
		Seq: 1, HardState: raft.HardState{Term: 1},
		Entries: []raft.Entry{
			{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryConfiguration, Data: configuration},
			{ID: raft.EntryID{Term: 1, Index: bootstrapIndex}, Kind: raft.EntryCommand, Data: bootstrap},
		},
	})
}

// createLog creates the log of a new node. first is its first record, or nil.
func (n *Node) createLog(cluster identity.Cluster, first *raft.Write) error {
	log, err := wal.Create(n.walOptions(cluster))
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
