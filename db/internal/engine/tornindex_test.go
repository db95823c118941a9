package engine

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A foreign key to a shadow table can stop a 'rebuild' after it has deleted the index, and SQLite does not undo that
// within a transaction. All replicas then have the corrupt index of a plain file. None may stop or take it for damage
// of its own, which no copy would heal.
func TestTornIndex(t *testing.T) {
	t.Parallel()
	const (
		schema = `create virtual table v using fts5(a); insert into v values ('x');
			create table u(c references v_docsize(sz));`
		rebuild, check, search = "insert into v(v) values ('rebuild')", "pragma integrity_check", "select * from v('x')"
	)
	want := plainValue(t, schema+"begin", rebuild, check)
	if !strings.Contains(want, "corruption") {
		t.Fatalf("plain SQLite reports %q", want)
	}
	l, leader := openAt(t, model.NewestVersion)
	l.must(leader, "pragma foreign_keys=off;"+schema)
	x := l.begin(leader)
	if _, err := x.try(rebuild); err == nil {
		t.Fatal("the rebuild has succeeded")
	}
	x.finish()
	l.script("pragma foreign_keys=off; insert into v values ('y')")
	follower, source := openEngine(t, Config{}), openEngine(t, Config{})
	l.apply(source)
	replicas := map[string]*Engine{"leader": leader, "follower": follower, "snapshot": replica{}.moved(t, source)}
	l.verify("verify 1")
	l.apply(leader)
	for name, e := range replicas {
		l.script("create table " + name + "(a)")
		l.apply(e)
		if got := answerOf(t, e, check); got != want || !strings.Contains(answerOf(t, e, search), "corruption") {
			t.Errorf("the %s reports %q, want %q", name, got, want)
		}
		if verified(t, e, "verify 1").Hash != verified(t, leader, "verify 1").Hash {
			t.Errorf("the %s differs from the leader", name)
		}
		if err := e.checkFile(t.Context()); err != nil || e.Damage() != nil {
			t.Errorf("the check of the %s returns %v, and its damage is %v", name, err, e.Damage())
		}
	}
	l.script("drop table u;" + rebuild)
	for name, e := range replicas {
		l.apply(e)
		if got := answerOf(t, e, check) + " " + answerOf(t, e, search); got != "ok x" {
			t.Errorf("after the repair, the %s returns %q", name, got)
		}
	}
}
