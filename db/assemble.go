package db

import (
	"context"
	"net"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/access"
	"github.com/rsqld/rsqld/db/internal/admin"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/heal"
	"github.com/rsqld/rsqld/db/internal/join"
	"github.com/rsqld/rsqld/db/internal/member"
	"github.com/rsqld/rsqld/db/internal/report"
	"github.com/rsqld/rsqld/db/internal/session"
	"github.com/rsqld/rsqld/db/internal/store"
	"github.com/rsqld/rsqld/db/internal/trust"
	"github.com/rsqld/rsqld/db/internal/verify"
)

// assemble creates the parts that need the endpoint and the replica. Each part depends only on earlier ones.
func (n *Node) assemble() {
	n.disk = disk.New(disk.Config{
		Endpoint: n.endpoint, Engine: n.engine, Life: n.life, Log: n.log, Replica: n.replica, Self: n.self,
		Space: n.space, UpdateFitness: n.updateFitness, Volume: n.volume, DiskReserve: n.config.DiskReserve,
	})
	n.cluster = cluster.New(cluster.Config{
		Disk: n.disk, Endpoint: n.endpoint, Engine: n.engine, Life: n.life, Measured: n.measured, Replica: n.replica,
		Self: n.self, Version: n.version, NoLeaderWait: n.config.NoLeaderWait, Timeout: n.config.Timeout,
	})
	n.peers = cluster.NewPeers(cluster.PeersConfig{
		Address: n.address, Cluster: n.cluster, Endpoint: n.endpoint, Log: n.log, Replica: n.replica, Self: n.self,
		Join: n.config.Join,
	})
	n.clock = cluster.NewClock(cluster.ClockConfig{
		Clocks: n.clocks, Cluster: n.cluster, Engine: n.engine, Log: n.log, Replica: n.replica, Self: n.self,
		UpdateFitness: n.updateFitness, MaxClockAhead: n.config.MaxClockAhead,
	})
	n.progress = cluster.NewProgress(cluster.ProgressConfig{
		Cluster: n.cluster, Endpoint: n.endpoint, Replica: n.replica, Self: n.self,
	})
	n.healer = heal.New(heal.Config{
		Arrivals: n.arrivals, Cluster: n.cluster, ClusterID: n.clusterID, Endpoint: n.endpoint, Engine: n.engine,
		Life: n.life, Log: n.log, Quarantine: n.quarantine, Replica: n.replica, Self: n.self,
		UpdateFitness: n.updateFitness, Versions: n.versions, Volume: n.volume, DiskReserve: n.config.DiskReserve,
	})
	n.store = store.New(store.Config{
		Clock: n.clock, Cluster: n.cluster, Disk: n.disk, Engine: n.engine, Life: n.life, Log: n.log,
		Measured: n.measured, Quarantine: n.quarantine, Replica: n.replica, Self: n.self,
		UpdateFitness: n.updateFitness, Volume: n.volume,
		TransactionIdle: n.config.TransactionIdle, TransactionTime: n.config.TransactionTime,
	})
	n.uploads = store.NewUploads(store.UploadsConfig{
		Cluster: n.cluster, Disk: n.disk, Engine: n.engine, Log: n.log, Replica: n.replica, Self: n.self,
		Store: n.store,
	})
	n.upgrader = store.NewUpgrader(store.UpgraderConfig{
		Cluster: n.cluster, Endpoint: n.endpoint, Engine: n.engine, Log: n.log, Replica: n.replica, Self: n.self,
		Store: n.store, Versions: n.versions,
	})
	n.trust = trust.New(trust.Config{
		Address: n.address, Cluster: n.cluster, ClusterID: n.clusterID, Dir: n.dir, Endpoint: n.endpoint,
		Engine: n.engine, Keyring: n.keyring, Log: n.log, Peers: n.peers, Replica: n.replica, Self: n.self,
		Store: n.store, DialSocket: n.config.DialSocket, Join: n.config.Join,
	})
	n.access = access.New(access.Config{
		Clock: n.clock, Cluster: n.cluster, Engine: n.engine, Log: n.log, Replica: n.replica, Self: n.self,
	})
	n.members = member.New(member.Config{
		Address: n.address, Clock: n.clock, Cluster: n.cluster, ClusterID: n.clusterID, Endpoint: n.endpoint,
		Engine: n.engine, Log: n.log, Replica: n.replica, Secret: n.secret, Self: n.self, Store: n.store,
		Trust: n.trust, Upgrader: n.upgrader,
	})
	n.verifier = verify.New(verify.Config{
		Cluster: n.cluster, Endpoint: n.endpoint, Engine: n.engine, Log: n.log, Replica: n.replica, Self: n.self,
		Store: n.store,
	})
	n.sessions = session.New(session.Config{
		Access: n.access, Clock: n.clock, Cluster: n.cluster, ClusterID: n.clusterID, Disk: n.disk, Engine: n.engine,
		Life: n.life, Log: n.log, Measured: n.measured, Memory: n.memory, OnControl: n.onControl, Progress: n.progress,
		Replica: n.replica, Self: n.self, Store: n.store, Tracer: n.tracer, Version: n.version,
		MaxReaders: n.config.MaxReaders, MaxStatements: n.config.MaxStatements, ReaderTimeout: n.config.ReaderTimeout,
		SlowStatement: n.config.SlowStatement, Timeout: n.config.Timeout,
	})
	n.report = report.New(report.Config{
		Address: n.address, Clock: n.clock, Cluster: n.cluster, ClusterID: n.clusterID, Disk: n.disk,
		Endpoint: n.endpoint, Engine: n.engine, Journal: n.journal, Keyring: n.keyring, Life: n.life,
		Measured: n.measured, Progress: n.progress, Replica: n.replica, Self: n.self, Sessions: n.sessions,
		Space: n.space, Tracer: n.tracer, Version: n.version, Volume: n.volume, WAL: n.wal,
	})
	n.admin = admin.New(admin.Config{
		Access: n.access, Address: n.address, Clock: n.clock, Cluster: n.cluster, Disk: n.disk, Endpoint: n.endpoint,
		Engine: n.engine, Healer: n.healer, Keyring: n.keyring, Log: n.log, Measured: n.measured, Members: n.members,
		Memory: n.memory, Peers: n.peers, Progress: n.progress, Replica: n.replica, Report: n.report, Self: n.self,
		Sessions: n.sessions, Store: n.store, Trust: n.trust, Upgrader: n.upgrader, Uploads: n.uploads,
		Verifier: n.verifier, Version: n.version, ChangesClients: n.config.ChangesClients,
		MaxClockAhead: n.config.MaxClockAhead,
	})
}

