package nodes_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// sql.reader_timeout ends neither a write nor an administrator's check, and the setting overrides the
// configuration. Every read that is not quick exceeds the limit of this node.
func TestJobsHaveNoTimeLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, ReaderTimeout: time.Nanosecond})
	admin, user := open(t, n, dir), openRole(t, n, dir, identity.RoleWrite)
	mustRun(t, admin, "create table t as with recursive c(i) as (select 1 union all select i+1 from c where i < 5000) select i a from c")
	const remedy = "rsqld set sql.reader_timeout="
	jobs := []driver.Request{
		{SQL: "pragma integrity_check"},
		{SQL: "PRAGMA main.quick_check"},
		{SQL: "select * from pragma_integrity_check"},
	}
	for _, text := range []string{"create index i on t(a); drop index i", "update t set a = a"} {
		expect(t, user, driver.Request{SQL: text, Atomic: true, Heavy: true}, "[]")
	}
	others := []driver.Request{{SQL: "select sum(a), 'pragma_quick_check' from t"}}
	for _, r := range jobs {
		if _, err := run(t, admin, r); err != nil {
			t.Errorf("%s: %v", r.SQL, err)
		}
		expectError(t, user, r, remedy)
	}
	for _, r := range others {
		expectError(t, admin, r, remedy)
	}
	mustControl(t, admin, "set", "sql.reader_timeout=1h")
	for _, r := range append(jobs, others...) {
		if _, err := run(t, user, r); err != nil {
			t.Errorf("%s with the setting: %v", r.SQL, err)
		}
	}
}

// A job without a time limit reports its progress, and can be cancelled. It then changes nothing.
func TestCancelJob(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last driver.Progress
	report := func(p driver.Progress) {
		if p.Stage == "executing on all nodes" && p.Done > 0 {
			last = p
			cancel()
		}
	}
	_, err := admin.Execute(driver.WithProgress(ctx, report), driver.Request{Heavy: true,
		SQL: "create table t as with recursive c(i) as (select 1 union all select i+1 from c) select count(*) from c"})
	if !errors.Is(err, driver.ErrCancelled) || last.Done == 0 {
		t.Errorf("%v after the progress %+v", err, last)
	}
	expect(t, admin, driver.Request{SQL: "select count(*) from sqlite_schema"}, "[[0]]")
}

// PRAGMA optimize gathers statistics, also in a transaction, and succeeds without them where writes are forbidden.
func TestOptimize(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	mustRun(t, admin, "create table t(a unique); insert into t values (1), (2)")
	mustRun(t, openRole(t, n, dir, identity.RoleRead), "pragma optimize; begin; pragma optimize; commit")
	if _, err := run(t, admin, driver.Request{SQL: "pragma optimize", ReadOnly: true}); err != nil {
		t.Error(err)
	}
	expectError(t, admin, driver.Request{SQL: "select * from sqlite_stat1"}, "no such table")
	for _, text := range []string{"begin", "pragma optimize", "commit"} {
		mustRun(t, admin, text)
	}
	expect(t, admin, driver.Request{SQL: "select stat from sqlite_stat1"}, "[[2 1]]")
}

// On a large database, a write that scans a table is tried first, until a trial has shown that the table is small. The time
// limit of this node makes each trial of a confined user fail.
func TestScansAreTriedFirst(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, ReaderTimeout: time.Nanosecond})
	admin := open(t, n, dir)
	mustControl(t, admin, "database", "create", "other")
	mustControl(t, admin, "set", "sql.long_jobs.default=off")
	user := openAs(t, n, driver.Config{Token: only(t, admin, "user", "add", "ann", "role=write", "database=default")})
	mustRun(t, admin, "create table t(id integer primary key, a); insert into t values (1, 1)")
	mustRun(t, user, "update t set a = 2")
	mustRun(t, admin, "create table large as with recursive c(i) as (select 1 union all select i+1 from c where i < 68) select zeroblob(1e6) from c")
	mustRun(t, user, "update t set a = 3 where id = 1")
	expectError(t, user, driver.Request{SQL: "update t set a = 4"}, "sql.reader_timeout")
	mustControl(t, admin, "set", "sql.reader_timeout=1h")
	mustRun(t, user, "update t set a = 5")
	mustControl(t, admin, "set", "sql.reader_timeout=")
	mustRun(t, user, "update t set a = 6")
}
