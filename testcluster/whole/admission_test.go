package whole

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/control"
)

// Nothing would be archived while such a node leads. A learner needs no archive until it is promoted.
func TestNoVoteWithoutArchive(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	withArchive := func(config *db.Config) { config.Archive = store }
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		c.Node(1).Stop()
		c.Node(1).Configure(withArchive)
		c.Node(1).Start()
		before, n := c.facts(), c.AddNode()
		c.expectRefusal(n.Open(), "--archive")
		c.expectFacts(before)

		var token string
		c.must(c.administer(c.Node(1), func(admin control.Client) (err error) {
			token, err = admin.JoinToken(c.Context(), control.JoinOptions{Learner: true})
			return err
		}))
		n.Configure(func(config *db.Config) { config.Token = token })
		n.Start()
		c.must(n.db.AwaitStart(c.Context()))
		c.expectRefusal(c.Client(1).Control("promote", "n2"), "--archive")
		c.expectRefusal(c.Client(1).Control("replace", "n1", "n2"), "--archive")
		c.joinLearner()

		n.Stop()
		n.Configure(withArchive)
		n.Start()
		c.Until("the promotion", func() error { return c.Client(1).Control("promote", "n2") })
		voter := c.AddNode()
		voter.Configure(withArchive)
		voter.Start()
	})
}

// With that key, the data directory could sign an administrator's certificate. A voter that is down when it is removed
// deletes it when it returns.
func TestRemovedVoterDeletesKeyOfCA(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 4}, func(c *Cluster) {
		hasKey := func(n *Node) bool {
			_, err := os.Stat(filepath.Join(n.Dir(), "tls", "ca.key"))
			if !errors.Is(err, fs.ErrNotExist) {
				c.must(err)
			}
			return err == nil
		}
		c.Node(4).Stop()
		for _, number := range []int{4, 3, 1} {
			n := c.Node(number)
			if !hasKey(n) {
				c.Fatalf("%v has no key as a voter", n)
			}
			c.must(c.Client(2).Control("remove", "n"+strconv.Itoa(number)))
			if !n.Up() {
				n.Start()
			}
			c.Eventually("deletion of the key", func() bool { return !hasKey(n) })
		}
		if !hasKey(c.Node(2)) {
			c.Error("the last voter has no key")
		}
	})
}
