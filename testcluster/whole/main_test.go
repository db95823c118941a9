package whole

import (
	"runtime/debug"
	"testing"
)

// sized returns the size of a test: short with -short, and otherwise full.
func sized[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

// The heap of a cluster is small, so that by default the garbage collector would run very often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// long leaves a test to make long.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too long for -short")
	}
}
