//go:build upgrade

package process

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// TestUpgradeSQLite replaces the nodes of a release under load by programs that execute its entries with package
// previous, and the later ones with another library. The archive must restore each stage.
//
// If the newest release needs no previous library, its nodes are replaced too. Its execution version may then remain.
func TestUpgradeSQLite(t *testing.T) {
	module, err := filepath.Abs("../../../db/previous")
	harness.Must(t, err)
	defer func(current string) { Binary = current }(Binary)
	Binary = buildUpdate(t, module, "./internal/program")
	embedded := buildUpdate(t, module, "./internal/embedded")
	for _, r := range slices.Compact([]release.Release{lastWithPrevious(t, module), release.Newest()}) {
		t.Run(r.Version+"/program", func(t *testing.T) {
			released, err := r.Program()
			harness.Must(t, err)
			updateSQLite(t, r.Execution, released, Binary)
		})
		t.Run(r.Version+"/embedded", func(t *testing.T) {
			source, err := r.Source()
			harness.Must(t, err)
			before := buildUpdate(t, source, filepath.Join(module, "internal/embedded/main.go"))
			updateSQLite(t, r.Execution, before, embedded)
		})
	}
}

// lastWithPrevious returns the last release whose entries package previous executes. That package is in another module,
// so the test reads its source.
func lastWithPrevious(t *testing.T, module string) release.Release {
	source, err := os.ReadFile(filepath.Join(module, "previous.go"))
	harness.Must(t, err)
	for _, r := range slices.Backward(release.All) {
		if strings.Contains(string(source), fmt.Sprintf("const lastVersion = %d\n", r.Execution)) {
			return r
		}
	}
	t.Fatal("no release has the execution version lastVersion of package previous")
	return release.Release{}
}

func buildUpdate(t *testing.T, module, target string) string {
	program := filepath.Join(t.TempDir(), "program")
	harness.Must(t, release.Build(module, target, program))
	return program
}

func updateSQLite(t *testing.T, execution int, before, after string) {
	store := fileURL(t.TempDir())
	u := &upgrade{t: t, chance: rand.New(rand.NewPCG(1, 1))}
	for i := range 3 {
		p := New(t, fmt.Sprint("n", i+1), "--archive", store)
		if i > 0 {
			p.Joins(u.nodes[0], u.nodes[0])
		}
		p.program = before
		u.nodes = append(u.nodes, p.Start())
	}
	AwaitVoters(t, 3, u.nodes...)
	first := u.nodes[0]
	archivedBy(t, first, store) // the archive begins with a snapshot, which must precede the first stage
	first.Exec("create table stage(matched)", "create virtual table f using fts5(a)", "insert into f values('abc')")
	u.ledger = openLedger(t, 4, onlyDefault, u.nodes...)
	var stages []int64
	for i := range len(u.nodes) + 1 {
		if i == len(u.nodes) {
			u.awaitExecution(db.NewestExecution)
		} else {
			u.awaitExecution(execution)
		}
		// Both values are 1 only if the binding reaches the private structures of the library.
		first.Exec("pragma like_blobs=on; insert into stage select (x'61' like 'a%') * f from f")
		first.EventuallyValue(int64(i+1), "select sum(matched) from stage")
		stages = append(stages, first.applied(t.Context()))
		if i < len(u.nodes) {
			u.replace(u.nodes[i], after)
		}
	}
	u.ledger.await(100)
	u.ledger.close(u.nodes)
	if failed := u.ledger.failed.Load(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}
	archivedBy(t, first, store)
	for i, index := range stages {
		name := fmt.Sprint("stage", i)
		operator{t}.at(first, "archive", "restore", store, "--index", fmt.Sprint(index), "--into", name)
		first.In(name).EventuallyValue(int64(i+1), "select sum(matched) from stage")
	}
}
