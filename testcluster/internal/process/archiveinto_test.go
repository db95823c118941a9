package process

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestArchiveInto restores the past as another database, and changes no existing one.
func TestArchiveInto(t *testing.T) {
	long(t)
	t.Parallel()
	o, store := operator{t}, fileURL(t.TempDir())
	p := New(t, "n1", "--archive", store).Start()
	o.at(p, "database", "create", "shop", "--max-size", "8MiB")
	o.at(p, "set", "sql.foreign_keys.shop=off", "sql.recursive_triggers.shop=on")
	o.at(p, "sql", "-c", "create table t(x); insert into t values (zeroblob(2000000))")
	o.at(p, "sql", "--database", "shop", "-c", "create table t(x); insert into t values ('early')")
	o.run(0, []string{"archive", "snapshot", "--data", filepath.Dir(AdminOf(p))}, "archived a snapshot")
	index := regexp.MustCompile(`entry (\d+)`).FindStringSubmatch(o.at(p, "archive", "snapshot"))[1]
	o.at(p, "sql", "--database", "shop", "-c", "insert into t values ('late')")
	into := func(name string, args ...string) []string {
		return append([]string{"archive", "restore", store, "--index", index, "--into", name,
			"--addr", p.Address, "--cred", AdminOf(p)}, args...)
	}
	holds := func(database, want string) {
		t.Helper()
		const query = "select format('<%s %d>', group_concat(iif(length(x) < 9, x, length(x))), foreign_keys) " +
			"from t, pragma_foreign_keys, pragma_recursive_triggers where recursive_triggers <> foreign_keys"
		if out := o.at(p, "sql", "--database", database, "-c", query); !strings.Contains(out, want) {
			t.Errorf("%s has %s, want %s", database, out, want)
		}
	}
	o.run(0, into("before", "--database", "shop"), "created the database before")
	o.run(2, into("before"), "exists already")
	o.run(2, into("other", "-o", "file"), "excludes --output")
	holds("before", "<early 0>")
	holds("shop", "<early,late 0>")
	holds("default", "<2000000 1>")

	o.at(p, "database", "drop", "shop", "--yes")
	o.run(0, into("shop", "--database", "shop"))
	holds("shop", "<early 0>")
	o.run(0, into("first"))
	holds("first", "<2000000 1>")

	o.at(p, "set", "databases.max_bytes=1048576")
	o.run(1, into("large"), "was dropped again")
	list := o.at(p, "database", "list")
	if strings.Contains(list, "large") || !regexp.MustCompile(`before.*(8388608|8(\.0)? MiB)`).MatchString(list) {
		t.Errorf("the databases are\n%s", list)
	}
}
