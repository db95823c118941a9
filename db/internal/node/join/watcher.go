package join

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/incident"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// The interval of a Watcher doubles from firstWatch to longestWatch.
const firstWatch, longestWatch = 2 * time.Second, 32 * time.Second

// A Watcher records an incident if a member finds another cluster with its join secret at the addresses of Join. Both
// clusters look healthy, and acknowledge writes that the other one never sees.
type Watcher struct {
	Cluster    identity.Cluster
	Name       string
	Address    func() string
	Join       []string
	Secret     identity.Secret
	DialSocket func() (net.PacketConn, error)
	Incidents  *incident.List
	// IsConnected reports whether an address is that of a connected member. A complete cluster thus sends nothing.
	IsConnected func(address string) bool
}

// Run watches until ctx ends. Its queries also tell waiting nodes of this member, which DNS may not list.
func (w Watcher) Run(ctx context.Context) {
	c := newCensus(w.Secret, w.DialSocket)
	c.own, c.isKnown = &joinpb.JoinAnswer{Cluster: w.Cluster[:]}, w.IsConnected
	for rest := firstWatch; task.Sleep(ctx, transport.UntilNext(rest)); rest = min(2*rest, longestWatch) {
		c.self = w.Address()
		for _, r := range slices.Concat(c.askAll(ctx, w.Join)...) {
			if r.isMember() && len(r.answer.Cluster) == len(w.Cluster) && !slices.Equal(r.answer.Cluster, w.Cluster[:]) {
				w.Incidents.Record(incident.Event{
					Kind: incident.OtherCluster, Key: fmt.Sprintf("%x", r.answer.Cluster), Node: w.Name,
					Text: fmt.Sprintf("has found another cluster with the same join secret, %x at %s: "+
						"neither sees the writes of the other", r.answer.Cluster, r.from),
					Remedy: "back up both clusters, and start the nodes of one of them with empty data directories",
				})
			}
		}
	}
}
