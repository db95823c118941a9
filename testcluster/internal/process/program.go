package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// Binary is the path of the program under test, which RunTests builds once.
var Binary string

// childVariable is set for a test that another one has started in new namespaces. Its value is Binary.
const childVariable = "RSQLD_TEST_CHILD"

// RunTests builds the program, runs the tests of a package and returns their exit code.
func RunTests(m *testing.M) int {
	if Binary = os.Getenv(childVariable); Binary != "" {
		return m.Run()
	}
	// `make test` keeps the files of other tests in memory.
	if disk := os.Getenv("RSQLD_TEST_DISK"); disk != "" {
		if err := os.Setenv("TMPDIR", disk); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	dir, err := os.MkdirTemp("", "rsqld-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	Binary = filepath.Join(dir, "rsqld")
	if runtime.GOOS == "windows" {
		Binary += ".exe"
	}
	build := exec.Command("go", "build", "-ldflags=-w", "-o", Binary, "github.com/rsqld/rsqld")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "building the program: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}
