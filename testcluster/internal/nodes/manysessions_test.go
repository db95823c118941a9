package nodes_test

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// usage is the number of goroutines and bytes of this process. It includes both ends of the sessions.
type usage struct {
	goroutines int
	bytes      int64 // of heap and stacks
}

func measure() usage {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{runtime.NumGoroutine(), int64(m.HeapAlloc + m.StackInuse)}
}

// A thousand idle sessions and two hundred active ones on one connection use a limited number of goroutines and bytes
// per session, and release them when they are closed.
func TestManySessions(t *testing.T) {
	const idle, active = 1000, 200
	const mostGoroutines, mostBytes = 4, 64 << 10 // of a session, both its ends
	requests := 50
	if testing.Short() {
		requests = 6
	}
	dir := t.TempDir()
	n := openNode(t, dir)
	connector := newConnector(t, n, driver.Config{Credential: dir + "/admin.pem"})
	open := func(count int) (sessions []*driver.Conn) {
		for range count {
			c, err := connector.Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			sessions = append(sessions, c)
		}
		return sessions
	}
	first := open(1)[0]
	mustRun(t, first, "create table t(id integer primary key, by integer)")
	// After a request of more than 10 ms, a session keeps a second goroutine until its next frame.
	settle := func() {
		if err := first.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	settle()
	before := measure()
	sessions := open(idle)
	after := measure()
	goroutines, bytes := float64(after.goroutines-before.goroutines)/idle, (after.bytes-before.bytes)/idle
	if goroutines > mostGoroutines || bytes > mostBytes {
		t.Errorf("an idle session has %.2f goroutines and %d bytes, want at most %d and %d", goroutines, bytes, mostGoroutines, mostBytes)
	}

	busy := open(active)
	var working sync.WaitGroup
	var errs [active]error
	begin, peak := make(chan struct{}), usage{}
	for i, c := range busy {
		working.Go(func() {
			<-begin
			statements := [2]string{"insert into t(by) values(?)", "select count(*) from t where id % 7 = ?"}
			for k := range requests {
				_, err := run(t, c, driver.Request{SQL: statements[k%2], Args: []any{i}})
				errs[i] = errors.Join(errs[i], err)
			}
		})
	}
	close(begin)
	done := make(chan struct{})
	go func() {
		working.Wait()
		close(done)
	}()
	sample := time.NewTicker(10 * time.Millisecond)
	defer sample.Stop()
	for working := true; working; {
		select {
		case <-done:
			working = false
		case <-sample.C:
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			peak.goroutines, peak.bytes = max(peak.goroutines, runtime.NumGoroutine()), max(peak.bytes, int64(m.HeapInuse+m.StackInuse))
		}
	}
	if err := errors.Join(errs[:]...); err != nil {
		t.Fatal(err)
	}
	if got := mustRun(t, first, "select count(*), count(distinct by) from t"); fmt.Sprint(got) != fmt.Sprintf("[[%d %d]]", active*requests/2, active) {
		t.Errorf("%d sessions wrote %v", active, got)
	}
	for _, c := range append(sessions, busy...) {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
	settle()
	eventually(t, "goroutines to end", func() error {
		if now := runtime.NumGoroutine(); now > before.goroutines {
			return fmt.Errorf("%d goroutines run, but there were %d before", now, before.goroutines)
		}
		return nil
	})
	left := measure().bytes - before.bytes
	t.Logf("sessions=%d goroutines_each=%.2f bytes_each=%d active=%d peak_goroutines=%d peak_bytes=%d left_bytes=%d",
		idle, goroutines, bytes, active, peak.goroutines, peak.bytes, left)
	if left > idle*mostBytes/4 {
		t.Errorf("%d bytes are still in use after the sessions were closed", left)
	}
}
