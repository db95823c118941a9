package db_test

import (
	"testing"

	"github.com/rsqld/rsqld/db"
)

// A program that was written for the first release can inspect and recover a stopped node.
func TestDeprecatedNames(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, ElectionTimeout: db.DefaultElectionTimeout})
	mustRun(t, open(t, n, dir), "create table t(a)")
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if log, err := db.Inspect(dir); err != nil || log.Node != n.ID() {
		t.Fatalf("Inspect: node %d, %v", log.Node, err)
	}
	if done, err := db.AcceptLoss(dir); err != nil || done.Damage != nil {
		t.Fatalf("AcceptLoss: %+v, %v", done, err)
	}
	c, err := db.Survey(dir)
	if err != nil {
		t.Fatal(err)
	}
	lagging := c
	lagging.Node, lagging.Last.Index, lagging.Reached.Index = 2, 1, 1
	copies := []db.Copy{lagging, c}
	if best, why, err := db.MostAdvanced(copies); best != 1 || why == "" || err != nil {
		t.Errorf("MostAdvanced: %d, %q, %v", best, why, err)
	}
	if present, voters, majority := db.Reach(c, copies); present != 1 || voters != 1 || !majority {
		t.Errorf("Reach: %d of %d, %v", present, voters, majority)
	}
	var done db.Recovered
	if done, err = db.Recover(c); err != nil || done.Kept != c.Last.Index || done.Epoch.Number != 1 {
		t.Errorf("Recover: %+v, %v", done, err)
	}
}
