package engine

import (
	"strings"
	"testing"
)

// visibleQueries are queries about the schema with the answers for a database that has the table t with the index i.
var visibleQueries = []struct{ sql, want string }{
	{"select count(*), group_concat(name) from sqlite_schema", "3|t,i,v"},
	{"select count(*) from SQLITE_SCHEMA", "3"},
	{"select exists (select * from sqlite_master where name like '%rsqld%')", "0"},
	{"select name from main.sqlite_master where type = 'table' order by rowid", "t"},
	{"select * from v", "t i v"},
	{"select m.name, c.name from sqlite_master m join pragma_table_info(m.name) c where m.type = 'table'", "t|a"},
	{"select l.name from sqlite_schema m, pragma_index_list(m.name) l", "i"},
	{"select name from pragma_table_list where schema = 'main' order by name", "sqlite_schema t v"},
	{"pragma main.table_list(t)", "main|t|table|1|0|0"},
	{"pragma temp.table_list(t)", ""},
	{"pragma table_list(_rsqld_meta)", ""},
	{"pragma table_info(_rsqld_meta)", ""},
	{"select count(*) from pragma_table_info('_rsqld_meta')", "0"},
}

// Reads and transactions do not see the internal tables, and writes do not copy their definitions.
func TestInternalTablesAreHidden(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a); create index i on t(a); create view v as select name from sqlite_schema")
	tx := l.begin(e)
	for _, test := range visibleQueries {
		if got := rowsOf(t, e, test.sql); got != test.want {
			t.Errorf("%s: a read returns %q, want %q", test.sql, got, test.want)
		}
		if got, err := tx.try(test.sql); err != nil || got != test.want {
			t.Errorf("%s: a transaction returns %q (%v), want %q", test.sql, got, err, test.want)
		}
	}
	tx.finish()
	for _, sql := range []string{"insert into t select sql from sqlite_schema", "insert into t select name from v", "update t set a = (select max(sql) from sqlite_master)"} {
		l.must(e, sql)
		if got := rowsOf(t, e, "select group_concat(a) from t"); strings.Contains(got, "_rsqld") {
			t.Errorf("%s stores %q", sql, got)
		}
	}
}

// The list of tables omits the internal ones also as the first statement of a connection.
func TestTableListOfNewConnections(t *testing.T) {
	t.Parallel()
	const sql, want = "select name from PRAGMA_table_list where schema = 'main' order by 1", "sqlite_schema t"
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table t(a)")
	if got := rowsOf(t, e, sql); got != want {
		t.Errorf("a read returns %q", got)
	}
	tx := l.begin(e)
	defer tx.finish()
	if got, err := tx.try(sql); err != nil || got != want {
		t.Errorf("a transaction returns %q (%v)", got, err)
	}
}

// A reader that has read an old schema answers by the new one: PRAGMAs, and errors that SQLite finds before it reads.
func TestReadersFollowTheSchema(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	l := newLog(t)
	l.must(e, "create table p(id integer primary key); create table t(a)")
	for _, test := range []struct{ change, sql, want string }{
		{"create table c(a references p); create index i on c(a)", "pragma index_list(c)", "0|i|0|c|0"},
		{"drop index i; create index j on c(a)", "pragma index_info(j)", "0|0|a"},
		{"drop table c; create table c(a, b references p)", "pragma foreign_key_list(c)", "0|0|p|b|<nil>|NO ACTION|NO ACTION|NONE"},
		{"drop table t; create table t(a, b); insert into t values(1, 2)", "values(0, 0) union all select * from t", "0|0 1|2"},
		{"drop table t; create table t(b, c); insert into t values(3, 4)", "select count(*) from t join t as u using(b, c)", "1"},
		{"drop table t; create table t(x)", "select name from pragma_table_info('t')", "x"},
	} {
		rowsOf(t, e, "select count(*) from t")
		l.must(e, test.change)
		if got := rowsOf(t, e, test.sql); got != test.want {
			t.Errorf("%s after %s: %q, want %q", test.sql, test.change, got, test.want)
		}
	}
}
