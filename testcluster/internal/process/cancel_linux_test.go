package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// runaway is a query that never ends.
const runaway = "with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n"

// TestDrillCancelRelayed proves that an endless read that a follower has relayed to the leader ends on both with its
// context, and that the session remains usable. In the full drill it must end within 100 ms.
func TestDrillCancelRelayed(t *testing.T) {
	long(t)
	nodes := Trio(t)
	leader := LeaderOf(t, nodes...)
	follower := Except(nodes, leader)[0]
	databases := drillDatabases(t, leader.Config())
	const rounds, most = 9, 100 * time.Millisecond
	var late []time.Duration
	ctx := harness.Timeout(t, harness.Patience)
	err := harness.WithConn(ctx, follower.In(databases[len(databases)-1]).Config(), func(c *driver.Conn) error {
		for range rounds {
			before := CPU(t, leader)
			ended, stop := context.WithTimeout(ctx, 300*time.Millisecond)
			_, err := harness.Query(ended, c, driver.LevelStrong, runaway)
			deadline, _ := ended.Deadline()
			late = append(late, time.Since(deadline))
			stop()
			if !errors.Is(err, context.DeadlineExceeded) {
				return fmt.Errorf("the read returns %w", err)
			}
			if spent := CPU(t, leader) - before; soaking && spent < 20*time.Millisecond {
				return fmt.Errorf("the leader used %v of processor time: the read did not run on it", spent)
			}
			if rows, err := harness.Query(ctx, c, driver.LevelStrong, "select 7"); err != nil || rows[0][0] != int64(7) {
				return fmt.Errorf("the next read: %v, %w", rows, err)
			}
		}
		return cancelRunning(ctx, t, c, leader, follower)
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(late)
	t.Logf("cancel=relayed_read rounds=%d late_median=%v late_max=%v", rounds, late[rounds/2], late[rounds-1])
	if soaking && late[rounds/2] > most {
		t.Errorf("the median read ended %v after its context, want at most %v", late[rounds/2], most)
	}
	before, began := CPU(t, leader), time.Now()
	follower.eventually("time to pass", func(context.Context) error {
		if time.Since(began) < 500*time.Millisecond {
			return errors.New("not yet")
		}
		return nil
	})
	if spent := CPU(t, leader) - before; spent > time.Since(began)/2 {
		t.Errorf("in the %v after the last read the leader used %v of processor time", time.Since(began), spent)
	}
}

// cancelRunning sends an endless read to a follower, waits until the leader computes it, and cancels it. The read must
// end, and the session must remain usable.
func cancelRunning(ctx context.Context, t *testing.T, c *driver.Conn, leader, follower *Process) error {
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	excess := func() time.Duration { return CPU(t, leader) - 2*CPU(t, follower) } // an idle leader has two peers
	before, ended := excess(), make(chan error, 1)
	go func() {
		_, err := harness.Query(reading, c, driver.LevelStrong, runaway)
		ended <- err
	}()
	leader.eventually("to compute the read", func(context.Context) error {
		if spent := excess() - before; spent < 200*time.Millisecond {
			return fmt.Errorf("it has used %v of processor time for it", spent)
		}
		return nil
	})
	cancel()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			return fmt.Errorf("the cancelled read returns %w", err)
		}
	case <-ctx.Done():
		return errors.New("the cancelled read does not end")
	}
	_, err := harness.Query(ctx, c, driver.LevelStrong, "select 7")
	return err
}

// TestCancelledWrite proves that the error of a write whose context ended tells correctly whether the write was
// executed, or that this is unknown.
func TestCancelledWrite(t *testing.T) {
	nodes := Trio(t)
	leader := LeaderOf(t, nodes...)
	follower := Except(nodes, leader)[0]
	follower.Exec("create table w(id integer, part integer)")
	ctx := harness.Timeout(t, 2*harness.Patience)
	const writes, parts = 60, 2000
	outcome := make(map[int64]string)
	random := rand.New(rand.NewPCG(*seed, 0))
	// The deadlines grow until a write is proposed in time, because that depends on the machine.
	longest, proposed := 12*time.Millisecond, false
	err := harness.WithConn(ctx, follower.Config(), func(c *driver.Conn) error {
		for id := range int64(writes) {
			if id == writes*2/3 {
				// The remaining writes wait for an open transaction and are cancelled while they wait.
				holder, err := driver.NewConnector(leader.Config())
				if err != nil {
					return err
				}
				defer holder.Close()
				held, err := holder.Open(ctx)
				if err != nil {
					return err
				}
				if err := held.BeginTransaction(ctx, driver.TxOptions{Immediate: true}); err != nil {
					return err
				}
				defer held.Close()
			}
			ended, stop := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(longest))))
			_, err := harness.Query(ended, c, driver.LevelSession,
				"insert into w with recursive n(i) as (select 1 union all select i + 1 from n where i < ?) select ?, i from n", parts, id)
			stop()
			switch {
			case err == nil:
				outcome[id] = "done"
			case errors.Is(err, driver.ErrOutcomeUnknown):
				outcome[id] = "unknown"
			case errors.Is(err, context.DeadlineExceeded), errors.Is(err, driver.ErrBusy):
				outcome[id] = "not done"
			default:
				return fmt.Errorf("write %d returns %w", id, err)
			}
			proposed = proposed || outcome[id] != "not done"
			if !proposed {
				longest += longest / 4
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	follower.Exec("insert into w values(-1, 0)") // after this write, no earlier one can still be executed
	counts := make(map[string]int)
	for id, said := range outcome {
		counts[said]++
		switch n := leader.Value(fmt.Sprintf("select count(*) from w where id = %d", id)).(int64); {
		case n != 0 && n != parts, said == "done" && n == 0, said == "not done" && n != 0:
			t.Errorf("write %d was reported as %s but has %d of its %d rows", id, said, n, parts)
		}
	}
	t.Logf("cancel=write %v", counts)
	if counts["not done"] == 0 || counts["done"]+counts["unknown"] == 0 {
		t.Errorf("the outcomes are %v: the test does not cover all cases", counts)
	}
}
