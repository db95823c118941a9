package nodes_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// A monitor can ask for the health of the cluster, but cannot read.
func TestMonitor(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	admin := open(t, n, dir)
	mustRun(t, admin, "create table t(a)")
	token := only(t, admin, "user", "add", "prom", "role=monitor")
	monitor := openAs(t, n, driver.Config{Token: token})
	for _, verb := range []string{"health", "survey", "nodes"} {
		mustControl(t, monitor, verb)
	}
	for _, level := range []driver.Level{driver.LevelLocal, driver.LevelSession, driver.LevelStrong} {
		_, err := run(t, monitor, driver.Request{SQL: "select * from t", Level: level})
		if !errors.Is(err, driver.ErrDenied) {
			t.Errorf("a read at the level %v: %v", level, err)
		}
	}
	mustControl(t, admin, "user", "set", "prom", "role=read")
	mustRun(t, monitor, "select * from t")
}

// No text in double quotes reaches the slow query log or the list of statements. Known names remain.
func TestQuotedValuesAreHidden(t *testing.T) {
	dir, log := t.TempDir(), new(lines)
	n := openWith(t, db.Config{Data: dir, SlowStatement: time.Nanosecond, Logger: log.logger()})
	awaitFounded(t, n)
	conn := open(t, n, dir)
	mustRun(t, conn, `create table t(name default "private")`)
	mustRun(t, conn, `select "name" from t`)
	expectError(t, conn, driver.Request{SQL: `select 1 from t where "private" = name`}, "no such column")
	for _, sql := range []string{
		"begin", "pragma quoted_strings=on", `insert into t select lower("private")`, "commit",
		`select count(*), "private" from t`, "begin", `delete from t where "private" = name`, "commit",
	} {
		mustRun(t, conn, sql)
	}
	mustControl(t, conn, "set", "sql.quoted_strings=on")
	mustRun(t, open(t, n, dir), `select max("private") from t`)
	top := fmt.Sprint(mustControl(t, conn, "statements"))
	if strings.Contains(top, "private") || !strings.Contains(top, `select "name" from t`) {
		t.Errorf("the statements are %s", top)
	}
	if log.count("private") != 0 || log.count(`select max(\"?\") from t`) != 1 {
		t.Errorf("%d lines of the log have a value, or the last statement is missing", log.count("private"))
	}
}
