package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// customer has a database and a token. Its table t has the rows 1 to some number.
type customer struct {
	name, token string
	// sent is the last row that may exist, and acknowledged the last that does.
	sent, acknowledged atomic.Int64
}

func (c *customer) config(nodes ...*Process) driver.Config {
	config := driver.Config{Token: c.token}
	for _, p := range nodes {
		config.Addresses = append(config.Addresses, p.Address)
	}
	return config
}

// signUp gives a cluster customers, whose databases are copies of default.
func signUp(t *testing.T, p *Process, count int) (customers []*customer) {
	p.Exec("create table t(n integer primary key, owner)")
	for i := range count {
		c := &customer{name: fmt.Sprintf("c%03d", i)}
		harness.Must(t, harness.Manage(t.Context(), p.Config(), "database", "create", c.name, "from=default"))
		rows, err := harness.ControlAt(t.Context(), p.Config(), "user", "add", c.name, "database="+c.name)
		harness.Must(t, err)
		c.token = rows[0][0].(string)
		customers = append(customers, c)
	}
	return customers
}

// write adds the next row, or repeats one that may have failed.
func (c *customer) write(ctx context.Context, nodes ...*Process) error {
	n := c.acknowledged.Load() + 1
	c.sent.Store(n)
	err := harness.Execute(ctx, c.config(nodes...), "insert or ignore into t(n, owner) values(?, ?)", n, c.name)
	if err == nil {
		c.acknowledged.Store(n)
	}
	return err
}

// check proves that the token opens only its database, which has at least some rows, and no others than were sent.
func (c *customer) check(t *testing.T, p *Process, least int64, other *customer) {
	t.Helper()
	const sql = "select count(*), coalesce(max(n), 0), count(*) filter (where owner = ?) from t"
	rows, err := harness.QueryAt(t.Context(), c.config(p), driver.LevelLinearizable, sql, c.name)
	if err != nil {
		t.Fatalf("%s: %v", c.name, err)
	}
	if n := rows[0][0].(int64); n < least || n > c.sent.Load() || rows[0][1] != n || rows[0][2] != n {
		t.Errorf("%s has %v, want %d to %d own rows", c.name, rows[0], least, c.sent.Load())
	}
	if err := harness.Execute(t.Context(), within(other.name, c.config(p)), "select 1"); !errors.Is(err, driver.ErrDenied) {
		t.Errorf("%s in %s: %v", c.name, other.name, err)
	}
}

// meeting runs a command as the administrator of some nodes, and calls a function at the first line with a text.
func meeting(t *testing.T, nodes []*Process, text string, then func(*exec.Cmd), args ...string) (output string, code int) {
	t.Helper()
	addresses := strings.Join(new(customer).config(nodes...).Addresses, ",")
	command := exec.CommandContext(harness.Timeout(t, 4*harness.Patience), Binary,
		append(args, "--addr", addresses, "--cred", AdminOf(nodes[0]))...)
	stderr, err := command.StderrPipe()
	harness.Must(t, errors.Join(err, command.Start()))
	met := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if output += lines.Text() + "\n"; !met && strings.Contains(lines.Text(), text) {
			met = true
			then(command)
		}
	}
	if err := command.Wait(); !met {
		t.Fatalf("%v has ended without %q: %v\n%s", args, text, err, output)
	}
	return output, command.ProcessState.ExitCode()
}

