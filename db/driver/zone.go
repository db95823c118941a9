package driver

import (
	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The date modifiers 'localtime' and 'utc' take UTC for the local time zone. If the program or its node has another
// zone, a session begins with PRAGMA local_time=off, which makes them fail instead. From then on the pragma is one of
// the session's values, so it survives a failover, and the program can change it.

// zones is what a session knows about the time zones of its program and its node.
type zones struct {
	// program and node report that the zone is not UTC.
	program, node bool
}

// initZones precedes the first stream of a session. Until a node answers, the last one of its Connector stands in for it.
func (c *Conn) initZones() {
	c.zones = zones{program: !zone.IsUTC(), node: c.connector.hasOtherZone.Load()}
}

// learnZone records what the session's new node has said about itself.
func (c *Conn) learnZone(w *sqlpb.Welcome) {
	c.zones.node = w.OtherZone
	c.connector.hasOtherZone.Store(w.OtherZone)
}

// InUTC reports whether the program and the session's node, or the last one after a loss, have the time zone UTC.
// Otherwise a session begins with PRAGMA local_time=off.
func (c *Conn) InUTC() bool { return !c.zones.program && !c.zones.node }

// announcesZone returns the field other_zone of a request with these values.
func (c *Conn) announcesZone(values *sqlpb.SessionValues) bool {
	return values == nil && c.zones.program
}
