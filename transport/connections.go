package transport

import (
	"fmt"
	"net"
	"sync"
)

// connections applies Limits.Connections and Config.TakeSocket. A socket counts for the user of its first session, so
// further sessions on a shared connection are free.
type connections struct {
	limit int // 0 means none
	take  func(admin bool) (free func(), err error)

	mu       sync.Mutex                // guards the fields below
	owners   map[net.Conn]*socketOwner // of all open sockets; nil until a session is admitted
	by       map[string]int
	admitted int
}

// socketOwner is the user for whom a socket counts.
type socketOwner struct {
	user string
	free func()
}

func newConnections(limit int, take func(admin bool) (free func(), err error)) *connections {
	if take == nil {
		take = func(bool) (func(), error) { return func() {}, nil }
	}
	return &connections{limit: limit, take: take, owners: make(map[net.Conn]*socketOwner), by: make(map[string]int)}
}

// add registers a socket until remove.
func (c *connections) add(socket net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owners[socket] = nil
}

// admit counts a socket for a user, unless it is counted already or not registered.
func (c *connections) admit(socket net.Conn, user string, admin bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if owner, open := c.owners[socket]; !open || owner != nil {
		return nil
	}
	most := c.limit
	if !admin {
		most -= min(16, c.limit/4)
	}
	if c.limit > 0 && (c.admitted >= most || c.by[user] >= (c.limit+1)/2) {
		return fmt.Errorf("this user has %d connections, and the node permits no more (limit connections): "+
			"close some, use another node, or raise the node's limit for open files", c.by[user])
	}
	free, err := c.take(admin)
	if err != nil {
		return err
	}
	c.owners[socket] = &socketOwner{user, free}
	c.by[user]++
	c.admitted++
	return nil
}

func (c *connections) remove(socket net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	owner := c.owners[socket]
	delete(c.owners, socket)
	if owner == nil {
		return
	}
	owner.free()
	c.admitted--
	c.by[owner.user]--
	if c.by[owner.user] == 0 {
		delete(c.by, owner.user)
	}
}
