//go:build !linux

package sqlconn

import (
	"net"
	"time"
)

// isClosed returns false. The next request finds out whether the connection still works.
func isClosed(net.Conn) bool { return false }

// unconfirmed returns ok=false, because these systems report it in different ways.
func unconfirmed(net.Conn) (late time.Duration, idle, ok bool) { return 0, false, false }
