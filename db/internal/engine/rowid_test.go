package engine

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
)

// No statement can assign a rowid after which SQLite would choose a random one: neither the maximum in a user's table,
// nor a value near it in a table to which SQLite itself adds rows.
func TestRowIDVeto(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(rowid, a); create table auto(id integer primary key autoincrement); insert into auto values(1); create table next(id integer primary key autoincrement)")
	for _, test := range []struct {
		sql     string
		refused bool
	}{
		{"insert into t(oid) values(9223372036854775807)", true},
		{"insert into t(oid) values(9223372036854775806)", false},
		{"insert into t(a) values('the next')", true},
		{"update sqlite_sequence set rowid = 9223372036854775807", true},
		{"update sqlite_sequence set rowid = 9223372036854775806", true},
		{"insert into sqlite_sequence(rowid, name) values(9223372036854775000, 'x')", true},
		{"update sqlite_sequence set rowid = 77; insert into next default values", false},
	} {
		var veto *model.VetoError
		if r := l.run(e, test.sql); errors.As(r.Err, &veto) != test.refused || r.Err != nil && !test.refused {
			t.Errorf("%s: %v", test.sql, r.Err)
		}
	}
}

// The largest rowid is found for all depths of the b-tree and page sizes, on page 1, and for all column names.
func TestLargestRowID(t *testing.T) {
	t.Parallel()
	const fill = "insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 3000) select i, i, 'x' from n"
	for _, size := range []string{"512", "4096", "65536"} {
		for rowid, more := range map[int64]string{
			3000:          "select 1",
			math.MaxInt64: fmt.Sprintf("update t set id = %d where id = 3", int64(math.MaxInt64)),
			-7:            "delete from t; insert into t(id) values(-7), (-8)",
		} {
			path := foreign(t, []sqlite.Pragma{{Name: "page_size", Value: size}}, "create table t(id integer primary key, rowid, oid)", fill, more)
			conn := plainConn(t, path)
			got, found, err := policy.LargestRowID(conn, 2)
			if err != nil || !found || got != rowid {
				t.Errorf("pages of %s: %d, %t, %v; want %d", size, got, found, err, rowid)
			}
			if got, found, err := policy.LargestRowID(conn, 1); err != nil || !found || got != 1 {
				t.Errorf("pages of %s, the schema: %d, %t, %v", size, got, found, err)
			}
		}
	}
}

// There is no largest rowid in a table without rows and in a b-tree of an index. A page of another type is an error.
func TestLargestRowIDOfNone(t *testing.T) {
	t.Parallel()
	conn := plainConn(t, foreign(t, []sqlite.Pragma{{Name: "page_size", Value: "4096"}}, "create table t(a)", "create table w(k primary key) without rowid",
		"insert into w values(1)", "create table blob(a)", "insert into blob values(zeroblob(9000))"))
	for root := range int64(2) {
		if _, found, err := policy.LargestRowID(conn, root+2); found || err != nil {
			t.Errorf("page %d: %t, %v", root+2, found, err)
		}
	}
	if _, _, err := policy.LargestRowID(conn, 99); !errors.Is(err, policy.ErrTreePage) {
		t.Errorf("page 99: %v", err)
	}
}
