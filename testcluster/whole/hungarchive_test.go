package whole

import (
	"context"
	"io/fs"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

// hungStore ignores the context of a Put, as a file system does.
type hungStore struct{ archive.Store }

const hangTime = 2 * time.Minute

func (hungStore) Put(context.Context, string, []byte) error {
	time.Sleep(hangTime)
	return fs.ErrClosed
}

func TestStopWithHungArchive(t *testing.T) {
	t.Parallel()
	store := hungStore{archive.Directory(t.TempDir())}
	Start(t, Options{Nodes: 1, Configure: func(_ int, config *db.Config) { config.Archive = store }}, func(c *Cluster) {
		time.Sleep(5 * time.Second)
		began := time.Now()
		c.Node(1).Stop()
		if took := time.Since(began); took > 10*time.Second {
			c.Errorf("the stop has taken %v", took)
		}
		time.Sleep(hangTime)
	})
}