// TestCustomersSurviveTheLoss migrates 200 databases, backs them up under writes, loses all nodes, and restores them with
// their tokens. Each command is killed once, and loses its leader once.
func TestCustomersSurviveTheLoss(t *testing.T) {
	long(t)
	o, nodes, dir := operator{t}, Trio(t), filepath.Join(t.TempDir(), "nightly")
	customers := signUp(t, nodes[0], 200)
	kill := func(command *exec.Cmd) { harness.Must(t, command.Process.Kill()) }
	survives := func(nodes []*Process, args ...string) string {
		t.Helper()
		var leader *Process
		out, code := meeting(t, nodes, "20/201", func(*exec.Cmd) {
			leader = LeaderOf(t, nodes...)
			leader.Kill()
		}, args...)
		if leader.Start(); code != 0 {
			t.Fatalf("%v exits with %d after the loss of its leader:\n%s", args, code, launch.Tail(out, 20))
		}
		return out
	}

	for _, name := range []string{"c007", "c100", "c199"} {
		nodes[0].In(name).Exec("create table extra(x)")
	}
	migrate := []string{"sql", "--all-databases", "-c", "alter table t add note default 'new'; create table extra(y)",
		"--journal", filepath.Join(t.TempDir(), "journal"), "--addr", nodes[0].Address, "--cred", AdminOf(nodes[0])}
	o.run(1, migrate, "unchanged: c007, c100, c199;")
	o.at(nodes[0], "sql", "--all-databases", "--match", "c007,c100,c199", "-c", "drop table extra")
	o.run(0, migrate, "done: 3, done before: 198")

	meeting(t, nodes, "20/201", kill, "backup", "--all", dir)
	o.run(1, []string{"restore", "--all", "--yes", dir}, "no complete backup")
	var least []int64
	for _, c := range customers {
		harness.Must(t, c.write(t.Context(), nodes...))
		least = append(least, c.acknowledged.Load())
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i += 7 {
			_ = customers[i%len(customers)].write(ctx, nodes...) // the model knows of the failure
		}
	})
	survives(nodes, "backup", "--all", dir)
	stop()
	writer.Wait()
	meeting(t, nodes, "20/201", kill, "backup", "--all", "--force", dir)
	KillAll(nodes)

	nodes = Trio(t)
	restore := []string{"restore", "--all", "--yes", "--keep-tokens", dir}
	meeting(t, nodes, "10/201", kill, restore...)
	if out := survives(nodes, restore...); !strings.Contains(out, "this is the last complete one") {
		t.Errorf("the interrupted backup is not mentioned:\n%s", out)
	}
	for i, c := range customers {
		c.check(t, nodes[i%3], least[i], customers[(i+1)%len(customers)])
		// Plain SQLite reads the same rows in the file.
		const sql = "select group_concat(n || owner || note) || (select count(y) from extra) from t"
		if got, want := nodes[0].In(c.name).Value(sql), valueInFile(t, filepath.Join(dir, "databases-1", c.name+".sqlite"), sql); got != want {
			t.Errorf("%s has %v, and its file %v", c.name, got, want)
		}
	}
}

func valueInFile(t *testing.T, path, sql string) string {
	conn, err := sqlite.Open(path, sqlite.Options{ReadOnly: true})
	harness.Must(t, err)
	defer conn.Close()
	stmt, _, err := conn.Prepare(sql)
	harness.Must(t, err)
	defer stmt.Finalize()
	_, err = stmt.Step()
	harness.Must(t, err)
	return stmt.ColumnText(0)
}

// TestArchiveKeepsTokens proves that a new cluster has the tokens of the restored moment, also at a node that joins it.
func TestArchiveKeepsTokens(t *testing.T) {
	long(t)
	t.Parallel()
	o, root := operator{t}, t.TempDir()
	store, keys := fileURL(root), filepath.Join(root, "restore-key")
	p := New(t, "n1", "--archive", store).Start()
	customers := signUp(t, p, 3)
	revoked, later, kept := customers[0], customers[1], customers[2]
	harness.Must(t, kept.write(t.Context(), p))
	o.at(p, "user", "revoke", revoked.name)
	archivedBy(t, p, store)
	older, err := os.ReadDir(keys)
	harness.Must(t, err)
	o.at(p, "ca", "rotate")
	rotated := &customer{name: kept.name, token: strings.Fields(o.at(p, "user", "token", kept.name))[0]}
	index := archivedBy(t, p, store)
	o.at(p, "user", "revoke", later.name)
	p.Kill()

	first := New(t, "first")
	o.run(2, []string{"archive", "restore", store, "--keep-tokens", "-o", first.Data}, "needs --data")
	o.run(0, []string{"archive", "restore", store, "--keep-tokens", "--index", index, "--data", first.Data}, "their tokens are restored")
	second := New(t, "second").Joins(first.Start(), first).Start()
	AwaitVoters(t, 2, first, second)
	rotated.sent.Store(1)
	for _, p := range []*Process{first, second} {
		kept.check(t, p, 1, later)
		rotated.check(t, p, 1, later)
		later.check(t, p, 0, kept)
		if err := harness.Execute(t.Context(), revoked.config(p), "select 1"); !errors.Is(err, driver.ErrDenied) {
			t.Errorf("a revoked token: %v", err)
		}
	}
	o.run(0, []string{"archive", "restore", store, "--database", kept.name, "--data", New(t, "one").Data},
		"gets only the database c002, without default, c000, c001")

	all, err := os.ReadDir(keys)
	harness.Must(t, err)
	for _, authority := range all {
		if authority.Name() != older[0].Name() {
			harness.Must(t, os.RemoveAll(filepath.Join(keys, authority.Name())))
		}
	}
	partly := New(t, "partly")
	o.run(0, []string{"archive", "restore", store, "--keep-tokens", "--index", index, "--data", partly.Data},
		"the newest authority has no restore key")
	kept.check(t, partly.Start(), 1, later)
}
