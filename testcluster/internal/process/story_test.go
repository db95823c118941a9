package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestSingleNodeSurvivesKill proves that a single node keeps every acknowledged write after kill -9.
func TestSingleNodeSurvivesKill(t *testing.T) {
	t.Parallel()
	n := New(t, "n1").Start()
	w := startWriters(t, 4, n)
	w.awaitAcks(300)
	n.Kill()
	n.Start()
	w.awaitAcks(100)
	n.Kill()
	w.finish()
	n.Start()
	w.check(n)
}

// TestLeaderKilled proves that another node replaces a leader that is killed under load, that every acknowledged row
// exists exactly once on every node, and that the old leader returns as a follower and catches up.
func TestLeaderKilled(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	w := startWriters(t, 6, nodes...)
	w.awaitAcks(sized[int64](50, 300))
	old := LeaderOf(t, nodes...)
	old.Kill()
	next := LeaderOf(t, nodes...)
	if next == old {
		t.Fatalf("%s is the leader although it was killed", old.Name)
	}
	w.awaitAcks(sized[int64](50, 300))
	old.Start()
	old.eventually("to be a follower", func(ctx context.Context) error {
		role, err := old.role(ctx)
		if err == nil && role != "follower" {
			err = fmt.Errorf("the role is %s", role)
		}
		return err
	})
	w.awaitAcks(100)
	w.finish()
	Settle(t, nodes...)
	w.check(nodes...)
}

// TestAllKilled proves that every acknowledged write exists after all nodes were killed under load at the same time.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	w := startWriters(t, 6, nodes...)
	w.awaitAcks(500)
	KillAll(nodes)
	startAll(nodes)
	w.awaitAcks(100)
	w.finish()
	Settle(t, nodes...)
	w.check(nodes...)
}

// TestLearner proves that a learner receives the data and answers reads, and does not count for the majority.
func TestLearner(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	nodes[0].Exec("create table t(x)", "insert into t values(1)")
	learner := New(t, "l4", "--learner").Joins(nodes[0], nodes[1]).Start()
	learner.EventuallyValue(int64(1), "select count(*) from t")
	if role, err := learner.role(t.Context()); err != nil || role != "learner" {
		t.Fatalf("the role of the learner is %q, %v", role, err)
	}
	AwaitVoters(t, 3, append(nodes, learner)...)
	// Two of three voters are a majority while the learner is stopped.
	learner.Kill()
	follower := nodes[2]
	if LeaderOf(t, nodes...) == follower {
		follower = nodes[1]
	}
	follower.Kill()
	LeaderOf(t, nodes...).Exec("insert into t values(2)")
	// One of three voters is not a majority while the learner runs.
	follower.Start()
	learner.Start()
	learner.EventuallyValue(int64(2), "select count(*) from t")
	KillAll(Except(nodes, LeaderOf(t, nodes...)))
	err := harness.Execute(t.Context(), learner.Config(), "insert into t values(3)")
	if err == nil {
		t.Error("a write was acknowledged by one voter of three and a learner")
	}
	if rows, err := learner.local(t.Context(), "select count(*) from t"); fmt.Sprint(rows) != "[[2]]" {
		t.Errorf("the learner counts %v, %v; want 2 rows", rows, err)
	}
}

// TestImportThroughFollower proves that rows imported from a file through a follower are equal on all nodes.
func TestImportThroughFollower(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	var csv strings.Builder
	csv.WriteString("name,lat,lng,country\n")
	names := []string{"Zürich", "東京", "São Paulo", "Йошкар-Ола", "\"Quoted, city\"", "مكة", "Ḥalab"}
	const rows, letters = 7000, 6 + 2 + 9 + 10 + 12 + 3 + 5
	for i := range rows {
		fmt.Fprintf(&csv, "%s,%d.5,%d.25,XX\n", names[i%len(names)], i%90, i%180)
	}
	file := filepath.Join(t.TempDir(), "cities.csv")
	harness.Must(t, os.WriteFile(file, []byte(csv.String()), 0o600))
	follower := Except(nodes, LeaderOf(t, nodes...))[0]
	out, code := Run(t, "", "sql", follower.Address, "--cred", AdminOf(follower), "-c", ".import --csv "+file+" cities")
	if code != 0 {
		t.Fatalf("import exits with %d:\n%s", code, out)
	}
	for _, p := range nodes {
		p.EventuallyValue(int64(rows), "select count(*) from cities")
		if got, want := p.Value("select sum(length(name)) from cities"), int64(rows/len(names)*letters); got != want {
			t.Errorf("%s: the names have %v letters, want %d", p.Name, got, want)
		}
	}
}
