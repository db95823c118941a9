package address

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/watch"
)

const (
	// pollInterval is the time between two looks at the network while a new node waits.
	pollInterval = time.Second
	// ownNameWait is how long a new node waits for unknown names, one of which may be its own. Under an IP address it
	// would not replace a predecessor with that name. It cannot wait forever, because stopped containers have no name.
	ownNameWait = 10 * time.Second
)

// AwaitNew returns the Place of a node that is about to join, as soon as an entry of Join has a route.
func (r Rule) AwaitNew(ctx context.Context, log *slog.Logger) (Place, error) {
	for waited := time.Duration(0); ; waited += pollInterval {
		entries := resolveEntries(ctx, r.Network, r.Join.Entries...)
		place, err := r.placeOfNew(entries)
		unknown := slices.IndexFunc(entries, entry.isUnresolved)
		if err == nil && r.HasSecret && !place.isListed && unknown >= 0 && waited < ownNameWait {
			err = entries[unknown].err
		}
		if err == nil {
			return place, nil
		}
		if waited == 0 {
			log.Info("could not join yet", watch.Hidden, "err", err)
		}
		if !task.Sleep(ctx, pollInterval) {
			return Place{}, fmt.Errorf("choosing an address that reaches --join: %w", err)
		}
	}
}

// AwaitMove reports true when a new node has another Place than the one from AwaitNew, and false when ctx ends. A node
// does not leave its own entry just because DNS omits it.
func (r Rule) AwaitMove(ctx context.Context, from Place) bool {
	for task.Sleep(ctx, pollInterval) {
		to, err := r.placeOfNew(resolveEntries(ctx, r.Network, r.Join.Entries...))
		if err == nil && to.Address != from.Address && (to.isListed || !from.isListed) {
			return ctx.Err() == nil
		}
	}
	return false
}

// HasChosenPort reports whether nothing in the configuration of a new node implies the port of its Place. The nodes of
// a join secret expect each other at one port.
func (r Rule) HasChosenPort(p Place) bool { return !p.isListed && !r.HasSecret }

// MayYieldPort reports whether a new node may take another port if that of its Place is in use. An entry on this
// machine then belongs to a peer.
func (r Rule) MayYieldPort(p Place) bool {
	return r.Advertise == "" && (!r.HasSecret || p.isListed && Port(p.Address) != driver.DefaultPort)
}
