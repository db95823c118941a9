package whole

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestTransferWithSlowDisks proves that the answer to a transfer names the winner of the election, also if a sync takes
// longer than an election timeout. Node 1 is asked as the leader, node 2 as the target, and node 3 as neither.
func TestTransferWithSlowDisks(t *testing.T) {
	for _, slow := range [][]int{{2}, {1, 2, 3}} {
		for i, sync := range []time.Duration{160 * time.Millisecond, 300 * time.Millisecond, 700 * time.Millisecond} {
			asked := 1 + (i+len(slow))%3
			t.Run(fmt.Sprintf("%v on %v at %d", sync, slow, asked), func(t *testing.T) {
				Start(t, Options{}, func(c *Cluster) {
					time.Sleep(2 * time.Second)
					for _, number := range slow {
						c.Node(number).disk.syncTime.Store(int64(sync))
					}
					_, err := c.Node(asked).Control("transfer", "n2")
					time.Sleep(5 * time.Second)
					leader := c.Leader().db.Name()
					t.Log(leader, err)
					want := "the transfer of the leadership failed: " + leader + " has won the election instead, and is the leader"
					if (err == nil) != (leader == "n2") || err != nil && !strings.HasSuffix(err.Error(), want) {
						c.Errorf("%s leads, and the transfer to n2 returned %v", leader, err)
					}
				})
			})
		}
	}
}

// TestFailedTransfer proves that a transfer from node 1 to node 2 that leaves the leader in place says why.
func TestFailedTransfer(t *testing.T) {
	const silent = "n2 does not answer, and n1 remains the leader; nothing was changed"
	for _, test := range []struct {
		name  string
		fault func(*Cluster)
		class error
		want  string
	}{
		{"dead", func(c *Cluster) { c.Node(2).Kill() }, driver.ErrBusy, silent},
		{"cut off", func(c *Cluster) { c.Network.Cut(Apart(2), 0) }, driver.ErrBusy, silent},
		{"lagging", func(c *Cluster) {
			c.Cleanup(c.Node(2).disk.hang())
			c.Node(1).Exec("create table missed(a)")
		}, driver.ErrBusy, "n2 lags or cannot lead now, and n1 remains the leader"},
		{"vote not synced", func(c *Cluster) { c.Cleanup(c.Node(2).disk.hang()) },
			driver.ErrOutcomeUnknown, "n2 has not finished its election, and n1 is still the leader"},
	} {
		t.Run(test.name, func(t *testing.T) {
			Start(t, Options{}, func(c *Cluster) {
				time.Sleep(2 * time.Second)
				c.keepsLeader(func() {
					test.fault(c)
					_, err := c.Node(3).Control("transfer", "n2")
					text := fmt.Sprint(err)
					if !errors.Is(err, test.class) || !strings.Contains(text, test.want) || strings.Contains(text, "locked") {
						c.Errorf("got %v, want %q", err, test.want)
					}
					c.Network.Heal()
					time.Sleep(3 * time.Second)
					c.Node(1).Exec("create table later(a)")
				})
			})
		})
	}
}

// TestTransferSkipsDeadVoter proves that a transfer without a target does not choose a voter that has just died.
func TestTransferSkipsDeadVoter(t *testing.T) {
	Start(t, Options{}, func(c *Cluster) {
		time.Sleep(2 * time.Second)
		c.Node(2).Kill()
		if _, err := c.Node(1).Control("transfer"); err != nil || c.Leader() != c.Node(3) {
			c.Errorf("got %v, and %v leads", err, c.Leader())
		}
	})
}
