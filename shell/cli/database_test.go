package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/shell/internal/repl"
	"github.com/rsqld/rsqld/testcluster"
)

// operator runs commands against a real cluster.
type operator struct {
	*testing.T
	cluster *testcluster.Cluster
}

func newOperator(t *testing.T, learners int) operator {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 1, Learners: learners, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return operator{t, c}
}

// command returns the world of a command at the first node. Quotation marks keep words together.
func (o operator) command(line string) *world {
	args := shellWord.FindAllString(line, -1)
	for i := range args {
		args[i] = strings.Trim(args[i], `"`)
	}
	w := newWorld(args...)
	w.connect = connect
	w.variables = map[string]string{"RSQLD_ADDR": o.cluster.Address(1), "RSQLD_CRED": o.cluster.Credential(), "RSQLD_FORMAT": "list"}
	return w
}

// must runs a command that succeeds, and returns its stdout and stderr.
func (o operator) must(line string) (stdout, stderr string) {
	o.Helper()
	w := o.command(line)
	if code := w.run(); code != 0 {
		o.Fatalf("%s exits with %d: %s", line, code, w.err.String())
	}
	return w.out.String(), w.err.String()
}

// prints runs a command that must print exactly a text, and nothing on stderr.
func (o operator) prints(line, stdout string) {
	o.Helper()
	o.command(line).expect(o.T, 0, stdout, "")
}

// fails runs a command that must fail with an exit code and a message.
func (o operator) fails(line string, code int, says string) {
	o.Helper()
	o.command(line).expect(o.T, code, "", says)
}

// withDatabases creates databases, each with a table t that contains its name.
func (o operator) withDatabases(names ...string) {
	o.Helper()
	for _, name := range names {
		if name != "default" {
			o.prints("database create "+name, "")
		}
		o.prints(fmt.Sprintf(`sql --database %s -c "create table t(x); insert into t values('%[1]s')"`, name), "")
	}
}

// answering returns the world of a command at a terminal.
func (o operator) answering(line string, answer io.Reader) *world {
	w := o.command(line)
	w.StdinTerminal, w.StderrTerminal, w.Stdin = true, true, answer
	return w
}

// onRead is an input that calls a function while the user thinks.
type onRead func() string

func (f onRead) Read(p []byte) (int, error) { return copy(p, f()), io.EOF }

func TestDatabaseCommands(t *testing.T) {
	cluster := newOperator(t, 0).cluster
	operator{t, cluster}.withDatabases("default", "shop", "blog")
	for _, test := range []struct {
		name string
		run  func(operator)
	}{
		{"select", testSelect}, {"bound user", testBoundUser}, {"use", testUse}, {"set", testSet}, {"export", testExport},
		{"restore", testRestoreDatabase}, {"limit", testLimit}, {"drop", testDrop}, {"bench", testBenchDatabases},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(operator{t, cluster}) })
	}
}

const readName = ` -c "select x from t"`

func testSelect(o operator) {
	dsn := "rsqld://" + o.cluster.Address(1)
	o.prints("sql"+readName, "default\n")
	o.prints("sql --database shop"+readName, "shop\n")
	o.prints("sql "+dsn+"/blog"+readName, "blog\n")
	o.prints("sql --database blog "+dsn+"/blog"+readName, "blog\n")
	o.fails("sql --database shop "+dsn+"/blog"+readName, 2, `selects shop, but the address selects "blog"`)
	o.fails("sql --database shpo"+readName, 2, "shop")
	w := o.command("sql" + readName)
	w.variables["RSQLD_DATABASE"] = "blog"
	w.expect(o.T, 0, "blog\n", "")

	list, _ := o.must("database list " + dsn + "/missing")
	mustContain(o.T, list, "name,id,bytes,max_bytes,users,reads,writes,seconds\ndefault,0,", "\nblog,", "\nshop,")
	var rows []struct{ Name string }
	text, _ := o.must("sql --format json -c .databases")
	if err := json.Unmarshal([]byte(text), &rows); err != nil || fmt.Sprint(rows) != "[{default} {blog} {shop}]" {
		o.Errorf("%v: %s", err, text)
	}
	o.fails("database create shop", 1, "exists")
	if top, _ := o.must("top --database shop"); !strings.Contains(top, "shop") || strings.Contains(top, "blog") {
		o.Errorf("the statements of shop are\n%s", top)
	}
}

