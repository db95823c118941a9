package transport

import (
	"fmt"
	"net"
	"sync"
)

// connections applies Limits.Connections. A socket counts for the user of its first session, so further sessions on a
// shared connection are free.
type connections struct {
	limit int // 0 means none

	mu       sync.Mutex          // guards the fields below
	users    map[net.Conn]string // of all open sockets; empty until a session is admitted
	by       map[string]int
	admitted int
}

func newConnections(limit int) *connections {
	return &connections{limit: limit, users: make(map[net.Conn]string), by: make(map[string]int)}
}

// add registers a socket until remove.
func (c *connections) add(socket net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.users[socket] = ""
}

// admit counts a socket for a user, unless it is counted already or not registered.
func (c *connections) admit(socket net.Conn, user string, admin bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if owner, open := c.users[socket]; !open || owner != "" || c.limit == 0 {
		return nil
	}
	most := c.limit
	if !admin {
		most -= min(16, c.limit/4)
	}
	if c.admitted >= most || c.by[user] >= (c.limit+1)/2 {
		return fmt.Errorf("this user has %d connections, and the node permits no more (limit connections): "+
			"close some, use another node, or raise the node's limit for open files", c.by[user])
	}
	c.users[socket] = user
	c.by[user]++
	c.admitted++
	return nil
}

func (c *connections) remove(socket net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	user := c.users[socket]
	delete(c.users, socket)
	if user == "" {
		return
	}
	c.admitted--
	c.by[user]--
	if c.by[user] == 0 {
		delete(c.by, user)
	}
}
