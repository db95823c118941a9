package whole

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/transport/identity"
)

// The time of issue must remain, because it decides whether the credential is revoked.
func TestExpiredAdminFileIsRenewed(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		n := c.Node(1)
		load := func() *identity.Credential {
			credential, err := identity.LoadCredential(filepath.Join(n.Dir(), datadir.AdminFile))
			c.must(err)
			return credential
		}
		before := load()
		n.Stop()
		time.Sleep(time.Until(before.Certificate.Leaf.NotAfter) + time.Hour)
		n.Start()
		c.Eventually("a valid credential", func() bool { return load().Certificate.Leaf.NotAfter.After(time.Now()) })
		if got := load(); got.Name != before.Name || got.Issued != before.Issued {
			c.Errorf("got %s of index %d, want %s of index %d", got.Name, got.Issued, before.Name, before.Issued)
		}
	})
}
