package indexcheck

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

func open(t *testing.T, options sqlite.Options, sql string) *sqlite.Conn {
	t.Helper()
	options.Create = true
	conn, err := sqlite.Open(filepath.Join(t.TempDir(), "a.db"), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := conn.Exec("pragma synchronous=off;" + sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return conn
}

// values has all storage classes and sizes, and the values whose order is easy to get wrong.
const values = `create table v(x); insert into v values (null), (null), (0), (1), (-1), (1.0), (-0.0), (0.5), (-0.5), (200),
	(-40000), (9000000), (3000000000), (-200000000000000), (9007199254740993), (9007199254740992.0), (9223372036854775807),
	(9223372036854775808.0), (-9223372036854775808), (-9223372036854775808.0), (-1e19), (9e999), (-9e999), (''), (' '),
	('a'), ('A'), ('a '), ('a  '), ('a' || char(9)), ('_'), ('Z'), ('ä'), ('Ä'), ('12'), (cast(x'610062' as text)),
	(cast(x'410061' as text)), (cast(x'61006161' as text)), (x''), (x'00'), (x'61'), (x'ff'), (printf('%.99c', 'p')),
	(printf('%.1500c', 'q')), (printf('%.9000c', 'q'));`

// Correct indexes of all kinds need no check by SQLite, which has built them.
func TestProven(t *testing.T) {
	const fill = "; insert or ignore into t(a, b) select p.x, q.x from v p, v q where (p.rowid + q.rowid) % 9 = 0;"
	for _, schema := range []string{
		"create table t(a, b); create index i on t(a); create index j on t(b desc, a); create unique index u on t(a, b)",
		"create table t(a collate nocase, b); create index i on t(a); create index j on t(b collate RTrim desc)",
		"create table t(a real unique, b text, c integer as (a), d real as (b) stored, unique(c, b), unique(d, b))",
		"create table t(id integer primary key, a numeric, b, rowid, OID); create index i on t(a, id)",
		"create table t(a, b collate nocase, primary key(b desc, a), unique(a)) without rowid; create index i on t(b collate binary)",
		"create table t(a primary key, b) without rowid; create index i on t(b)",
		`create table t(a, b, "desc"); create index "i(" on t(substr(a, 1, 2) collate nocase desc, 'b', a + b /* , */, desc) -- where`,
		"create table t(a, b); create index i on t(json(a), b) where json_valid(t.a) and typeof(a) = 'integer' or a = 0.5 -- )",
		"create table t(a, b); create index j on t(b); create unique index i on t(a) where b = 1",
		"create table t(a, b)" + fill + "alter table t add c real default 3; create index i on t(c, a)",
		"create table t(a, b, date, e F32_BLOB(2) default x'0000803f0000803f'); create index i on t(date); create index n on t(libsql_vector_idx(e))",
		"create virtual table t using fts5(a, b); create view w as select * from missing",
	} {
		for _, pageSize := range []int{512, 65536} {
			conn := open(t, sqlite.Options{}, fmt.Sprintf("pragma page_size=%d; begin;%s%s\n%s commit", pageSize, values, schema, fill))
			if tables, err := Unproven(conn); err != nil || len(tables) > 0 || !conn.Autocommit() {
				t.Errorf("%s, pages of %d bytes: %q, %v", schema, pageSize, tables, err)
			}
		}
	}
}

// A table that the package cannot judge is left to SQLite, and the others are not.
func TestUnproven(t *testing.T) {
	for _, schema := range []string{
		"create table t(a); create index i on t(date(a))",
		`create table t(a); create index i on t(a) where "UnixEpoch" (a) > 0`,
		"create table t(rowid, oid, _rowid_ unique)",
		"create table t(a unique); insert into t values(zeroblob(1100000))",
		"pragma encoding='utf-16'; create table t(a unique)",
	} {
		conn := open(t, sqlite.Options{}, schema+"; create table other(a)")
		if tables, err := Unproven(conn); err != nil || !slices.Equal(tables, []string{"t"}) {
			t.Errorf("%s: %q, %v", schema, tables, err)
		}
	}
}

// Each page is read about once, also if the index exceeds the cache. An interrupt is an error and not a doubt.
func TestReads(t *testing.T) {
	var reads atomic.Int64
	conn := open(t, sqlite.Options{Clock: sqlite.NewClock(), Operations: &reads, CacheBytes: 40 << 10}, `create table t(a);
		insert into t with recursive n(i) as (select 1 union all select i + 1 from n where i < 5000) select randomblob(50) from n;
		create index i on t(a)`)
	pages, err := model.QueryInt(conn, "pragma page_count")
	if err != nil {
		t.Fatal(err)
	}
	reads.Store(0)
	if tables, err := Unproven(conn); err != nil || len(tables) > 0 || reads.Load() < pages/2 || reads.Load() > 2*pages {
		t.Errorf("%d reads for %d pages: %q, %v", reads.Load(), pages, tables, err)
	}
	conn.SetProgress(5000, func() bool { return true })
	if tables, err := Unproven(conn); !model.Interrupted(err) || !conn.Autocommit() {
		t.Errorf("after an interrupt: %q, %v", tables, err)
	}
}
