package cli

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

// TestAdaptCollector proves that frequent collections raise GOGC.
func TestAdaptCollector(t *testing.T) {
	t.Setenv("GOGC", "")
	adaptCollector()
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	for begun := time.Now(); ; {
		runtime.GC()
		if metrics.Read(sample); sample[0].Value.Uint64() == busyPercent {
			break
		}
		if time.Since(begun) > 20*time.Second {
			t.Fatalf("GOGC is %d after many collections", sample[0].Value.Uint64())
		}
	}
}

// TestCollector proves that a node returns its memory once when it becomes idle, and not while collections continue.
func TestCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var percent, freed int
		c := newCollector(func(p int) { percent = p }, func() { freed++ })
		for i, step := range []struct {
			pause                  time.Duration // before a collection
			wantPercent, wantFreed int
		}{
			{0, idlePercent, 1}, // the two collections of freeMemory
			{0, idlePercent, 1},
			{time.Minute, idlePercent, 2}, // after the start
			{time.Minute, idlePercent, 2},
			{busyInterval / 2, busyPercent, 2},
			{idleInterval * 2 / 3, busyPercent, 2},
			{idleInterval * 2 / 3, busyPercent, 2},
			{time.Minute, idlePercent, 3},
			{idleInterval / 2, idlePercent, 3},
		} {
			<-time.After(step.pause)
			synctest.Wait()
			if c.collected(); percent != step.wantPercent || freed != step.wantFreed {
				t.Fatalf("step %d: GOGC is %d and memory was freed %d times, want %+v", i, percent, freed, step)
			}
		}
	})
}

func TestNeedsProcessors(t *testing.T) {
	for _, test := range []struct {
		processors, cores int
		want              bool
	}{{1, 1, true}, {2, 2, true}, {4, 4, false}, {2, 3, false}, {2, 64, false}} {
		if got := needsProcessors(test.processors, test.cores); got != test.want {
			t.Errorf("%d processors on %d cores: %t, want %t", test.processors, test.cores, got, test.want)
		}
	}
}
