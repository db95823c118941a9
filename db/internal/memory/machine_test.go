package memory

import (
	"math"
	"testing"
)

// The machine has memory, and a node takes a part of it by default.
func TestDefault(t *testing.T) {
	if available, limit := available(), Default(); available < 64<<20 || available == math.MaxInt64 || limit > max(Least, available/2) {
		t.Errorf("%d bytes are available, and the default limit is %d", available, limit)
	}
}

// The default stays within what /proc/meminfo reports, and is a quarter of the available memory without that file.
func TestDefaultInContainer(t *testing.T) {
	const host = 16 << 30
	for meminfo, want := range map[string]int64{
		"MemTotal:       16777216 kB\nMemFree:  1 kB\n": host / 4,
		"MemTotal:         524288 kB\nMemFree:  1 kB\n": 512 << 20,
		"MemTotal:          65536 kB\n":                 Least,
		"MemTotal: much\n":                              host / 4,
		"":                                              host / 4,
	} {
		if got := defaultOf(host, meminfo); got != want {
			t.Errorf("with %q, the default is %d, want %d", meminfo, got, want)
		}
	}
}
