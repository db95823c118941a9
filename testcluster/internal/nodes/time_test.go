package nodes_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// After a clock was ten years ahead, the cluster's time stands still and the node reports a warning until the time is
// set. Existing sessions and tokens remain valid.
func TestSetTime(t *testing.T) {
	dir := t.TempDir()
	var ahead atomic.Int64
	n := openWith(t, db.Machine{Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}.Apply(db.Config{Data: dir}))
	conn := open(t, n, dir)
	warned := func() bool {
		t.Helper()
		return strings.Contains(strings.Join(mustControl(t, conn, "health"), ""), "`rsqld time now` sets it")
	}
	mustRun(t, conn, "create table t(year)")
	year := func() string {
		t.Helper()
		return mustRun(t, conn, "insert into t values(strftime('%Y')) returning year")[0]
	}
	right := year()

	ahead.Store(int64(10 * 365 * 24 * time.Hour))
	wrong := year()
	ahead.Store(0)
	if got := year(); got != wrong || wrong == right || !warned() {
		t.Errorf("with a right clock again the year is %s, warned %v; want %s, not %s, and a warning", got, warned(), wrong, right)
	}
	mustControl(t, conn, "settime")
	if got := year(); got != right || warned() {
		t.Errorf("after the time was set the year is %s, warned %v; want %s and no warning", got, warned(), right)
	}
	expect(t, conn, driver.Request{SQL: "select count(*) from t"}, "[[4]]")
}
