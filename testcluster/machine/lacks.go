package machine

import (
	"fmt"
	"os"
	"runtime"
	"testing"
)

// Lacks skips a test and names what the machine lacks. If the environment variable CI is set, the test fails instead, so that
// a green build proves that it ran.
func Lacks(t testing.TB, format string, args ...any) {
	t.Helper()
	what := fmt.Sprintf(format, args...)
	if os.Getenv("CI") != "" {
		t.Fatalf("CI is set, so every test must run, but this machine lacks %s", what)
		return
	}
	t.Skipf("this machine lacks %s", what)
}

// NeedsUnix skips a test on Windows, also in CI, and names what it needs.
func NeedsUnix(t testing.TB, what string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skipf("this test needs Unix for %s", what)
	}
}
