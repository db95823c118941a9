package transport

import (
	"testing"
	"time"
)

func TestSilenceMeter(t *testing.T) {
	const ms = time.Millisecond
	var m silenceMeter
	now := time.Now()
	for _, step := range []struct {
		what    string
		after   time.Duration
		packets uint64
		silence time.Duration
		isDue   bool
	}{
		{"the first test", 0, 7, 0, true},
		{"no answer", 100 * ms, 7, 100 * ms, false},
		{"another caller", ms, 7, 100 * ms, false},
		{"a pause of this process", time.Minute, 7, 100*ms + silenceGap, false},
		{"an answer", 100 * ms, 8, 0, true},
	} {
		now = now.Add(step.after)
		if silence, isDue := m.measure(now, step.packets); silence != step.silence || isDue != step.isDue {
			t.Errorf("%s: %v, %t, want %v, %t", step.what, silence, isDue, step.silence, step.isDue)
		}
	}
}
