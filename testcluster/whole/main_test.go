package whole

import (
	"runtime/debug"
	"testing"
)

// The heap of a cluster is small, so that by default the garbage collector would run very often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
