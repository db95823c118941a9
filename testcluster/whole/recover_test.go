package whole

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/offline"
)

// TestRecover proves that after the loss of a majority, a cluster can be recovered from the copy whose log contains all
// acknowledged writes, although its database is quarantined. Open sessions can continue to write.
func TestRecover(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		client := c.Client()
		work := func() {
			for _, kind := range Kinds {
				if err := client.Do(kind, patience); err != nil {
					c.Errorf("%s: %v", kind, err)
				}
			}
		}
		work()
		behind := c.Follower()
		behind.Kill()
		work()
		ahead, lost := c.Follower(), c.Leader()
		ahead.Kill()
		lost.Kill()
		lost.Retire()
		c.must(os.WriteFile(filepath.Join(ahead.Dir(), "quarantine"), []byte("differs\n"), 0o600))

		var copies []offline.Copy
		for _, n := range []*Node{behind, ahead} {
			found, err := offline.Survey(n.Dir())
			c.must(err)
			copies = append(copies, found)
		}
		choice, err := offline.Choose(copies)
		c.must(err)
		_, err = offline.Recover(choice)
		c.must(err)
		survivor, other := ahead, behind
		if choice.Dir == behind.Dir() {
			survivor, other = behind, ahead
		}
		other.Retire()
		survivor.Start()
		for range 2 {
			c.AddNode().Start()
		}
		work()
	})
}
