package driver

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/confirm"
)

// distances contains all that a Connector has measured about the way to each address.
type distances struct {
	// nearest is the shortest round trip to any address, as a time.Duration. Each request reads it.
	nearest atomic.Int64

	mu sync.Mutex // guards to, and the changes of nearest
	to map[string]distance
}

// distance keeps dials apart from round trips, because a dial depends on whether the session shares a connection. The
// shortest times matter, because longer ones may include the time in a busy node.
type distance struct {
	// wasReached is set if an attempt to connect has succeeded. The dials are durations of such attempts.
	wasReached               bool
	newestDial, shortestDial time.Duration
	// roundTrip is the shortest of some measurements.
	roundTrip    time.Duration
	measurements int
}

// of returns the distance of an address, which is zero if it was never reached.
func (d *distances) of(address string) distance {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.to[address]
}

// noteDial records the duration of a successful attempt to connect.
func (d *distances) noteDial(address string, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.to[address]
	if !known.wasReached || took < known.shortestDial {
		known.shortestDial = took
	}
	known.wasReached = true
	known.newestDial = took
	d.to[address] = known
}

// noteRoundTrip records the time from a request to its answer, and returns the shortest one of the address.
func (d *distances) noteRoundTrip(address string, took time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if nearest := d.nearest.Load(); nearest == 0 || int64(took) < nearest {
		d.nearest.Store(int64(took))
	}
	known := d.to[address]
	if known.measurements == 0 || took < known.roundTrip {
		known.roundTrip = took
	}
	known.measurements = min(known.measurements+1, confirm.Measurements)
	d.to[address] = known
	return known.roundTrip
}

// compare reports whether an address is about as near as the address of a session, and as the first of some seeds
// that has answered. It also reports whether that is certain: further measurements can only find the address nearer.
func (d *distances) compare(address, present string, seeds []string) (isNear, isCertain bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	there, nearest := d.to[address], d.to[present].roundTrip
	for _, seed := range seeds {
		if first := d.to[seed]; first.measurements > 0 {
			nearest = min(nearest, first.roundTrip)
			break
		}
	}
	isNear = there.measurements > 0 && confirm.IsAsNear(there.roundTrip, nearest)
	return isNear, isNear || there.measurements == confirm.Measurements
}

// isLeaderNear reports whether reads lose nothing by following the leader: the user may have named the first address
// because it is near. Probes measure the leader while that is not certain.
func (c *Conn) isLeaderNear() bool {
	connector := c.connector
	address, usable := connector.routes.address(c.Leader())
	if !usable || !c.isNear(address) {
		return false
	}
	isNear, isCertain := connector.distances.compare(address, c.address, connector.config.Addresses)
	if !isCertain {
		connector.routes.doubt(address)
	}
	return isNear
}
