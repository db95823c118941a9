//go:build figures

package figures

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// migrations leave the table t with its columns, so that they can be repeated.
var migrations = []struct{ name, sql string }{
	{"update", "update t set n = n + 1, note = hex(randomblob(20))"},
	{"index", "create index by_note on t(note, n)"},
	{"rebuild", `create table new(id integer primary key, n not null, note, body);
		insert into new(id, n, note, body) select * from t; drop table t; alter table new rename to t`},
}

// TestFigureLongWrites measures how migrations delay reads of their database and writes of another one, with the change
// feed and the archive on. The table has RSQLD_ROWS rows (default 2 million) with a blob of RSQLD_BYTES (default 40).
// It prints the medians of RSQLD_ROUNDS rounds (default 3).
func TestFigureLongWrites(t *testing.T) {
	rows, bytes := fromEnvironment(t, "RSQLD_ROWS", 2_000_000), fromEnvironment(t, "RSQLD_BYTES", 40)
	for database, other := range map[string]string{"default": "shop", "shop": "default"} {
		t.Run(database, func(t *testing.T) {
			nodes := process.Trio(t, "--memory", "256MiB", "--archive", "file://"+t.TempDir())
			leader := process.LeaderOf(t, nodes...)
			f := longWriteFigure{t, leader, process.Except(nodes, leader)[0], database, other}
			harness.Must(t, harness.Manage(t.Context(), leader.Config(), "database", "create", "shop"))
			leader.In(other).Exec("create table small(a)")
			f.run(fmt.Sprintf(`create table t(id integer primary key, n, note, body);
				insert into t with recursive c(i) as (select 1 union all select i + 1 from c limit %d)
				select i, i, hex(randomblob(20)), zeroblob(%d) from c`, rows, bytes))
			harness.Must(t, harness.Manage(t.Context(), leader.Config(), "set", "changes.keep=1h"))
			costs := make([][4][]float64, len(migrations))
			for range fromEnvironment(t, "RSQLD_ROUNDS", 3) {
				for i, m := range migrations {
					for j, value := range f.measure(m.sql) {
						costs[i][j] = append(costs[i][j], value)
					}
				}
			}
			for i, m := range migrations {
				middle := func(j int) float64 { return slices.Sorted(slices.Values(costs[i][j]))[len(costs[i][j])/2] }
				fmt.Printf("figure=long_write database=%s kind=%s seconds=%.1f longest_read=%.3f longest_write=%.3f "+
					"leader_to_follower=%.2f\n", database, m.name, middle(0), middle(1), middle(2), middle(3))
			}
			fmt.Printf("figure=long_write database=%s peak_mib=%d\n", database, process.Memory(t, leader, "VmHWM")>>10)
		})
	}
}

type longWriteFigure struct {
	t                *testing.T
	leader, follower *process.Process
	database, other  string
}

func (f longWriteFigure) run(sql string) {
	ctx := f.t.Context()
	harness.Must(f.t, harness.WithConn(ctx, f.leader.In(f.database).Config(), func(conn *driver.Conn) error {
		results, err := conn.Execute(ctx, driver.Request{SQL: sql, Atomic: true})
		if err == nil {
			_, err = harness.Collect(results)
		}
		return err
	}))
}

// measure returns the seconds of a migration, the longest read and write as parts of them, and the ratio of the
// processor times. The probes continue during the checkpoint.
func (f longWriteFigure) measure(sql string) [4]float64 {
	ctx, stop := context.WithCancel(f.t.Context())
	defer stop()
	var probes sync.WaitGroup
	var read, write time.Duration
	probes.Go(func() { read = f.probe(ctx, f.database, "select n from t where id = 1") })
	probes.Go(func() { write = f.probe(ctx, f.other, "insert into small values(1)") })
	began, led, followed := time.Now(), process.CPU(f.t, f.leader), process.CPU(f.t, f.follower)
	f.run(sql)
	took := time.Since(began)
	led, followed = process.CPU(f.t, f.leader)-led, process.CPU(f.t, f.follower)-followed
	time.Sleep(took / 2)
	stop()
	probes.Wait()
	seconds := took.Seconds()
	return [4]float64{seconds, read.Seconds() / seconds, write.Seconds() / seconds, led.Seconds() / followed.Seconds()}
}

// probe repeats a linearizable request at the follower until ctx ends, and returns its longest time.
func (f longWriteFigure) probe(ctx context.Context, database, sql string) (longest time.Duration) {
	err := harness.WithConn(f.t.Context(), f.follower.In(database).Config(), func(conn *driver.Conn) (err error) {
		for ; err == nil && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			began := time.Now()
			_, err = harness.Query(f.t.Context(), conn, driver.LevelLinearizable, sql)
			longest = max(longest, time.Since(began))
		}
		return err
	})
	if err != nil {
		f.t.Errorf("%s: %v", sql, err)
	}
	return longest
}
