package process

import (
	"flag"
	"os"
	"testing"
)

// defaultElections is the flag that gives a process the default election timeout, for tests that concern elections.
const defaultElections = "--election-timeout=0"

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == configured {
		os.Exit(runConfigured(os.Args[2], os.Args[4:]))
	}
	flag.Parse()
	if flag.Arg(0) == nameServerCommand {
		panic(runNameServer(flag.Arg(1), flag.Arg(2), *seed))
	}
	if !soaking {
		// Other load on the machine must cause no election. The variable also reaches the nodes that scripts start.
		if err := os.Setenv("RSQLD_ELECTION_TIMEOUT", "2s"); err != nil {
			panic(err)
		}
	}
	os.Exit(RunTests(m))
}

// sized returns the size of a test: short with -short, and otherwise full.
func sized[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

// long skips a test under -short.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too long for -short")
	}
}
