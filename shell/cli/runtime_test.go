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

func TestWantedProcessors(t *testing.T) {
	for _, test := range []struct{ processors, cores, want int }{{1, 1, 4}, {2, 2, 4}, {4, 4, 5}, {2, 3, 2}, {2, 64, 2}} {
		if got := wantedProcessors(test.processors, test.cores); got != test.want {
			t.Errorf("%d processors on %d cores become %d, want %d", test.processors, test.cores, got, test.want)
		}
	}
}
