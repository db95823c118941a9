//go:build upgrade

package process

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/release"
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
	older, err := release.Newest().Program()
	harness.Must(t, err)
	newer := filepath.Join(t.TempDir(), "newer")
	harness.Must(t, release.Build(filepath.Join("..", "..", "..", "deploy", "program"), ".", newer))
	previous, newest := release.Newest().Execution, db.NewestExecution
	earlier := newest - 1 // the previous release contains it, also if that is not its newest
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
		{"forward, two nodes", newer, []int{0, 1}, nil, previous},
		{"back before the change", older, []int{1, 0}, nil, previous},
		{"forward", newer, []int{2, 1, 0}, nil, newest},
		{"back after the change", newer, nil, []string{"upgrade", "back"}, earlier},
		{"the old program again", older, []int{0, 1, 2}, nil, earlier},
		{"forward by hand", newer, []int{1, 2, 0}, []string{"upgrade"}, newest},
		{"preferred leaders", newer, nil, []string{"set", "cluster.leaders=n1,n2"}, newest},
		{"all nodes with preferred leaders", newer, []int{0, 1, 2}, nil, newest},
		{"one preferred leader", newer, nil, []string{"set", "cluster.leaders=n3"}, newest},
		{"all nodes with one preferred leader", newer, []int{2, 1, 0}, nil, newest},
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
	u.ledger.close(u.nodes)
	if failed := u.ledger.failed.Load(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}
	fmt.Printf("upgrade: seconds=%.0f kills=%d %v\n", time.Since(begun).Seconds(), u.kills, u.ledger)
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
