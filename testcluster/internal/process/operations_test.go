//go:build unix

package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var (
	shellBlock  = regexp.MustCompile("(?s)```sh\n(.*?)```")
	printedPort = regexp.MustCompile(`127\.0\.0\.1:400\d`)
)

// manualScript returns the highlighted commands of the pages for operators, in the order that docs/install.md names.
func manualScript(t *testing.T) string {
	t.Helper()
	script := "set -eux\n"
	for _, page := range []string{"install.md", "operations.md", "backup.md", "recovery.md"} {
		blocks := shellBlock.FindAllStringSubmatch(readFile(t, "../../../docs/"+page), -1)
		if blocks == nil {
			t.Fatalf("docs/%s has no highlighted commands", page)
		}
		for _, block := range blocks {
			if strings.Contains(block[1], "s3://") {
				t.Fatalf("this block of docs/%s would contact an object store: indent it instead of highlighting it\n%s", page, block[1])
			}
			script += block[1]
		}
	}
	return script
}

// TestOperations executes the commands of the manual against the nodes that they start. It replaces only the ports.
func TestOperations(t *testing.T) {
	script := manualScript(t)
	addresses := make(map[string]string)
	script = printedPort.ReplaceAllStringFunc(script, func(printed string) string {
		if addresses[printed] == "" {
			addresses[printed] = freeAddress(t)
		}
		return addresses[printed]
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-c", script)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(Binary)+":"+os.Getenv("PATH"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	out, failed := shell.CombinedOutput()
	if err := syscall.Kill(-shell.Process.Pid, syscall.SIGKILL); err != nil {
		t.Errorf("the nodes do not run at the end of the pages: %v", err)
	}
	if failed == nil {
		return
	}
	t.Errorf("%v\n%s", failed, harness.Tail(string(out), 40))
	logs, err := filepath.Glob(filepath.Join(shell.Dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range logs {
		log, err := os.ReadFile(name)
		t.Logf("--- %s, %v\n%s", name, err, harness.Tail(string(log), 20))
	}
}
