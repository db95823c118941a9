//go:build upgrade

package process

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// upgrade is a cluster under load whose nodes are replaced.
type upgrade struct {
	t      *testing.T
	nodes  []*Process
	ledger *ledger
	chance *rand.Rand
	kills  int
}

// TestUpgrade replaces the program of each node under load, forward, back before the change of the execution version, and
// back after it, and then with preferred leaders. After each replacement it kills a random node. No write may fail, be lost
// or be repeated, and all nodes must have the same content.
func TestUpgrade(t *testing.T) {
	older, newer := buildProgram(t, "older", "./older"), buildProgram(t, "newer", ".")
	defer func(current string) { Binary = current }(Binary)
	Binary = older
	u := &upgrade{t: t, nodes: Trio(t), chance: rand.New(rand.NewPCG(1, 1))}
	u.ledger = openLedger(t, 6, onlyDefault, u.nodes...)
	begun := time.Now()
	for _, step := range []struct {
		name    string
		program string
		nodes   []int
		verb    []string // a control verb after the replacement
		version int      // the execution version afterwards
	}{
		{"forward, two nodes", newer, []int{0, 1}, nil, 1},
		{"back before the change", older, []int{1, 0}, nil, 1},
		{"forward", newer, []int{2, 1, 0}, nil, 11},
		{"back to version 10", newer, nil, []string{"upgrade", "back"}, 10},
		{"back to version 9", newer, nil, []string{"upgrade", "back"}, 9},
		{"back to version 8", newer, nil, []string{"upgrade", "back"}, 8},
		{"back to version 7", newer, nil, []string{"upgrade", "back"}, 7},
		{"back to version 6", newer, nil, []string{"upgrade", "back"}, 6},
		{"back to version 5", newer, nil, []string{"upgrade", "back"}, 5},
		{"back to version 4", newer, nil, []string{"upgrade", "back"}, 4},
		{"back to version 3", newer, nil, []string{"upgrade", "back"}, 3},
		{"back to the same SQLite", newer, nil, []string{"upgrade", "back"}, 2},
		{"back after the change", newer, nil, []string{"upgrade", "back"}, 1},
		{"the old program again", older, []int{0, 1, 2}, nil, 1},
		{"forward by hand", newer, []int{1, 2, 0}, []string{"upgrade"}, 2},
		{"forward to preferred leaders", newer, nil, []string{"upgrade"}, 3},
		{"preferred leaders", newer, nil, []string{"set", "cluster.leaders=n1,n2"}, 3},
		{"all nodes with preferred leaders", newer, []int{0, 1, 2}, nil, 3},
		{"one preferred leader", newer, nil, []string{"set", "cluster.leaders=n3"}, 3},
		{"all nodes with one preferred leader", newer, []int{2, 1, 0}, nil, 3},
	} {
		for _, i := range step.nodes {
			u.replace(u.nodes[i], step.program)
		}
		if step.verb != nil {
			LeaderOf(t, u.nodes...).eventuallyUpgrade(step.verb)
		}
		u.awaitExecution(step.version)
		u.ledger.await(100)
		t.Logf("%s: execution version %d after %v, longest pause %v", step.name, step.version, time.Since(begun).Round(time.Millisecond),
			u.ledger.longestPause())
	}
	u.checkNoReturn(u.nodes[0])
	u.ledger.close(u.nodes)
	if failed := u.ledger.failed.Load(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}
	fmt.Printf("upgrade: seconds=%.0f kills=%d %v\n", time.Since(begun).Seconds(), u.kills, u.ledger)
}

// checkNoReturn proves that the setting cluster.leaders prevents a return to an execution version that lacks it.
func (u *upgrade) checkNoReturn(p *Process) {
	u.t.Helper()
	if printed, code := p.subcommand("upgrade", "--back"); code == 0 || !strings.Contains(printed, "rsqld set cluster.leaders=") {
		u.t.Errorf("upgrade back: %d, %s", code, printed)
	}
}

// buildProgram builds a program of the module deploy/program.
func buildProgram(t *testing.T, name, path string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	build := exec.Command("go", "build", "-o", file, path)
	build.Dir, build.Env = filepath.Join("..", "..", "..", "deploy", "program"), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", name, err, out)
	}
	return file
}

// replace stops a node, starts it with another program, and kills a random node when all have caught up.
func (u *upgrade) replace(p *Process, program string) {
	u.t.Helper()
	if code := p.Stop(); code != 0 {
		u.t.Errorf("%s ended with %d", p.Name, code)
	}
	p.program = program
	p.Start()
	u.ledger.await(50)
	victim := u.nodes[u.chance.IntN(len(u.nodes))]
	victim.Kill()
	u.kills++
	u.ledger.await(20)
	victim.Start()
	AwaitVoters(u.t, len(u.nodes), u.nodes...)
}

// awaitExecution waits until all nodes use an execution version.
func (u *upgrade) awaitExecution(version int) {
	u.t.Helper()
	for _, p := range u.nodes {
		p.eventually(fmt.Sprint("to use execution version ", version), func(ctx context.Context) error {
			got, err := p.status(ctx, "execution")
			if err == nil && got != fmt.Sprint(version) {
				err = fmt.Errorf("it uses version %s", got)
			}
			return err
		})
	}
}

// eventuallyUpgrade repeats a change of the execution version, or of a setting, until all nodes are connected.
func (p *Process) eventuallyUpgrade(verb []string) {
	p.t.Helper()
	p.eventually("to do "+strings.Join(verb, " "), func(ctx context.Context) error {
		return harness.Manage(ctx, p.Config(), verb[0], verb[1:]...)
	})
}
