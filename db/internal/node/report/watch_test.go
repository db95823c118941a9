package report

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/metric"
)

// The console shows the 99th percentile of the last complete period, and forgets earlier writes.
func TestPace(t *testing.T) {
	var writes metric.Histogram
	p, now := pace{histogram: &writes}, time.Unix(1_700_000_000, 0)
	for _, step := range []struct {
		name        string
		fast, slow  int
		after       time.Duration
		least, most time.Duration
	}{
		{"writes before the console was opened", 0, 10, 0, 0, 0},
		{"an incomplete period", 90, 10, paceTime - 1, 0, 0},
		{"its end", 0, 0, 1, time.Second / 2, 2 * time.Second},
		{"during the next one", 1000, 1, 1, time.Second / 2, 2 * time.Second},
		{"with one slow write of a thousand", 0, 0, paceTime, time.Millisecond / 2, 2 * time.Millisecond},
		{"a period without writes", 0, 0, paceTime, 0, 0},
	} {
		for range step.fast {
			writes.AddTime(time.Millisecond)
		}
		for range step.slow {
			writes.AddTime(time.Second)
		}
		now = now.Add(step.after)
		if got := p.current(now); got < step.least || got > step.most {
			t.Errorf("%s: got %v, want %v to %v", step.name, got, step.least, step.most)
		}
	}
}
