//go:build !linux

package sqlite

// awaitOtherProcess leaves the locks of other processes to the busy timeout.
func (c *Conn) awaitOtherProcess() error { return nil }
