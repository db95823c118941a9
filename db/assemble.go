package db

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/disk"
)

// assemble creates the parts that need the endpoint and the replica. Each part depends only on earlier ones.
func (n *Node) assemble() {
	n.disk = disk.New(disk.Config{
		Endpoint: n.endpoint, Engine: n.engine, Life: n.life, Log: n.log, Replica: n.replica, Self: n.self,
		Space: n.space, UpdateFitness: n.updateFitness, Volume: n.volume, DiskReserve: n.config.DiskReserve,
	})
}

// start lets messages and requests reach the parts, and starts their background work.
func (n *Node) start() {
	n.updateFitness()
	close(n.opened)
	n.updatePeers()
	for _, loop := range []func(context.Context){
		n.followMembers, n.housekeeping, n.seekMembers, n.followLeader, n.watchClock,
		n.watchAge, n.watchSpace, n.maintainCertificate, n.watchUsers,
		n.heal, n.watchUploads, n.watchChains, n.watchUpgrade,
	} {
		n.life.Go(func() { loop(n.life.Context()) })
	}
	n.startArchive()
}

// followLeader tells the sessions about changes of the leader.
func (n *Node) followLeader(ctx context.Context) {
	n.watchLeader(ctx, n.announceLeader, n.dropStaleRelays)
}
