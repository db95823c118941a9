package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster"
	"github.com/rsqld/rsqld/testcluster/machine"
)

func TestChoosingANode(t *testing.T) {
	machine.NeedsUnix(t, "symbolic links")
	dir := t.TempDir()
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 3, Learners: 1, Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	t.Chdir(dir)
	o := operator{t, c}
	o.withDatabases("default", "shop")
	endsAt := func(w *world, node int) {
		t.Helper()
		if code := w.run(); code != 0 || !strings.HasSuffix(w.out.String(), " at "+c.Address(node)+"\n") {
			t.Errorf("%q exits with %d, not at n%d: %s%s", w.Args, code, node, w.out.String(), w.err.String())
		}
	}

	endsAt(o.command("sql --data n1 -c .connect"), 1)
	endsAt(o.command(`sql --data n2 -c ".user list" -c .connect`), 2)
	endsAt(o.command("sql --data n2 -c .connect "+c.Address(3)), 3)
	o.must("token --data n3")
	o.must("backup --all whole --data n3")
	o.fails("sql --data n4", exitUsage, "use the data directory of a voter")
	o.fails("status --data missing", exitUsage, "--data needs the data directory of a node")
	o.fails("sql --data=", exitUsage, "empty")
	if err := os.Symlink(filepath.Join(dir, "n2"), defaultData); err != nil {
		t.Fatal(err)
	}
	beside := o.command("sql -c .connect")
	clear(beside.variables)
	endsAt(beside, 2)

	endsAt(o.command(`sql -c ".connect n4" -c ".use shop" -c "update t set x = x" -c .connect`), 4)
	o.prints(`sql --database shop -c ".connect leader" -c "select x from t"`, "shop\n")
	o.fails(`sql -c ".connect n9"`, exitFailed, "one of n1, n2, n3, n4")
	o.fails(`sql -c begin -c ".connect n2"`, exitFailed, "a transaction cannot move")
	inherited := o.command(`sql -c ".connect n2" -c "delete from t" rsqld://` + c.Address(1))
	inherited.variables["RSQLD_ADDR"] = "rsqld://" + c.Address(1) + "/shop"
	inherited.expect(t, exitFailed, "", "only RSQLD_ADDR selects")

	if testing.Short() {
		t.Skip("too long for -short: the remaining read waits for waitTimeout")
	}
	// A node that is cut off does not hide the shell's own write, unless the user accepts old data.
	if err := c.Partition([]int{1, 2, 3}, []int{4}); err != nil {
		t.Fatal(err)
	}
	o.command(`sql --keep-going -c "update t set x = 'new'" -c ".connect n4" -c "select x from t" -c ".level local" `+
		`-c "select x from t" -c ".connect any" -c ".level session" -c "select x from t"`).
		expect(t, exitFailed, "default\nnew\n", "error: ")
}

func TestShortFormats(t *testing.T) {
	o := newOperator(t, 0)
	o.prints(`sql -csv -c "select 1 a, 2 b"`, "a,b\n1,2\n")
	o.prints(`sql --json -c "select 1 a"`, `[{"a":1}]`+"\n")
	o.fails(`sql --json --csv`, exitUsage, "give one of them")
	o.prints(`sql -c "select '\G' a\G select 2\g select 3 a\gx; select 4 -- \G"`,
		"    a = \\G\n2\n    a = 3\n4\n")
}

func TestConnectWarnsOfNodeThatIsBehind(t *testing.T) {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 1, Learners: 1, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	o := operator{t, c}
	o.must(`sql --level linearizable -c ".connect n2" -c .tables`)
	if err := c.Partition([]int{1}, []int{2}); err != nil {
		t.Fatal(err)
	}
	o.command(`sql -c "create table t(x)" -c ".connect n2" -c ".level local" -c "select 1"`).
		expect(t, 0, "1\n", "warning: n2 has not confirmed")
}

func TestTerminatorOfMySQLQueries(t *testing.T) {
	o := newOperator(t, 0)
	o.must(`sql -c "create table t(x)"`)
	for query, command := range map[string]string{
		`show tables\G`: ".tables", `SHOW CREATE TABLE t\G`: ".schema t", `desc t \G;`: ".schema t",
		`show tables;\G`: ".tables", `select 1 a;\G`: "select 1 a", `select 1 a; \gx`: "select 1 a",
	} {
		want, _ := o.must(`sql --format line -c "` + command + `"`)
		o.prints(`sql -c "`+query+`" -c "select 2"`, want+"2\n")
	}
}
