package driver

import (
	"strings"
	"testing"
)

// TestRecoveredCluster proves that a node of a newer epoch resets the highest log index seen, which the recovered
// cluster may not have reached. After that, nodes of an older epoch and of another recovery are refused.
func TestRecoveredCluster(t *testing.T) {
	f := newFake(3)
	connector := f.connector(t, Config{})
	c, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	run(t, c, "insert")
	if connector.Index() == 0 {
		t.Fatal("no index was recorded")
	}
	f.nodes[0].kill()
	f.set(func() { f.nodes[1].epoch = "1-0123456789abcdef" })
	run(t, c, "select")
	if got := f.nodes[1].executed(); c.Node() != 2 || len(got) != 1 || got[0].MinIndex != 0 {
		t.Errorf("at node %d, which got %v", c.Node(), got)
	}
	for epoch, says := range map[string]string{
		"":                   "node 3 was left behind when the cluster was recovered without it",
		"0":                  "node 3 was left behind",
		"1-fedcba9876543210": "belongs to another recovery",
		"one":                "an invalid epoch",
	} {
		f.set(func() { f.nodes[1].down, f.nodes[2].epoch = true, epoch })
		f.nodes[1].kill()
		if other, err := connector.Open(t.Context()); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("epoch %q: node %v, %v; want %q", epoch, other, err, says)
		}
	}
	f.set(func() { f.nodes[2].epoch = "2-fedcba9876543210" })
	run(t, c, "select")
	if c.Node() != 3 {
		t.Errorf("the session is at node %d", c.Node())
	}
}
