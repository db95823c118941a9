package cli

import (
	"runtime/debug"
	"testing"
)

// TestTuneCollector proves that a node raises GOGC unless the user has set it.
func TestTuneCollector(t *testing.T) {
	const own = 77
	defer debug.SetGCPercent(debug.SetGCPercent(own))
	for setting, want := range map[string]int{"": 400, "77": own} {
		t.Setenv("GOGC", setting)
		tuneCollector()
		if got := debug.SetGCPercent(own); got != want {
			t.Errorf("with GOGC=%s the runtime uses %d, want %d", setting, got, want)
		}
	}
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
