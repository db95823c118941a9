package work_test

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A burst can take all spare readers of the node. A database keeps them while it uses them, and otherwise gives them
// back within 20 s, although it stays open.
func TestBurstReturnsItsReaders(t *testing.T) {
	const maxReaders, burst = 8, 5
	m := newMeter(t)
	configure := func(_ int, config *db.Config) {
		m.configure(config)
		config.MaxReaders = maxReaders
	}
	whole.Start(t, whole.Options{Nodes: 1, Configure: configure}, func(c *whole.Cluster) {
		n := newNode(c, m)
		n.create("other")
		var shop, other []*driver.Conn
		for range burst {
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
		const left = maxReaders - 1 - (burst - 1)
		expectOpened("beside the spare readers of a neighbour", other, burst-1-left)
		for range 21 {
			n.run(n.shop, read)
			time.Sleep(time.Second)
		}
		expectOpened("after the neighbour's burst", other, 0)
	})
}
