package checkpoint

import (
	"testing"
	"time"
)

// The log of an idle database is truncated, and the writer moves none of it.
func TestIdleLogIsTruncated(t *testing.T) {
	for name, load := range map[string]func(*fixture){
		"one long write": func(f *fixture) { f.write(small.reset, 0) },
		"a long write in the tail": func(f *fixture) {
			f.write(small.begin, 0)
			f.write(longPages, time.Second)
		},
		"a long write after a longer one": func(f *fixture) {
			f.write(2*small.reset, 0)
			time.Sleep(time.Second)
			f.write(small.reset, 0) // it resets the log, and begins no checkpoint
		},
		"a read that ends later": func(f *fixture) {
			f.startRead(2500 * time.Millisecond)
			f.write(longPages, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				load(f)
				f.rest(5)
				f.expectEmptyLog()
				f.expectMovedByWriter(0, 0)
			})
		})
	}
}

// After a truncation, a checkpoint begins at the usual length again.
func TestCheckpointBeginsAfterTruncation(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.write(small.reset, 0)
		f.rest(3)
		f.write(small.begin, 0)
		if !f.IsRunning() {
			f.t.Error("no checkpoint has begun")
		}
	})
}

// A checkpoint would be urgent now, if a write began it. The idle one empties the log between overlapping reads.
func TestIdleCheckpointBlocksNoRead(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startReads(700*time.Millisecond, 2*time.Second)
		f.write(small.urgent, 0)
		f.write(small.begin, 2*readTimeout) // it outlasts the checkpoint of the first
		f.rest(10)
		f.expectEmptyLog()
		if waited := f.takeLongestWait(); waited > 0 {
			f.t.Errorf("a read has waited for %v", waited)
		}
	})
}

// While one read keeps the log, idle checkpoints are not repeated. After its end the writer does not inherit the log.
func TestIdleLogBehindLongRead(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startRead(time.Minute)
		f.write(longPages, 0)
		time.Sleep(time.Second)
		f.write(0, 0)
		f.rest(3)
		before := f.firstSteps.Load()
		f.rest(50)
		if repeated := f.firstSteps.Load() - before; repeated > 0 {
			f.t.Errorf("the first step was repeated %d times", repeated)
		}
		f.write(0, 0)
		f.rest(2) // another idle checkpoint begins, and the read ends before the next call
		time.Sleep(time.Minute)
		f.write(0, 0)
		f.expectMovedByWriter(0, 0)
	})
}