// start lets messages and requests reach the parts, and starts their background work.
func (n *Node) start() {
	n.updateFitness()
	close(n.opened)
	n.peers.Update()
	for _, loop := range []func(context.Context){
		n.followMembers, n.members.Run, n.peers.Seek, n.followLeader, n.clock.Monitor,
		n.progress.Monitor, n.store.MaintainSpace, n.trust.Run, n.sessions.MonitorUsers,
		n.healer.Run, n.uploads.RemoveAbandoned, n.healer.MonitorChains, n.upgrader.Run,
	} {
		n.life.Go(func() { loop(n.life.Context()) })
	}
	n.startArchive()
}

// followLeader tells the sessions about changes of the leader.
func (n *Node) followLeader(ctx context.Context) {
	n.cluster.WatchLeader(ctx, n.sessions.AnnounceLeader, n.sessions.DropStaleRelays)
}

// becomeMember fills an empty data directory by joining or founding a cluster.
func (n *Node) becomeMember(ctx context.Context, conn net.PacketConn) (datadir.Node, error) {
	joiner := join.New(join.Config{
		Address: n.address, CreateLog: n.createLog, Dir: n.dir, Log: n.log, Secret: n.secret, Versions: n.versions,
		CertificateLifetime: n.config.CertificateLifetime, Clock: n.config.Clock, DefaultName: n.config.DefaultName,
		DialSocket: n.config.DialSocket, Join: n.config.Join, JoinSecret: n.config.JoinSecret,
		Learner: n.config.Learner, Limits: n.config.Limits, Name: n.config.Name, Settings: n.config.Settings,
		Token: n.config.Token, TokenWait: n.config.TokenWait,
	})
	return joiner.Run(ctx, conn)
}

// followMembers updates the transport's peers when the members change, and checks for new authorities.
func (n *Node) followMembers(ctx context.Context) {
	var authorities []engine.Authority
	n.cluster.Poll(ctx, func() bool {
		n.peers.Update()
		authorities = n.trust.NoticeAuthorities(authorities)
		return false
	})
}
