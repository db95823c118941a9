//go:build figures

package figures

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// TestFigureImport measures the import of a CSV file with the shell through a follower. RSQLD_CSV is the path of the
// file. By default the test creates one with 170,000 rows of six columns.
func TestFigureImport(t *testing.T) {
	file := os.Getenv("RSQLD_CSV")
	if file == "" {
		file = filepath.Join(t.TempDir(), "cities.csv")
		text := []byte("name,lat,lng,country,admin1,admin2\n")
		for i := range 170_000 {
			text = fmt.Appendf(text, "\"Place, number %d\",%d.%05d,%d.%05d,XX,%02d,\n", i, i%90, i, i%180, i, i%37)
		}
		harness.Must(t, os.WriteFile(file, text, 0o600))
	}
	nodes := process.Trio(t)
	follower := process.Except(nodes, process.LeaderOf(t, nodes...))[0]
	for round := range 3 {
		table := fmt.Sprint("cities", round)
		began := time.Now()
		out, code := process.RunWithin(t, 20*harness.Patience, "", "sql", follower.Address, "--cred", process.AdminOf(follower), "-c", ".import --csv "+file+" "+table)
		took := time.Since(began)
		if code != 0 {
			t.Fatalf("import exits with %d:\n%s", code, out)
		}
		rows := follower.Value("select count(*) from " + table).(int64)
		began = time.Now()
		for _, p := range nodes {
			p.EventuallyValue(rows, "select count(*) from "+table)
		}
		fmt.Printf("figure=import rows=%d seconds=%.2f rows_per_second=%.0f others_after=%v\n", rows, took.Seconds(),
			float64(rows)/took.Seconds(), time.Since(began).Round(time.Millisecond))
	}
}

// TestFigureLongReader measures the latency of writes and the size of SQLite's WAL with and without an endless read on
// every node: one minute without, RSQLD_MINUTES (default 1) with the reads, and one minute without. When
// sql.reader_timeout ends a read, the next one begins.
func TestFigureLongReader(t *testing.T) {
	minutes := fromEnvironment(t, "RSQLD_MINUTES", 1)
	nodes := process.Trio(t)
	nodes[0].Exec("create table load(k integer primary key, b)", "create table few(a)", "insert into few values(1), (2), (3)")
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	defer group.Wait()
	defer cancel()
	times := new(process.Latencies)
	for i := range 16 {
		group.Go(func() { loadWriter(ctx, t, nodes[i%len(nodes)], times) })
	}
	for _, phase := range []struct{ readers, minutes int }{{0, 1}, {1, minutes}, {0, 1}} {
		reading, stop := context.WithCancel(ctx)
		var ended sync.WaitGroup
		var reads process.Latencies
		for range phase.readers {
			for _, p := range nodes {
				ended.Go(func() { longReader(reading, t, p, &reads) })
			}
		}
		times.Drain()
		largest, last := logSizes(t, nodes, time.Duration(phase.minutes)*time.Minute)
		all := times.Drain()
		stop()
		ended.Wait()
		took := reads.Drain()
		longest := time.Duration(0)
		if len(took) > 0 {
			longest = took[len(took)-1]
		}
		fmt.Printf("figure=long_reader readers_per_node=%d minutes=%d writes=%d per_second=%.0f median=%v p99=%v max=%v log_bytes_max=%d log_bytes_end=%d reads=%d longest_read=%v\n",
			phase.readers, phase.minutes, len(all), float64(len(all))/float64(60*phase.minutes), process.Quantile(all, 0.5), process.Quantile(all, 0.99), all[len(all)-1],
			largest, last, len(took), longest.Round(time.Millisecond))
	}
}

// loadWriter inserts and updates rows of 1 KB until ctx ends.
func loadWriter(ctx context.Context, t *testing.T, p *process.Process, times *process.Latencies) {
	err := harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
		for i := 0; ; i++ {
			sql := "insert into load(b) values(randomblob(1000))"
			if i%4 == 3 {
				sql = "update load set b = randomblob(1000) where k = (select abs(random()) % max(k) from load)"
			}
			began := time.Now()
			if _, err := harness.Query(ctx, conn, driver.LevelSession, sql); err != nil {
				return err
			}
			times.Add(time.Since(began))
		}
	})
	if ctx.Err() == nil {
		t.Errorf("writing through %s: %v", p.Name, err)
	}
}

// longReader executes endless reads and receives their rows slowly, until ctx ends.
func longReader(ctx context.Context, t *testing.T, p *process.Process, reads *process.Latencies) {
	for ctx.Err() == nil {
		began := time.Now()
		err := harness.WithConn(ctx, p.Config(), func(conn *driver.Conn) error {
			results, err := conn.Execute(ctx, driver.Request{Level: driver.LevelLocal,
				SQL: "with recursive n(i) as (select 1 union all select i + 1 from n) select a, i, zeroblob(1000) from few, n"})
			if err != nil {
				return err
			}
			defer results.Close()
			ticker := time.NewTicker(time.Millisecond)
			defer ticker.Stop()
			for results.NextResult() {
				for results.Next() {
					<-ticker.C
				}
			}
			return results.Err()
		})
		reads.Add(time.Since(began))
		if err == nil {
			t.Errorf("an endless read on %s returned no error", p.Name)
			return
		}
	}
}

// logSizes observes the SQLite WAL of all nodes for a duration. It returns the maximum size, and the size of the
// largest one at the end.
func logSizes(t *testing.T, nodes []*process.Process, watch time.Duration) (largest, last int64) {
	t.Helper()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for end := time.Now().Add(watch); time.Now().Before(end); {
		<-ticker.C
		last = 0
		for _, p := range nodes {
			logs, err := filepath.Glob(filepath.Join(p.Data, "db", "*", "*-wal"))
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range logs {
				if file, err := os.Stat(name); err == nil {
					last = max(last, file.Size())
				}
			}
		}
		largest = max(largest, last)
	}
	return largest, last
}
