package checkpoint

import (
	"testing"
	"time"
)

// Although a read always runs, the log is reset, and new reads wait about as long as one read takes. Between rare
// writes the database is idle, and its checkpoints leave only few frames to move.
func TestOverlappingReadsLetLogBeReset(t *testing.T) {
	for name, test := range map[string]struct {
		pages     int
		pause     func(*fixture)
		readTakes time.Duration
	}{
		"steady writes": {2, func(*fixture) { time.Sleep(time.Second) }, 2 * time.Second},
		"rare writes":   {4, func(f *fixture) { f.rest(4) }, 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				f.startReads(700*time.Millisecond, test.readTakes)
				for f.resets == 0 {
					f.write(test.pages, 0)
					test.pause(f)
					if f.longestLog > 2*small.urgent {
						f.t.Fatalf("the log has reached %d frames", f.longestLog)
					}
				}
				time.Sleep(readTimeout)
				if waited := f.takeLongestWait(); waited > test.readTakes+2*tailTimeout {
					f.t.Errorf("a read has waited for %v", waited)
				}
			})
		})
	}
}

// writeFor adds enough pages for a checkpoint after every ten seconds.
func (f *fixture) writeFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		f.write(small.begin, 0)
		time.Sleep(10 * time.Second)
	}
}

// When one long read ends and another remains, blocking new reads would gain nothing. After the end of both, the
// overlapping short reads are blocked again, and the log is reset.
func TestLongReadsBlockNoRead(t *testing.T) {
	withFixture(t, func(f *fixture) {
		const readTakes = 2 * time.Second
		f.startReads(700*time.Millisecond, readTakes)
		f.startRead(2 * time.Minute)
		f.write(small.urgent, 0)
		f.startRead(5 * time.Minute)
		f.writeFor(4 * time.Minute)
		if waited := f.takeLongestWait(); waited > 0 || f.resets > 0 {
			f.t.Errorf("a read has waited for %v, and the log was reset %d times", waited, f.resets)
		}
		f.writeFor(time.Minute + 3*readTimeout)
		if f.resets == 0 {
			f.t.Error("the log was not reset after the long reads")
		}
	})
}
