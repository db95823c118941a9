package repl

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

// inTerminal contains programs that a test runs in a terminal, by the value of RSQLD_TEST_PROGRAM.
var inTerminal = map[string]func(){}

// TestMain proves that no test leaves a goroutine running.
func TestMain(m *testing.M) {
	if program := inTerminal[os.Getenv("RSQLD_TEST_PROGRAM")]; program != nil {
		program()
		return
	}
	goleak.VerifyTestMain(m)
}
