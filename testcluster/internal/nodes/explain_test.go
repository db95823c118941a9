package nodes_test

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// No form of EXPLAIN changes the session or the database, wherever it stands.
func TestExplainChangesNothing(t *testing.T) {
	t.Parallel()
	const state = "pragma defer_foreign_keys; pragma foreign_keys; pragma legacy_alter_table;" +
		"pragma recursive_triggers; pragma quoted_strings; pragma local_time; pragma user_version;" +
		"select changes(), (select count(*) from parent), (select group_concat(name) from sqlite_schema)"
	const write = "update parent set id = id;"
	dir := t.TempDir()
	conn := open(t, openNode(t, dir), dir)
	mustRun(t, conn, "create table parent(id integer primary key); create table child(id references parent);"+
		"insert into parent values(1), (2); insert into child values(1); pragma local_time=on;"+write)
	want := fmt.Sprint(mustRun(t, conn, state))
	for _, statement := range []string{
		"pragma foreign_keys=off", "PRAGMA main.'foreign_keys'(0)", "pragma defer_foreign_keys=on",
		"pragma legacy_alter_table=on", "pragma recursive_triggers=on",
		"pragma quoted_strings=on", "pragma local_time=off", "pragma user_version=5", "pragma optimize",
		"delete from parent", "drop table parent", "alter table parent rename to other", "create temp table x(a)",
		"analyze",
	} {
		plan := "; /* a */ Explain -- b\n QUERY/**/plan " + statement + ";"
		for _, request := range []driver.Request{
			{SQL: "explain " + statement}, {SQL: plan}, {SQL: plan, ReadOnly: true}, {SQL: write + plan},
			{SQL: plan + "select 1", Atomic: true}, {SQL: write + plan, Atomic: true},
			{SQL: "begin;" + write + plan + "commit"},
			{SQL: "begin;" + write}, {SQL: plan}, {SQL: "explain " + statement}, {SQL: "commit"},
			{SQL: "begin concurrent"}, {SQL: plan}, {SQL: write}, {SQL: "explain " + statement}, {SQL: "commit"},
		} {
			if _, err := run(t, conn, request); err != nil {
				t.Fatalf("%+v: %v", request, err)
			}
			if got := fmt.Sprint(mustRun(t, conn, state)); got != want {
				t.Fatalf("after %+v, the state is %s, want %s", request, got, want)
			}
		}
	}
	expectError(t, conn, driver.Request{SQL: "insert into child values(99)"}, "FOREIGN KEY")

	for _, atomic := range []bool{false, true} { // the deferral is meant for the next transaction
		sql := "pragma defer_foreign_keys=on; explain query plan select * from parent"
		if _, err := run(t, conn, driver.Request{SQL: sql, Atomic: atomic}); err != nil {
			t.Fatal(err)
		}
		mustRun(t, conn, "begin; insert into child values(99); rollback")
	}
}
