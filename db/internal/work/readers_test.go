package work_test

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A burst can take all spare readers of the node, but not a neighbour's share. A database keeps them while it uses
// them, and otherwise gives them back within 20 s, although it stays open.
func TestBurstReturnsItsReaders(t *testing.T) {
	const maxReaders, share = 8, 4
	m := newMeter(t)
	configure := func(_ int, config *db.Config) {
		m.configure(config)
		config.MaxReaders = maxReaders
	}
	whole.Start(t, whole.Options{Nodes: 1, Configure: configure}, func(c *whole.Cluster) {
		n := newNode(c, m)
		n.create("other")
		var shop, other []*driver.Conn
		for range maxReaders {
			shop = append(shop, n.open("shop"))
			other = append(other, n.open("other"))
		}
		expectOpened := func(when string, sessions []*driver.Conn, want int64) {
			c.Helper()
			if got := m.usual(func() { n.readAtOnce(sessions) })[opened]; got != want {
				c.Errorf("%s, a burst opens %d connections, want %d", when, got, want)
			}
		}
		for range 30 {
			expectOpened("while it recurs", shop, 0)
			time.Sleep(time.Second)
		}
		expectOpened("within its share", other[:share], 0)
		expectOpened("beyond its share", other[:share+2], 2)
		for range 21 {
			n.run(n.shop, read)
			time.Sleep(time.Second)
		}
		expectOpened("after the neighbour's burst", other[:share+2], 0)
	})
}
