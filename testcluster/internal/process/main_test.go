package process

import (
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == configured {
		os.Exit(runConfigured(os.Args[2], os.Args[4:]))
	}
	os.Exit(RunTests(m))
}
