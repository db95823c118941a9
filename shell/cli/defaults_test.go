package cli

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
)

// A default of sessions applies to reads and writes, for one database or for the cluster. Copies keep those of their
// database.
func TestSessionDefaults(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 0)
	in := func(database string, statements ...string) *world {
		script := writeFile(t, t.TempDir(), "script.sql", strings.Join(statements, ";\n")+";\n")
		return o.command("sql --database " + database + " -f " + script)
	}
	expect := func(database string, isChanged bool) {
		t.Helper()
		const quoted = `delete from t where "absent" is null`
		probe := in(database, "create table if not exists t(a)", "pragma recursive_triggers",
			"create trigger if not exists r after insert on t when new.a < 1 begin insert into t values (new.a + 1); end",
			"delete from t", "insert into t values (-1)", "select max(a) from t")
		if isChanged {
			probe.expect(t, 0, "1\n1\n", "")
			in(database, `select "absent"`, quoted).expect(t, 0, "absent\n", "")
			return
		}
		probe.expect(t, 0, "0\n0\n", "")
		in(database, `select "absent"`).expect(t, 1, "", "no such column")
		in(database, "begin", quoted).expect(t, 1, "", "no such column")
	}
	o.must("database create shop")
	expect("shop", false)
	o.fails("set sql.transactions.shop=on", 1, "exclusive")
	o.must("set sql.foreign_keys.shop=off sql.long_jobs.shop=off sql.transactions.shop=always-concurrent " +
		"sql.recursive_triggers.shop=on sql.quoted_strings.shop=on")
	expect("shop", true)
	expect("default", false)

	o.must("database create fork --from shop")
	expect("fork", true)
	status, _ := o.must("sql -c .status")
	mustContain(t, status, "fork|always-concurrent")
	for _, s := range db.DescribeSettings() {
		if name, is := strings.CutSuffix(s.Name, ".NAME"); is && strings.HasPrefix(name, "sql.") {
			mustContain(t, status, name+".fork")
		}
	}
	o.must("database drop fork --yes")
	o.must("database create fork")
	expect("fork", false)

	o.must("set sql.recursive_triggers=on sql.quoted_strings=on " +
		"sql.recursive_triggers.default=off sql.quoted_strings.default=schema")
	expect("fork", true)
	expect("default", false)
}
