package process

import (
	"flag"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == configured {
		os.Exit(runConfigured(os.Args[2], os.Args[4:]))
	}
	flag.Parse()
	if testing.Short() {
		// The tests of other packages run at the same time, and their load must cause no election.
		commonArgs = []string{"--election-timeout", "2s"}
	}
	os.Exit(RunTests(m))
}

// long leaves a test to `make long`.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too long for -short")
	}
}
