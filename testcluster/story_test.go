package testcluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSingleNodeSurvivesKill proves that a single node keeps every acknowledged write after kill -9.
func TestSingleNodeSurvivesKill(t *testing.T) {
	t.Parallel()
	n := newProcess(t, "n1").start()
	w := startWriters(t, 4, n)
	w.awaitAcks(300)
	n.kill()
	n.start()
	w.awaitAcks(100)
	n.kill()
	w.finish()
	n.start()
	w.check(n)
}

// TestLeaderKilled proves that another node replaces a leader that is killed under load, that every acknowledged row
// exists exactly once on every node, and that the old leader returns as a follower and catches up.
func TestLeaderKilled(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	w := startWriters(t, 6, nodes...)
	w.awaitAcks(300)
	old := leaderOf(t, nodes...)
	old.kill()
	next := leaderOf(t, nodes...)
	if next == old {
		t.Fatalf("%s is the leader although it was killed", old.name)
	}
	w.awaitAcks(300)
	old.start()
	old.eventually("to be a follower", func(ctx context.Context) error {
		role, err := old.role(ctx)
		if err == nil && role != "follower" {
			err = fmt.Errorf("the role is %s", role)
		}
		return err
	})
	w.awaitAcks(100)
	w.finish()
	settle(t, nodes...)
	w.check(nodes...)
}

// settle waits until all nodes have applied all entries.
func settle(t *testing.T, nodes ...*process) {
	t.Helper()
	// The node may still be reconnecting. The driver repeats a single statement whose answer is lost, but not a script.
	nodes[0].exec("create table if not exists settled(x)", "insert into settled values(1)")
	want := nodes[0].value("select count(*) from settled")
	for _, p := range nodes {
		p.eventuallyValue(want, "select count(*) from settled")
	}
}

// TestAllKilled proves that every acknowledged write exists after all nodes were killed under load at the same time.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	w := startWriters(t, 6, nodes...)
	w.awaitAcks(500)
	killAll(nodes)
	startAll(nodes)
	w.awaitAcks(100)
	w.finish()
	settle(t, nodes...)
	w.check(nodes...)
}

// TestLearner proves that a learner receives the data and answers reads, and does not count for the majority.
func TestLearner(t *testing.T) {
	t.Parallel()
	nodes := trio(t)
	nodes[0].exec("create table t(x)", "insert into t values(1)")
	learner := newProcess(t, "l4", "--learner").joins(nodes[0], nodes[1]).start()
	learner.eventuallyValue(int64(1), "select count(*) from t")
	if role, err := learner.role(t.Context()); err != nil || role != "learner" {
		t.Fatalf("the role of the learner is %q, %v", role, err)
	}
	awaitVoters(t, 3, append(nodes, learner)...)
	// Two of three voters are a majority while the learner is stopped.
	learner.kill()
	follower := nodes[2]
	if leaderOf(t, nodes...) == follower {
		follower = nodes[1]
	}
	follower.kill()
	leaderOf(t, nodes...).exec("insert into t values(2)")
	// One of three voters is not a majority while the learner runs.
	follower.start()
	learner.start()
	learner.eventuallyValue(int64(2), "select count(*) from t")
	killAll(except(nodes, leaderOf(t, nodes...)))
	err := execute(t.Context(), learner.config(), "insert into t values(3)")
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
	nodes := trio(t)
	var csv strings.Builder
	csv.WriteString("name,lat,lng,country\n")
	names := []string{"Zürich", "東京", "São Paulo", "Йошкар-Ола", "\"Quoted, city\"", "مكة", "Ḥalab"}
	const rows, letters = 7000, 6 + 2 + 9 + 10 + 12 + 3 + 5
	for i := range rows {
		fmt.Fprintf(&csv, "%s,%d.5,%d.25,XX\n", names[i%len(names)], i%90, i%180)
	}
	file := filepath.Join(t.TempDir(), "cities.csv")
	must(t, os.WriteFile(file, []byte(csv.String()), 0o600))
	follower := except(nodes, leaderOf(t, nodes...))[0]
	out, code := rsqld(t, "", "sql", follower.address, "--cred", adminOf(follower), "-c", ".import --csv "+file+" cities")
	if code != 0 {
		t.Fatalf("import exits with %d:\n%s", code, out)
	}
	for _, p := range nodes {
		p.eventuallyValue(int64(rows), "select count(*) from cities")
		if got, want := p.value("select sum(length(name)) from cities"), int64(rows/len(names)*letters); got != want {
			t.Errorf("%s: the names have %v letters, want %d", p.name, got, want)
		}
	}
}
