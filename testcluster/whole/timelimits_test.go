package whole

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// These tests assert limits of time that the drills on real processes can assert only on an idle machine.

// A leader whose disk has stalled loses the leadership within 3 s, and the other nodes accept writes.
func TestStalledLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed}, func(c *Cluster) {
		old, other := c.Leader(), c.Follower()
		writer := c.Client(old.number)
		defer old.disk.hang()()
		begun := time.Now()
		_ = writer.Do(kindSingle, 100*time.Millisecond) // the ledger checks its outcome
		c.Eventually("other leader", func() bool { return c.Leader() != old })
		if took := time.Since(begun); took > 3*time.Second {
			c.Errorf("the leadership has moved after %v", took)
		}
		c.must(c.Client(other.number).Do(kindSingle, time.Second))
	})
}

// A read that a follower has relayed ends within 100 ms after its context, and the session remains usable. The
// read waits on the leader, because virtual time stands still while a statement computes.
func TestRelayedReadEndsWithContext(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed}, func(c *Cluster) {
		const lasting, most = 100 * time.Millisecond, 100 * time.Millisecond
		leader := c.Leader()
		writer := c.Client(leader.number)
		reader := c.ClientWith(driver.Config{Level: driver.LevelStrong}, c.Follower().number)
		for _, want := range []error{driver.ErrStale, context.Canceled} {
			release := leader.disk.hang() // the leader cannot apply the write that the followers commit
			defer release()
			written := make(chan error, 1)
			go func() { written <- writer.Do(kindSingle, patience) }()
			time.Sleep(50 * time.Millisecond)

			ctx, cancel := context.WithTimeout(c.Context(), lasting) // at which the leader answers that it is stale
			defer cancel()
			if want == context.Canceled {
				ctx, cancel = context.WithCancel(c.Context())
				time.AfterFunc(lasting, cancel)
			}
			begun := time.Now()
			_, err := reader.execute(ctx, driver.Request{SQL: "select count(*) from t"})
			if late := time.Since(begun) - lasting; !errors.Is(err, want) || late < 0 || late > most {
				c.Errorf("%v after the end of its context, the read returns %v, want %v", late, err, want)
			}
			release()
			c.must(errors.Join(<-written, reader.Exec("select 7")))
		}
	})
}

// A follower that cannot write to its database is not ready within a second, although its disk reports free space.
func TestNotReadyWithoutSpace(t *testing.T) {
	t.Parallel()
	var refuses [4]atomic.Bool // by the number of the node
	limited := func(node int, config *db.Config) {
		fault := db.MachineOf(config).SQLFault
		db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, offset int64, n int) int {
			if op == sqlite.FaultWrite && refuses[node].Load() {
				return sqlite.CodeFull
			}
			return fault(op, file, offset, n)
		}
	}
	Run(t, Options{Seed: *firstSeed, Configure: limited}, func(c *Cluster) {
		n, writer := c.Follower(), c.Client(c.Leader().number)
		ready := func() error { return n.db.Ready(c.Context(), httpapi.DefaultReadyLag) }
		c.must(ready())
		refuses[n.number].Store(true)
		begun := time.Now()
		c.must(writer.Do(kindSingle, time.Second))
		c.Eventually("end of the readiness", func() bool { return ready() != nil })
		if took, err := time.Since(begun), ready(); took > time.Second || !strings.Contains(fmt.Sprint(err), "full") {
			c.Errorf("after %v: %v", took, err)
		}
		refuses[n.number].Store(false)
		c.Eventually("readiness", func() bool { return ready() == nil })
	})
}

// A node that joins by a snapshot is ready within a second while clients write to three databases. Only
// computation can delay it further.
func TestJoinDuringWrites(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed, Nodes: 1, Databases: []string{"a", "b"}}, func(c *Cluster) {
		admin, leader := c.Admin(), c.Leader()
		for leader.db.Status().Raft.Applied <= raft.DefaultMaxReplay {
			c.must(admin.Exec(strings.Repeat("delete from t where 0;", 100)))
		}
		defer c.crowdIn(c.databases, 3, func(_ int, client *Client) {
			if err := client.Do(kindSingle, time.Second); err != nil {
				c.Error(err)
			}
			time.Sleep(20 * time.Millisecond)
		})()
		begun, fresh := time.Now(), c.AddNode()
		fresh.Start()
		c.Eventually("readiness", func() bool { return fresh.db.Ready(c.Context(), httpapi.DefaultReadyLag) == nil })
		if took, sent := time.Since(begun), leader.db.Status().Snapshots; took > time.Second || sent.Chunks == 0 {
			c.Errorf("the node is ready after %v and the snapshots %+v", took, sent)
		}
	})
}

// The transactions of a follower with a stalled disk keep the write lock no longer than others, and its clients move on.
func TestStalledFollowerIsLeft(t *testing.T) {
	t.Parallel()
	Run(t, Options{Seed: *firstSeed}, func(c *Cluster) {
		leader, stalled := c.Leader(), c.Follower()
		direct, relayed := c.Client(leader.number), c.Client(stalled.number, leader.number)
		c.must(relayed.Do(kindSingle, time.Second))
		defer stalled.disk.hang()()
		done := make(chan error, 1)
		go func() { done <- relayed.Do(kindTransaction, 20*time.Second) }()
		for range 20 {
			c.must(direct.Do(kindSingle, time.Second))
			time.Sleep(500 * time.Millisecond)
		}
		c.must(<-done)
		begun := time.Now()
		for range 20 {
			c.must(relayed.Do(kindSingle, 5*time.Second))
		}
		if took := time.Since(begun); took > time.Second {
			c.Errorf("20 writes take %v", took)
		}
	})
}
