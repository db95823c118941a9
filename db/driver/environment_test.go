package driver

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A program that imports the driver has the environment with which it was started.
func TestEnvironmentIsUnchanged(t *testing.T) {
	const only = "RSQLD_PRINT_ENVIRONMENT=1"
	if os.Getenv("RSQLD_PRINT_ENVIRONMENT") != "" {
		fmt.Println(os.Environ())
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^TestEnvironmentIsUnchanged$")
	child.Env = []string{only}
	if out, err := child.Output(); err != nil || !strings.HasPrefix(string(out), "["+only+"]\n") {
		t.Errorf("the program prints %q: %v", out, err)
	}
}
