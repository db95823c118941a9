//go:build figures

package figures

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/process"
)

const (
	consoleIdleTime = 10 * time.Second // of each measurement of an idle leader
	consoleRounds   = 20               // of four measurements under load
	consoleSlice    = time.Second      // of each
)

// openPages reads the live state from a node as pages of the web console do, until the caller calls end.
func openPages(t *testing.T, url, token string, pages int) (end func()) {
	t.Helper()
	var bodies []io.Closer
	for range pages {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/v1/watch", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		answer, err := http.DefaultClient.Do(r)
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatal(answer, err)
		}
		go io.Copy(io.Discard, answer.Body) // until the end closes it
		bodies = append(bodies, answer.Body)
	}
	return func() {
		for _, body := range bodies {
			body.Close()
		}
	}
}

// TestFigureConsole measures what open pages of the web console cost the leader: the processor time of an idle one with three
// pages, and the writes per second of 64 clients with one page relative to those without it, in turns.
func TestFigureConsole(t *testing.T) {
	nodes := process.Trio(t, "--http", "127.0.0.1:0")
	leader := process.LeaderOf(t, nodes...)
	url, err := leader.URL()
	if err != nil {
		t.Fatal(err)
	}
	token := nodes[0].NewUser("pages", "read")
	process.Settle(t, nodes...)
	var idle [2][]float64
	for i := range 4 {
		end := openPages(t, url, token, 3*(i%2))
		<-time.After(time.Second)
		before := process.CPU(t, leader)
		<-time.After(consoleIdleTime)
		idle[i%2] = append(idle[i%2], 100*float64(process.CPU(t, leader)-before)/float64(consoleIdleTime))
		end()
	}
	fmt.Printf("figure=console idle_leader_percent=%.2f three_pages_percent=%.2f\n", idle[0], idle[1])

	nodes[0].Exec("create table f(a)")
	writes, stop := writeAll(t, leader, 64)
	defer stop()
	var counts [2]int64
	for i := range 4 * consoleRounds {
		pages := (i + 1) / 2 % 2 // in the order 0, 1, 1, 0, because the rate changes slowly
		end := openPages(t, url, token, pages)
		<-time.After(consoleSlice / 10)
		before := writes.Load()
		<-time.After(consoleSlice)
		counts[pages] += writes.Load() - before
		end()
	}
	fmt.Printf("figure=console clients=64 writes_ratio=%.3f\n", float64(counts[1])/float64(counts[0]))
}

// writeAll executes inserts of clients at a node until the caller calls stop. It returns their number.
func writeAll(t *testing.T, node *process.Process, clients int) (writes *atomic.Int64, stop func()) {
	writes = new(atomic.Int64)
	var stopped atomic.Bool
	var working sync.WaitGroup
	for range clients {
		working.Go(func() {
			request, end := driverRequest(t, node, "insert into f values(1)")
			defer end()
			for !stopped.Load() {
				if err := request(); err != nil {
					t.Error(err)
					return
				}
				writes.Add(1)
			}
		})
	}
	return writes, func() {
		stopped.Store(true)
		working.Wait()
	}
}