func testBoundUser(o operator) {
	token, _ := o.must("user add ann --role admin --database shop")
	as := " --token @" + writeFile(o.T, o.TempDir(), "token", token)
	dsn := " rsqld://" + strings.TrimSpace(token) + "@" + o.cluster.Address(1)
	o.prints("sql"+as+readName+" -c .use -c .tables", "shop\nshop\nt\n")
	o.prints("sql"+as+` -c ".use shop"`+readName, "shop\n")
	o.command("health"+as).expect(o.T, 0, "ok\n", "answered by n1")
	for _, other := range []string{"blog", "default", "missing"} {
		w := o.command("sql" + dsn + "/" + other + readName)
		delete(w.variables, "RSQLD_CRED")
		if said := w.output(o.T, 2); strings.Contains(said, strings.TrimSpace(token)) || strings.Contains(said, "cannot reach") ||
			!strings.Contains(said, `may use only the database "shop"`) {
			o.Errorf("in %s: %s", other, said)
		}
	}
	file := filepath.Join(o.TempDir(), "b.sqlite")
	for _, line := range []string{"database list", "backup " + file, "restore --yes " + file, "dump"} {
		if stdout, stderr := o.must(line + as); strings.Contains(stdout+stderr, "blog") || strings.Contains(stderr, "warning") {
			o.Errorf("%s prints %s%s", line, stdout, stderr)
		}
	}
	for _, line := range []string{"database drop --yes shop", "database drop --yes blog", "database create mine", "database limit shop off"} {
		o.fails(line+as, 1, "bound")
	}

	for want, cluster := range map[string]target{"shop": {token: strings.TrimSpace(token)}, "": {credential: o.cluster.Credential()}} {
		cluster.address = o.cluster.Address(1)
		restore := &archiveJob{options: &restoreOptions{yes: true}, cluster: cluster}
		if err := o.command("").selectBoundDatabase(o.Context(), restore); err != nil || restore.cluster.database != want {
			o.Errorf("a restore from an archive selects %q, want %q: %v", restore.cluster.database, want, err)
		}
	}

	o.fails("user add bob --database shpo", 1, "shpo")
	o.fails("user set ann --database blog", 2, "the database of a user cannot be changed")
	o.fails("user add bob rsqld://"+o.cluster.Address(1)+"/shop", 2, "binds no user")
	for line, code := range map[string]int{"user add bob": 2, "user list": 0, "user add bob --database blog": 0} {
		w := o.command(line)
		w.variables["RSQLD_DATABASE"] = "missing"
		w.output(o.T, code)
	}
	certificate := filepath.Join(o.TempDir(), "eve.pem")
	o.must("user add eve --database blog -o " + certificate)
	o.prints("sql --cred "+certificate+readName, "blog\n")
	o.must("user token ann -o " + certificate)
	o.prints("sql --cred "+certificate+readName, "shop\n")
	o.fails("user add joe -o "+o.TempDir(), 2, "not a regular file")
	if name := nameInFile(o.T, file); name != "shop" {
		o.Errorf("the backup contains %q", name)
	}
	o.must("user add joe --database * -o " + writeFile(o.T, o.TempDir(), "empty", "")) // the refused commands have not added the user
}

func testSet(o operator) {
	const off, warning = "sql.foreign_keys=off", "sql.foreign_keys applies to the whole cluster"
	dsn := " --addr rsqld://" + o.cluster.Address(1) + "/shop "
	mustContain(o.T, o.command(`sql -c ".use shop" -c ".set `+off+`"`).output(o.T, 0), warning)
	mustContain(o.T, o.command("set"+dsn+"sql.foreign_keys=on "+off).output(o.T, 0), warning, "two values")
	o.prints(`sql -c "pragma foreign_keys"`, "0\n")
	w := o.command("set sql.foreign_keys=on") // scripts of earlier releases do this with the variable set
	w.variables["RSQLD_DATABASE"] = "shop"
	w.expect(o.T, 0, "setting,value\nsql.foreign_keys,on\n", "")
	o.prints(`sql --database shop -c "pragma foreign_keys"`, "1\n")
	o.must("set" + dsn + "sql.foreign_keys.shop=off")
	o.prints(`sql -c "pragma foreign_keys" -c ".use shop" -c "pragma foreign_keys"`, "1\n0\n")
	o.must(`sql --database shop -c ".use default" -c ".set sql.foreign_keys.shop= sql.foreign_keys="`)
}

