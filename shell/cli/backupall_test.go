package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// token runs a command that prints a token, and returns the flag for it.
func (o operator) token(line string) string {
	o.Helper()
	token, _ := o.must(line)
	return " --token @" + writeFile(o.T, o.TempDir(), "token", token)
}

// listed returns some columns of the rows that a command prints.
func (o operator) listed(line string, columns ...int) (text string) {
	o.Helper()
	out, _ := o.must(line)
	_, rows, _ := strings.Cut(out, "\n")
	for row := range strings.Lines(rows) {
		for _, i := range columns {
			text += strings.Split(strings.TrimSpace(row), ",")[i] + " "
		}
	}
	return text
}

func TestBackUpAndRestoreAll(t *testing.T) {
	old, dir := newOperator(t, 0), filepath.Join(t.TempDir(), "nightly")
	old.withDatabases("default", "shop", "blog", "full")
	old.must(`sql --database full -c "create table big as select zeroblob(1500000)"`)
	old.must("database limit full 1MiB")
	old.must("database limit shop 5MiB")
	old.must("set sql.foreign_keys.shop=off sql.max_rows=777 databases.max=1 cluster.leaders=n1")
	revoked := old.token("user add ann --database shop")
	old.must("user revoke ann")
	ann, reader := old.token("user token ann"), old.token("user token ann --role read --ttl 90d")
	bob, root := old.token("user add bob --database blog --role admin"), old.token("user token admin")

	old.fails("backup --all "+dir+bob, 2, "not bound")
	old.fails("backup --all --database shop "+dir, 2, "excludes")
	old.fails("restore --all --yes "+dir, 1, "manifest.json does not exist")
	_, said := old.must("backup --all " + dir)
	mustContain(t, said, "4/4 shop: ", "is complete: databases: 4, users: 3")
	old.fails("backup --all "+dir, 1, "--force")
	old.fails("restore --yes "+dir, 2, "use --all")

	restored := newOperator(t, 0)
	restored.fails("backup --all --force "+dir, 1, "of another cluster")
	restored.fails("restore --all "+dir, 2, "--yes")
	restored.answering("restore --all "+dir, strings.NewReader("n\n")).expect(t, 1, "", "nothing was changed")
	_, said = restored.must("restore --all --yes " + dir)
	mustContain(t, said, "keeps its setting cluster.leaders", "will be replaced: default\n", "no token was restored")
	restored.fails("sql"+ann+readName, 2, "another cluster")
	for range 2 {
		restored.must("restore --all --yes --keep-tokens " + dir)
	}
	for line, columns := range map[string][]int{"database list": {0, 2, 3, 4}, "user list": {0, 1, 2, 3, 4, 6}} {
		if got, want := restored.listed(line, columns...), old.listed(line, columns...); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
	status, _ := restored.must("sql -c .status")
	mustContain(t, status, "sql.max_rows|777", "databases.max|1\n", "sql.foreign_keys.shop|off")
	restored.prints("sql"+ann+readName, "shop\n")
	restored.prints("sql"+bob+readName, "blog\n")
	restored.prints("sql"+root+readName, "default\n")
	restored.fails("sql"+ann+" --database blog"+readName, 2, "only the database")
	restored.fails("sql"+reader+` -c "delete from t"`, 1, "role")
	restored.fails("sql"+revoked+readName, 2, "revoked")

	restored.must("user revoke bob")
	restored.must("user add late --database blog")
	_, said = restored.must("restore --all --yes --keep-tokens " + dir)
	mustContain(t, said, "differ from the saved ones: bob\n", "will read its rows: late\n")
	restored.fails("sql"+bob+readName, 2, "revoked")
	restored.must("user token bob")

	t.Run("twice", func(t *testing.T) {
		operator{t, restored.cluster}.must("backup --all --force " + dir)
		third := newOperator(t, 0)
		third.must("user add bob --role read --database *")
		third.fails("restore --all --yes --keep-tokens "+dir, 1, "other rights, so their saved tokens are not valid: bob")
		third.prints("sql"+ann+readName, "shop\n")
		third.must("ca rotate")
		third.prints("sql"+ann+readName, "shop\n")
		third.fails("restore --all --yes --keep-tokens "+savedFrom(newOperator(t, 0)), 1, "replacing its authority")
		third.must("ca rotate --finish --force")
		third.fails("sql"+ann+readName, 2, "another cluster")
	})
	t.Run("running program", func(t *testing.T) { testRunningProgram(t, ann, old, restored) })
}

// A user who was restored without tokens looks like one whose tokens were revoked. The remedy of the warning works.
func TestTokensOfLaterRestore(t *testing.T) {
	old, restored := newOperator(t, 0), newOperator(t, 0)
	old.withDatabases("a", "b")
	old.must("user add ann --database a")
	bob := old.token("user add bob --database b")
	restore := "restore --all --yes " + savedFrom(old)
	restored.must(restore)
	restored.must(restore + " --keep-tokens --match a")
	_, said := restored.must(restore + " --keep-tokens --match b")
	mustContain(t, said, "the saved tokens of bob stay invalid", "rsqld user remove")
	restored.must("user remove bob")
	restored.must(restore + " --keep-tokens --match b")
	restored.prints("sql"+bob+readName, "b\n")
}

// savedFrom returns the backup of a cluster with a token.
func savedFrom(o operator) string {
	dir := o.TempDir()
	o.must("user add eve --database *")
	o.must("backup --all " + dir)
	return dir
}

// A program that has used one cluster does not continue in a restored one.
func testRunningProgram(t *testing.T, tokenFlag string, old, restored operator) {
	token, err := readToken(strings.Fields(tokenFlag)[1])
	if err != nil {
		t.Fatal(err)
	}
	if err := restored.cluster.Stop(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	connector, err := driver.NewConnector(driver.Config{
		Token: token, Addresses: []string{old.cluster.Address(1), restored.cluster.Address(1)}, NoDiscovery: true})
	if err != nil {
		t.Fatal(err)
	}
	defer connector.Close()
	conn, err := connector.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(conn.Close(), old.cluster.Stop(t.Context(), 1), restored.cluster.Restart(t.Context(), 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := connector.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "start the program again") {
		t.Errorf("a session in the restored cluster: %v", err)
	}
	// The program knows the successor now.
	if err := old.cluster.Restart(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if _, err := connector.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "a restore has replaced") {
		t.Errorf("a session in the former cluster: %v", err)
	}
}

// A restore into the cluster of the backup revives no token of a user that exists, and a damaged file stops only its database.
func TestRestoreAllInPlace(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("a", "b", "c")
	ann, bob := o.token("user add ann --database a"), o.token("user add bob --database b")
	o.must("backup --all " + dir)
	o.must("user revoke ann")
	o.must("database drop b --yes")
	o.must(`sql --all-databases --match a,c -c "update t set x = 'later'"`)
	path := filepath.Join(dir, "databases-1", "b.sqlite")
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Dir(path), "b.sqlite", strings.Replace(string(intact), "CREATE", "create", 1))
	restore := "restore --all --yes --keep-tokens " + dir
	mustContain(t, o.command(restore).output(t, 1), "b.sqlite was damaged or changed", "differ from the saved ones: ann", "--match b")
	o.fails("sql"+ann+readName, 2, "revoked")
	o.prints("sql --database a"+readName, "a\n")

	o.must(`sql --database c -c "update t set x = 'later'"`)
	writeFile(t, filepath.Dir(path), "b.sqlite", string(intact))
	o.fails(restore+" --match d", 2, `no database matches "d"`)
	o.must(restore + " --match b")
	o.prints("sql"+bob+readName, "b\n")
	o.prints("sql --database c"+readName, "later\n")

	o.must("database drop a --yes")
	o.must("database create a --max-size 2MiB")
	o.must("user add other --database a")
	mustContain(t, o.command(restore+" --match a").output(t, 1), "belongs to another database now, which other can read")
	o.fails("sql --database a"+readName, 1, "no such table")

	o.must("ca rotate")
	o.must("ca rotate --finish --force")
	o.fails(restore, 1, "has ended these tokens")
	o.must("set cluster.restore_key=off")
	o.must("user add eve --database *")
	o.must("backup --all --force " + dir)
	if _, err := os.Stat(filepath.Join(dir, "databases-2", "restore.key")); err == nil {
		t.Error("the backup has a restore key")
	}
	_, said := newOperator(t, 0).must(restore)
	mustContain(t, said, "only over HTTP")
}

// intercepted is a cluster that calls a function before each session.
type intercepted struct {
	cluster
	before func(database string)
}

func (c intercepted) Open(ctx context.Context, database string) (repl.Client, error) {
	c.before(database)
	return c.cluster.Open(ctx, database)
}

// The manifest has the users as of the end of the backup, and none of a database that has taken the name of a saved one.
func TestBackUpAllDuringChanges(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("a", "b", "c", "d")
	ann := o.token("user add ann --database b")
	w := o.command("backup --all " + dir)
	w.connect = func(t target) (cluster, error) {
		c, err := connect(t)
		return intercepted{c, func(database string) {
			if database == "c" {
				o.must("user revoke ann")
				o.must("database drop a --yes")
				o.must("database drop d --yes")
				o.must("database create a")
				o.must("user add other --database a")
			}
		}}, err
	}
	mustContain(t, w.output(t, 0), "d: dropped meanwhile", "created during the backup, and not in it: a\n", "databases: 3, users: 2")
	restored := newOperator(t, 0)
	restored.must("restore --all --yes --keep-tokens " + dir)
	if got := restored.listed("database list", 0) + restored.listed("user list", 0, 4); got != "default b c admin 0 ann 0 " {
		t.Error(got)
	}
	restored.fails("sql"+ann+readName, 2, "another cluster")
}

// An interrupted restore leaves the limit of its database, also if the saved one exceeds its own.
func TestRestoreAllIsInterrupted(t *testing.T) {
	o, dir := newOperator(t, 0), t.TempDir()
	o.withDatabases("a", "big")
	o.must(`sql --database big -c "insert into t values(zeroblob(1500000))"`)
	o.must("database limit big 1MiB")
	o.must("backup --all " + dir)
	o.must("database limit big 3MiB")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	w := o.command("restore --all --yes " + dir)
	w.connect = func(t target) (cluster, error) {
		c, err := connect(t)
		return intercepted{c, func(database string) {
			if database == "big" {
				interrupt()
			}
		}}, err
	}
	flags, run := restoreCommand().flags()
	if err := errors.Join(flags.Parse(w.Args[1:]), fillFlags(flags, w.LookupEnv, false)); err != nil {
		t.Fatal(err)
	}
	mustContain(t, fmt.Sprint(run(ctx, &w.Environment, flags.Args())), "2 of 3 databases are restored, and no user")
	if got := o.listed("database list", 0, 3); got != "default  a  big 3145728 " {
		t.Error(got)
	}
}

func TestCopyDatabase(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("default", "shop")
	o.must(`sql --database shop -c "create virtual table f using fts5(x); insert into f values('red shoe'); pragma user_version=4;` +
		`create table big(id integer primary key autoincrement, b); insert into big values(70, randomblob(2500000)); create index i on t(x)"`)
	o.must("database limit shop 8MiB")
	o.must("set sql.foreign_keys.shop=off")
	bound := o.token("user add ann --role admin --database shop")
	o.prints("database create trial --from shop", "")
	o.prints(`sql -c ".database create root --from=default --max-size 2MiB"`, "")
	content := func(name string) string {
		dump, _ := o.must("dump --database " + name)
		keys, _ := o.must(fmt.Sprintf(`sql --database %s -c "pragma foreign_keys"`, name))
		_, dump, _ = strings.Cut(dump, "\n") // its comment has an index
		return dump + keys
	}
	if content("trial") != content("shop") || content("root") != content("default") {
		t.Error("a copy differs from its source")
	}
	o.must(`sql --database trial -c "delete from t"`)
	o.prints("sql --database shop"+readName, "shop\n")

	o.fails("database create trial --from shop", 1, "already exists")
	o.fails("database create x --from shpo", 1, `did you mean "shop"`)
	o.fails("database create x --from shop --max-size 1MiB", 1, `another limit; the copy "x" was not created`)
	o.fails("database create x --from shop"+bound, 1, "bound")
	o.fails("database drop x --from shop", 2, "applies to create")
	o.prints("database create x --from root", "")
	if got := o.listed("database list", 0, 3, 4); got != "default  0 root 2097152 0 shop 8388608 1 trial 8388608 0 x 2097152 0 " {
		t.Error(got)
	}
}
