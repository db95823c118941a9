//go:build clients

package hrana_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const programs = "../../../../testcluster/clients/"

// TestClients runs the programs in testcluster/clients against three nodes, first without faults, and then with a new
// leader every second. The packages of npm must be installed.
func TestClients(t *testing.T) {
	for name, moves := range map[string]bool{"steady": false, "moving leader": true} {
		t.Run(name, func(t *testing.T) {
			s := start(t, 3)
			if moves {
				defer moveLeader(t, s)()
			}
			env := []string{s.urlsVariable(), "RSQLD_SECONDS=8", "MASTRA_TELEMETRY_DISABLED=1", "LANGSMITH_TRACING=false"}
			runProgram(t, env, "node", "node", "--test", "--test-concurrency=1", "--test-reporter=spec")
		})
	}
}

// urlsVariable returns the variable of the environment with the addresses of the nodes.
func (s *servers) urlsVariable() string {
	var urls []string
	for _, server := range s.http {
		urls = append(urls, server.URL)
	}
	return "RSQLD_URLS=" + strings.Join(urls, ",")
}

func runProgram(t *testing.T, env []string, dir string, command ...string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), command[0], command[1:]...)
	c.Dir, c.Env = programs+dir, append(os.Environ(), env...)
	out, err := c.CombinedOutput()
	if t.Logf("%s\n%s", strings.Join(command, " "), out); err != nil {
		t.Error(err)
	}
}

// moveLeader transfers the leadership every second until the returned function is called.
func moveLeader(t *testing.T, s *servers) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() {
		moves := 0
		for ticker := time.NewTicker(time.Second); ; {
			select {
			case <-ctx.Done():
				ticker.Stop()
				ended <- moves
				return
			case <-ticker.C:
				if s.control(ctx, "transfer") == nil { // it may fail during an election
					moves++
				}
			}
		}
	}()
	return func() {
		cancel()
		if moves := <-ended; moves < 3 {
			t.Errorf("the leader has moved %d times", moves)
		}
	}
}
