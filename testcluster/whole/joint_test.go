package whole

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
)

// One of two voters dies while a third is promoted. Two of the three are no quorum then, and the errors say why.
func TestJointConfigurationNamesItsMajority(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 3, Learners: 1}, func(c *Cluster) {
		leader := c.Leader()
		lost, admin := c.Node(3-leader.number), c.Client(leader.number)
		c.Network.Slow(Apart(lost.number), 20*time.Millisecond)
		promoted := make(chan error)
		go func() { promoted <- admin.Control("promote", "n3") }()
		for end := time.Now().Add(patience); !leader.db.Status().Raft.Configuration.Joint(); {
			if time.Sleep(time.Millisecond); time.Now().After(end) {
				c.Fatalf("the promotion has ended with %v", <-promoted)
			}
		}
		c.Network.Cut(Apart(lost.number), 0)
		lost.Kill()
		if <-promoted == nil {
			c.Fatal("the promotion has succeeded")
		}
		time.Sleep(time.Minute)
		client := c.Client(leader.number)
		if err := client.Exec("create table t(x)"); !strings.Contains(fmt.Sprint(err), "of the 2 former voters") {
			c.Errorf("a write returns %v", err)
		}
		survey, err := control.New(client.conn.Control).Survey(c.Context())
		c.must(err)
		if !strings.Contains(survey.Warnings[0].Text, "former voters") ||
			strings.Contains(fmt.Sprint(survey.Warnings), "rsqld remove") {
			c.Errorf("the warnings are %v", survey.Warnings)
		}
	})
}