func testUse(o operator) {
	o.prints(`sql -c "use shop;"`+readName+` -c "\c blog"`+readName+` -c ".use default"`+readName, "shop\nblog\ndefault\n")
	o.fails(`sql --keep-going -c ".use shop" -c ".use blgo"`+readName, 1, "the shell stays in database shop")
	o.fails(`sql --keep-going -c begin -c ".use shop"`+readName+" -c commit", 1, "cannot span databases")
	for _, use := range []string{"use blgo;", `\c Blog`, ".use blog shop", ".use 'blog"} {
		script := writeFile(o.T, o.TempDir(), "script", ".bail off\n"+use+"\nselect x from t;")
		o.fails(`sql --keep-going -c ".read '`+script+`'"`+readName, 1, "the script ends here")
	}
	o.command(`sql --keep-going -c ".mode none"`+readName).expect(o.T, 1, "default\n", "none")
	o.fails(`sql -c begin -c ".database create other"`, 1, "in a transaction")
	o.prints(`sql -c "pragma foreign_keys=off" -c ".use shop" -c "pragma foreign_keys"`, "1\n")

	credential, err := os.ReadFile(o.cluster.Credential())
	if err != nil {
		o.Fatal(err)
	}
	o.Chdir(filepath.Dir(writeFile(o.T, o.TempDir(), "relative.pem", string(credential))))
	o.prints(`sql --cred relative.pem -c ".cd .." -c ".use shop"`+readName, "shop\n")
}

func testExport(o operator) {
	file := filepath.Join(o.TempDir(), "b.sqlite")
	for _, name := range []string{"default", "shop"} {
		dump, _ := o.must("dump --database " + name)
		o.must("backup --force " + file + " --database " + name)
		mustContain(o.T, dump, "'"+name+"');")
		if got := nameInFile(o.T, file); got != name {
			o.Errorf("the backup of %s contains %s", name, got)
		}
	}
	// Without a selection nothing is replaced, and a backup fails after it has saved the database default.
	for _, command := range []string{"restore --yes " + file, "dump", "backup --force " + file} {
		mustContain(o.T, o.command(command).output(o.T, 1), "covers only the database default, not blog, shop: select one")
	}
	if got := nameInFile(o.T, file); got != "default" {
		o.Errorf("the backup without a selection contains %s", got)
	}

	// An empty database replaces only the file of an empty one.
	o.must("database create empty")
	for _, verb := range []string{"backup", "dump"} {
		file := filepath.Join(o.TempDir(), "nightly")
		nightly := verb + " --force " + file + " --database "
		o.must(nightly + "empty")
		o.must(nightly + "empty")
		o.must(nightly + "shop")
		mustContain(o.T, o.command(nightly+"empty").output(o.T, 1), "has no tables, so "+file+" is kept")
		if content, err := os.ReadFile(file); err != nil || !strings.Contains(string(content), "shop") {
			o.Errorf("the %s of an empty database has replaced the file: %v", verb, err)
		}
	}
	o.must("database drop empty --yes")
}

// nameInFile returns the first value of the table t in a plain SQLite file.
func nameInFile(t *testing.T, path string) string {
	conn, err := sqlite.Open(path, sqlite.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stmt, _, err := conn.Prepare("select x from t")
	if err != nil {
		t.Fatal(err)
	}
	defer stmt.Release()
	if _, err := stmt.Step(); err != nil {
		t.Fatal(err)
	}
	return stmt.ColumnText(0)
}

func testRestoreDatabase(o operator) {
	file := filepath.Join(o.TempDir(), "b.sqlite")
	o.must("backup --database shop " + file)
	o.fails("restore --yes --database copy "+file, 2, "`rsqld database create copy`")
	o.withDatabases("copy")
	mustContain(o.T, o.answering("restore --database default "+file, strings.NewReader("n\n")).output(o.T, 1), "replace database default of the cluster at ")
	mustContain(o.T, o.answering("restore --database copy "+file, strings.NewReader("y\n")).output(o.T, 0), "database copy of cluster", "replace database copy of the cluster at ")
	o.prints("sql"+readName+` -c ".use copy"`+readName, "default\nshop\n")
}

func testLimit(o operator) {
	const grow = `sql --database small -c "create table t as select zeroblob(2000000)"`
	o.prints("database create small --max-size 1MB", "")
	o.fails(grow, 1, "1048576")
	o.prints("database limit small 1536kb", "")
	o.fails(grow, 1, "1572864")
	o.prints("database limit small off", "")
	o.prints(grow, "")
	o.fails("database limit smal 1GB", 1, "small")
}

func testDrop(o operator) {
	o.withDatabases("old")
	o.must("user add olga --database old")
	o.fails("database drop old", 2, "confirm it with --yes")
	o.fails(`sql -c "drop database old;"`, 1, "confirm it with --yes")
	o.fails("database drop --yes olds", 1, `did you mean "old"?`)
	o.fails("database drop --yes default", 1, "cannot be dropped")
	mustContain(o.T, o.answering("database drop old", strings.NewReader("")).output(o.T, 1),
		"database old holds ", " KiB: all of it will be deleted, with its 1 user: olga\ndrop database old of the cluster at ", "nothing was changed")
	o.prints("sql --database old"+readName, "old\n")

	replace := onRead(func() string {
		o.must("database drop --yes old")
		o.withDatabases("old")
		return "y\n"
	})
	o.answering("database drop old", replace).output(o.T, 1)
	o.prints("sql --database old"+readName, "old\n")
	if users, _ := o.must("user list"); strings.Contains(users, "olga") {
		o.Errorf("the users are\n%s", users)
	}
	o.answering("database drop old", strings.NewReader("yes\n")).output(o.T, 0)
	o.fails("sql --database old"+readName, 2, "old")
}

// A bench that cannot use one of its databases leaves no table in the others.
func testBenchDatabases(o operator) {
	o.fails("bench --database shop,blog,missing", 1, "in database missing")
	o.prints(`sql --database shop -c .tables -c ".use blog" -c .tables`, "t\nt\n")
}

// fakeDatabases is a cluster with a fake for each database.
type fakeDatabases map[string]*fakeCluster

func (d fakeDatabases) Open(ctx context.Context, name string) (repl.Client, error) {
	return d[name].Open(ctx, name)
}

func (d fakeDatabases) Close() (err error) {
	for _, c := range d {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Five clients in two databases are three and two, and the result is their sum.
func TestBenchSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func(context.Context, driver.Request) ([][]any, error) {
			time.Sleep(100 * time.Millisecond)
			return nil, nil
		}
		databases := fakeDatabases{"a": {answer: slow}, "b": {answer: slow}}
		w := newWorld(strings.Fields("bench --database a,b --clients 5 --duration 1s --json")...)
		w.connect = func(target) (cluster, error) { return databases, nil }
		mustContain(t, w.output(t, 0), `"databases":2,`, `"ops":50,`)
		for name, clients := range map[string]int{"a": 3, "b": 2} {
			const each = 1 + 1 + 10 // a read at the start, the warm-up, the measurement
			seen := databases[name].seen
			if len(seen) != 2+clients*each || !strings.HasPrefix(seen[0].SQL, "CREATE") || !strings.HasPrefix(seen[len(seen)-1].SQL, "DROP") {
				t.Errorf("%s has got %d requests", name, len(seen))
			}
		}
	})
}

