package whole

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// A shell that has its credential from a data directory connects again after its first certificate has expired.
func TestKeyHolderReconnects(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.Node(1)
		credential, _, err := db.KeyHolder(n.Dir())
		c.must(err)
		copied, err := identity.ParseCredential(credential.PEM())
		c.must(err)
		conn, err := c.Connector(driver.Config{Cred: credential}).Open(c.Context())
		c.must(err)
		n.Stop()
		time.Sleep(2 * identity.KeyHolderValidity)
		n.Start()
		c.must(conn.Ping(c.Context()))
		if _, err := c.Connector(driver.Config{Cred: copied}).Open(c.Context()); err == nil {
			c.Error("a copy of the first certificate has not expired")
		}
	})
}
