package driver

import (
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/confirm"
)

// distances contains the shortest round trip to each address that has answered. The time of a dial would not do,
// because it depends on whether the session shares a connection.
type distances struct {
	mu sync.Mutex // guards to
	to map[string]distance
}

// distance is the shortest of some measurements.
type distance struct {
	roundTrip    time.Duration
	measurements int
}

// note records the time from a request to its answer, and returns the shortest one of the address.
func (d *distances) note(address string, took time.Duration) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.to == nil {
		d.to = make(map[string]distance)
	}
	known := d.to[address]
	if known.measurements > 0 {
		took = min(took, known.roundTrip)
	}
	d.to[address] = distance{took, min(known.measurements+1, confirm.Measurements)}
	return took
}

// compare reports whether an address is about as near as the address of a session, and as the first of some seeds
// that has answered. It also reports whether that is certain: further measurements can only find the address nearer.
func (d *distances) compare(address, present string, seeds []string) (isNear, isCertain bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	there, nearest := d.to[address], d.to[present].roundTrip
	for _, seed := range seeds {
		if first, hasAnswered := d.to[seed]; hasAnswered {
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
