package process

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// CPU returns the processor time that a process has used. It requires Linux.
func CPU(t *testing.T, p *Process) time.Duration {
	t.Helper()
	text := readFile(t, fmt.Sprintf("/proc/%d/stat", p.run.PID()))
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	user, err := strconv.Atoi(fields[11])
	system, wrong := strconv.Atoi(fields[12])
	if err := errors.Join(err, wrong); err != nil {
		t.Fatal(err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond
}

// Memory returns a value of /proc/<pid>/status in KiB. VmHWM is the maximum resident set, which includes pages of
// files.
func Memory(t *testing.T, p *Process, what string) (kib int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.run.PID()))
	if err != nil {
		return 0 // the process has not started or was killed, or the system is not Linux
	}
	_, rest, found := strings.Cut(string(text), what+":")
	if _, err := fmt.Sscan(rest, &kib); !found || err != nil {
		t.Errorf("%s: %v", what, err)
	}
	return kib
}

// PID returns the ID of the running process.
func (p *Process) PID() int { return p.run.PID() }
