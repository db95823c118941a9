package whole

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestCutAfterEveryFrame proves that a client whose stream breaks after any frame of any request gets a correct result,
// and that its next request is executed and returns its own result. It tests clients of the leader and of a follower,
// with and without a change of the leader after the cut.
func TestCutAfterEveryFrame(t *testing.T) {
	long(t)
	for _, relayed := range []bool{false, true} {
		for _, moves := range []bool{false, true} {
			t.Run(fmt.Sprintf("relayed=%v,moves=%v", relayed, moves), func(t *testing.T) {
				Run(t, Options{Seed: 1}, func(c *Cluster) {
					for _, kind := range allKinds {
						for _, direction := range []Direction{ToNode, ToClient} {
							for spared := 0; c.cut(kind, direction, spared, relayed, moves); spared++ {
							}
						}
					}
				})
			})
		}
	}
}

// repeated contains the kinds of requests that a driver repeats, so that a lost answer causes no error.
var repeated = []Kind{kindSingle, kindReturning, kindHeavy, kindAtomic, kindTable, kindDrop, kindFailing, kindRebuild, kindRead, kindLatest}

// cut interrupts a request after some frames. It reports whether the request had that many frames.
func (c *Cluster) cut(kind Kind, direction Direction, spared int, relayed, moves bool) bool {
	at := c.Leader()
	if relayed {
		at = c.Follower()
	}
	client := c.Client(at.number, 1+at.number%3)
	defer client.Close()
	if err := client.Do(kindSingle, patience); err != nil {
		c.Errorf("the write before the request %s: %v", kind, err)
	}
	var then func()
	if moves {
		then = c.Transfer
	}
	client.tap.Cut(direction, spared, then)
	err := client.Do(kind, patience)
	happened := client.tap.Leave()
	if err != nil && happened && spared == 0 && slices.Contains(repeated, kind) {
		c.Errorf("%s, whose first frame %v is lost: %v", kind, direction, err)
	}
	c.Logf("%s, cut after %d frames %v (%v): %v", kind, spared, direction, happened, err)
	for _, next := range []Kind{kindReturning, kindRead} {
		if err := client.Do(next, patience); err != nil {
			c.Errorf("%s after %s, cut after %d frames %v: %v", next, kind, spared, direction, err)
		}
	}
	return happened
}

// TestSilenceAfterEveryPacket proves the same if all packets after the first few are lost until the client's deadline:
// the packets between a client and its node, and those between this node and the leader.
func TestSilenceAfterEveryPacket(t *testing.T) {
	const packets = 6
	for name, way := range map[string]func(leader, follower int) Way{
		"answers":          func(int, int) Way { return toClients },
		"requests":         func(int, int) Way { return fromClients },
		"relayed answers":  func(leader, follower int) Way { return Between(leader, follower) },
		"relayed requests": func(leader, follower int) Way { return Between(follower, leader) },
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && name != "relayed answers" {
				t.Skip("too long for -short")
			}
			Run(t, Options{Seed: 1}, func(c *Cluster) {
				for _, kind := range allKinds {
					leader, follower := c.Leader().number, c.Follower().number
					client := c.Client(follower, leader)
					for spared := range packets {
						c.Network.Cut(way(leader, follower), spared)
						// The ledger records failures.
						_ = client.Do(kind, 500*time.Millisecond)
						c.Network.Heal()
						if err := client.Do(kindReturning, patience); err != nil {
							c.Errorf("the write after the request %s, of which %d packets arrived: %v", kind, spared, err)
						}
					}
					client.Close()
				}
			})
		})
	}
}
