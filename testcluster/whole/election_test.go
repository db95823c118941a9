package whole

import (
	"fmt"
	"testing"
)

// TestUnknownCandidate proves that a voter that has missed changes of the members votes for a node that has joined meanwhile.
// That node alone has all entries, so nobody else can win.
func TestUnknownCandidate(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		leader, behind := c.Leader(), c.Follower()
		behind.Kill()
		removed, fresh := c.Follower(), c.AddNode()
		admin := c.Client(leader.number)
		fresh.Start()
		c.Eventually("promotion", func() bool { return admin.Control("promote", fmt.Sprint(fresh.number)) == nil })
		c.must(admin.Control("remove", fmt.Sprint(removed.number)))
		removed.Kill()
		removed.Retire()
		c.must(admin.Exec("create table later(a)"))
		leader.Kill()
		behind.Start()
		if next := c.Leader(); next != fresh {
			c.Errorf("%v leads without the newest entries", next)
		}
		c.must(c.Client(behind.number).Exec("insert into later values(1)"))
	})
}
