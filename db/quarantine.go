package db

import "github.com/rsqld/rsqld/db/internal/fault"

// refuseQuarantined returns the error for all requests while this node's database is quarantined, or nil. The error
// permits a retry on another node.
func (n *Node) refuseQuarantined() *fault.Error {
	why := n.engine.Quarantined()
	if why == nil {
		return nil
	}
	return fault.Quarantined(why)
}