// A shell finds another database although the only node that its user has named has failed.
func TestUseAfterFailure(t *testing.T) {
	o := newOperator(t, 1)
	o.withDatabases("shop")
	c, first, err := o.command("").dial(t.Context(), target{address: o.cluster.Address(2), credential: o.cluster.Credential()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	defer first.Close()
	if err := o.cluster.Kill(2); err != nil {
		t.Fatal(err)
	}
	second, err := c.Open(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	if err := second.Close(); err != nil {
		t.Error(err)
	}
}

// No command connects with a name that no database can have, and its error is one short line of printable text.
func TestBadDatabaseNames(t *testing.T) {
	names := []string{"../shop", "/etc", "a/b", `a\b`, ".", "Shop", "", " ", "a b", "-a", "_a", strings.Repeat("a", 64), strings.Repeat("a", 1<<20),
		"a\nb", "a\x00", "\x1b[2J", "\xff", "zürich", `a"`}
	commands := []string{"database create --", "database drop --yes --", "sql --database", "backup f --database", "dump --database",
		"restore --yes f --database", "bench --database", "top --database", "user add ann --database"}
	for _, name := range names {
		for _, command := range commands {
			w := newWorld(append(strings.Fields(command), name)...)
			said := w.output(t, 2)
			if w.target != (target{}) || len(said) > 600 || strings.IndexFunc(said, func(r rune) bool { return r < ' ' }) != len(said)-1 {
				t.Errorf("%s %.20q: %.1000q", command, name, said)
			}
		}
	}
}

func TestDatabaseMistakes(t *testing.T) {
	for args, want := range map[string]string{
		"databse list":                         "did you mean database?",
		"databases":                            "did you mean database?",
		"database":                             "the actions are list, create, drop, limit",
		"database craete a":                    "did you mean create?",
		"database create":                      "no database given",
		"database create Shop":                 "did you mean shop?",
		"database create a 1GB":                `unexpected argument "1GB"`,
		"database create a --max-size big":     "neither a positive size",
		"database create a --max-size=":        "must not be empty",
		"database drop a --yes --max-size 1GB": "--max-size applies to create",
		"database list a":                      "takes no argument",
		"database limit a":                     "a database and a size are required",
		"database limit a 0":                   "neither a positive size",
		"database limit a 9999999TB":           "neither a positive size",
		"sql --databse a":                      "did you mean --database?",
		"sql rsqld://host/Shop":                "did you mean shop?",
		"bench --database a,,b":                "an empty name",
		"bench --database a,b,a":               "contains a twice",
		"bench --database a,b --clients 1":     "less than the 2 databases",
		"bench --database a,b rsqld://host/a":  "but the address selects",
	} {
		newWorld(strings.Fields(args)...).expect(t, 2, "", want)
	}
}
