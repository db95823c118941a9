package testcluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// picture is the state of a cluster as a page sees it.
type picture struct {
	page  *watch.Page
	nodes map[uint64]watch.Report
	lost  map[uint64]string
	text  string // of all events
}

func openPage(t *testing.T, n *db.Node) *picture {
	page := n.Watch().Open()
	t.Cleanup(page.Close)
	return &picture{page: page, nodes: make(map[uint64]watch.Report)}
}

// until reads frames until a condition is true.
func (p *picture) until(t *testing.T, within time.Duration, what string, there func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	for !there() {
		text, err := p.page.Next(ctx)
		if err != nil {
			t.Fatalf("%s: %v; the page sees %+v, lost %v, events: %s", what, err, p.nodes, p.lost, p.text)
		}
		var f watch.Frame
		if err := json.Unmarshal(text, &f); err != nil {
			t.Fatal(err)
		}
		for _, r := range f.Nodes {
			p.nodes[r.ID] = r
		}
		if f.Lost != nil {
			p.lost = f.Lost
		}
		for _, e := range f.Events {
			p.text += e.Text + "\n"
		}
	}
}

// A page on a follower sees all nodes, the way of a write through them, the death of the leader, the election, and the return.
func TestWatch(t *testing.T) {
	simulate(t, whole.Options{}, func(t *testing.T, c *whole.Cluster) {
		c.Network.Place(2*time.Millisecond, 0) // an election of less than 1 ms has a shorter sentence
		leader, at := c.Leader(), c.Follower()
		p := openPage(t, at.DB())
		p.until(t, harness.Patience, "the first picture", func() bool { return len(p.nodes) == 3 })
		old := uint64(leader.DB().ID())
		if r := p.nodes[old]; r.Role != "leader" || len(r.Links) != 2 || len(r.Followers) != 2 {
			t.Errorf("the leader reports %+v", r)
		}
		checkPath(t, at.DB(), old)
		leader.Kill()
		p.until(t, harness.Patience, "the death of the leader", func() bool {
			return p.lost[old] != "" && slices.ContainsFunc(without(c, leader), func(n *whole.Node) bool {
				return p.nodes[uint64(n.DB().ID())].Role == "leader"
			})
		})
		if !strings.Contains(p.text, "has the votes of a majority and is the leader of term") || !strings.Contains(p.text, "does not answer") {
			t.Errorf("the events are:\n%s", p.text)
		}
		leader.Start()
		p.until(t, harness.Patience, "the return", func() bool { return p.lost[old] == "" && p.nodes[old].Role == "follower" })
	})
}

// checkPath proves that the way of a write through a follower contains the steps of all nodes, in the order of cause and effect.
func checkPath(t *testing.T, n *db.Node, leader uint64) {
	t.Helper()
	connector := n.Connector()
	defer connector.Close()
	conn, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	results, err := conn.Execute(t.Context(), driver.Request{SQL: "create table t(a)"})
	if err != nil {
		t.Fatal(err)
	}
	for results.NextResult() {
	}
	if err := results.Close(); err != nil {
		t.Fatal(err)
	}
	path := n.Watch().Path(t.Context(), conn.Index())
	times := make(map[string]int64)
	for _, m := range path.Marks {
		of := "follower"
		if m.Node == leader {
			of = "leader"
		}
		if _, known := times[of+" "+m.What]; !known {
			times[of+" "+m.What] = m.At
		}
	}
	last := int64(0)
	for _, step := range []string{"follower received", "leader appended", "follower stored", "follower acknowledged", "leader committed", "leader applied", "follower answered"} {
		moment, known := times[step]
		// The clocks of the nodes are compared by messages, whose two ways may take different times.
		if tolerance := int64(time.Millisecond / time.Microsecond); !known || moment+tolerance < last {
			t.Errorf("%s is missing or too early: %s", step, fmt.Sprint(path))
		}
		last = moment
	}
}
