package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestHangup proves that SIGHUP stops a node and a proxy in order, and that they ignore it under nohup.
func TestHangup(t *testing.T) {
	t.Parallel()
	machine.DependOnSource()
	for _, args := range [][]string{{"start", "--data", t.TempDir()}, {"proxy", "--addr", launch.Address(t)}} {
		args = append(args, "--listen", launch.Address(t), "--log-format", "json")
		serve := func(wrapper ...string) *launch.Process {
			command, log := exec.Command(wrapper[0], append(wrapper[1:], args...)...), new(launch.Log)
			command.Stdout, command.Stderr = log, log
			p, err := launch.Start(command)
			harness.Must(t, err)
			t.Cleanup(p.Kill)
			p.Await(t, "its start", func() error {
				if !strings.Contains(log.String(), "serves clients") {
					return errors.New(log.String())
				}
				return nil
			})
			return p
		}
		p := serve("env", "--default-signal=HUP", Binary) // the test itself may run under nohup
		err := errors.Join(p.Signal(syscall.SIGHUP), p.Wait())
		if exit, is := errors.AsType[*exec.ExitError](err); !is || exit.ExitCode() != 129 {
			t.Errorf("%s after SIGHUP: %v", args[0], err)
		}
		p = serve("nohup", Binary)
		if !ignores(t, p, syscall.SIGHUP) {
			t.Errorf("%s receives SIGHUP under nohup", args[0])
		}
		p.Stop(t)
	}
}

// ignores reports whether the kernel discards a signal for a process.
func ignores(t *testing.T, p *launch.Process, signal syscall.Signal) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	harness.Must(t, err)
	_, rest, _ := strings.Cut(string(status), "SigIgn:")
	var mask uint64
	_, err = fmt.Sscanf(rest, "%x", &mask)
	harness.Must(t, err)
	return mask&(1<<(signal-1)) != 0
}
