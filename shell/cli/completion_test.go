package cli

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestBashCompletion runs the script in bash.
func TestBashCompletion(t *testing.T) {
	machine.NeedsUnix(t, "bash")
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("this test needs bash")
	}
	script := newWorld("completion", "bash").output(t, 0)
	for line, want := range map[string]string{
		"sta": "start status", "database cr": "create", "status --ma": "--may-stop", "--join-": "--join-token --join-secret",
		"help logo": "logout", "restore file": "", "ca r": "rotate", "time n": "now", "token l": "list",
		"sql --format js": "json jsonl", "--log-format = j": "json", "set changes": "changes.keep=",
		"sql --token @ completion_t": "@completion_test.go", "sql --token @testd": "@testdata/",
	} {
		call := "COMP_WORDS=(rsqld " + line + "); COMP_CWORD=$((${#COMP_WORDS[@]}-1)); _rsqld; echo \"${COMPREPLY[*]}\""
		got, err := exec.CommandContext(t.Context(), "bash", "-c", script+call).CombinedOutput()
		if err != nil || strings.TrimSpace(string(got)) != want {
			t.Errorf("%s is completed to %q, %v, want %q", line, got, err, want)
		}
	}
}
