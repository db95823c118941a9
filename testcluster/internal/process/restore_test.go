package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// stamped contains writers that record the log index of each of their rows.
type stamped struct {
	stop  chan struct{}
	group sync.WaitGroup

	mu      sync.Mutex
	next    int64
	written map[int64]uint64 // key → index; 0: the outcome is unknown
}

// startStamped starts a writer per node. The table stamped must exist.
func startStamped(t *testing.T, nodes ...*Process) *stamped {
	w := &stamped{stop: make(chan struct{}), written: make(map[int64]uint64)}
	for _, p := range nodes {
		w.group.Go(func() {
			for !harness.IsClosed(w.stop) {
				w.session(p.Config())
			}
		})
	}
	return w
}

// session writes rows until an error occurs.
func (w *stamped) session(config driver.Config) {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	harness.WithConn(ctx, config, func(c *driver.Conn) error { // the next session continues after any error
		for !harness.IsClosed(w.stop) {
			w.mu.Lock()
			w.next++
			key := w.next
			w.written[key] = 0
			w.mu.Unlock()
			results, err := c.Execute(ctx, driver.Request{SQL: "insert into stamped values(?)", Args: []any{key}})
			if err != nil {
				return err
			}
			var index uint64
			for results.NextResult() {
				for results.Next() {
				}
				index = results.Done().Index
			}
			if err := errors.Join(results.Err(), results.Close()); err != nil {
				return err
			}
			w.mu.Lock()
			w.written[key] = index
			w.mu.Unlock()
		}
		return nil
	})
}

// await waits for more rows.
func (w *stamped) await(t *testing.T, more int64) {
	t.Helper()
	harness.AwaitMore(t, more, "rows", func() (n int64) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, index := range w.written {
			if index > 0 {
				n++
			}
		}
		return n
	})
}

func (w *stamped) finish() {
	close(w.stop)
	w.group.Wait()
}

// check proves that a node has exactly the rows of the file and those that were acknowledged after the restore.
func (w *stamped) check(t *testing.T, p *Process, file map[int64]bool, restored uint64) {
	t.Helper()
	rows, err := p.local(t.Context(), "select k, count(*) from stamped group by k")
	if err != nil {
		t.Fatal(err)
	}
	present := make(map[int64]bool)
	for _, row := range rows {
		if present[row[0].(int64)] = true; row[1] != int64(1) {
			t.Errorf("%s: %d exists %v times", p.Name, row[0], row[1])
		}
	}
	before, after := 0, 0
	for key, index := range w.written {
		if index == 0 && !file[key] {
			continue // the outcome is unknown
		}
		if index > restored {
			after++
		} else {
			before++
		}
		if want := file[key] || index > restored; present[key] != want {
			t.Errorf("%s: key %d, written at index %d: exists %t, want %t (restored at index %d)", p.Name, key, index, present[key], want, restored)
		}
	}
	if before == 0 || after == 0 {
		t.Errorf("%d rows before the restore and %d after it: want more", before, after)
	}
}

var restoredAt = regexp.MustCompile(`restored .* as of index (\d+), `)

// restore executes rsqld restore on a node and returns the index of the entry.
func (p *Process) restore(path string) uint64 {
	p.t.Helper()
	printed, code := p.subcommand("restore", "--yes", path)
	found := restoredAt.FindStringSubmatch(printed)
	if code != 0 || found == nil {
		p.t.Fatalf("rsqld restore exits with %d: %s", code, printed)
	}
	index, err := strconv.ParseUint(found[1], 10, 64)
	if err != nil {
		p.t.Fatal(err)
	}
	return index
}

// foreignDatabase creates a database of another program that is in use: its newest rows are only in the write-ahead
// log.
func foreignDatabase(t *testing.T, pageSize int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "foreign.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true, Pragmas: []sqlite.Pragma{
		{Name: "page_size", Value: fmt.Sprint(pageSize)}, {Name: "journal_mode", Value: "wal"}, {Name: "wal_autocheckpoint", Value: "0"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	for _, sql := range []string{
		"create table plain(a)", "insert into plain(rowid, a) values(5, 'five'), (900, x'00ff')",
		"create table auto(id integer primary key autoincrement, v unique)", "insert into auto values(77, 'x')", "delete from auto",
		"create virtual table notes using fts5(body)", "insert into notes(rowid, body) values(33, 'the quick fox')",
		"create virtual table boxes using rtree(id, x0, x1)", "insert into boxes values(4, 1, 2)",
		"create table keyed(k primary key, v) without rowid", "insert into keyed values('k', 1.5)",
		"create trigger tr after insert on plain begin insert into keyed values(new.a, new.rowid); end",
		"create table big(x)", "insert into big with recursive n(i) as (select 1 union all select i + 1 from n where i < 40) select randomblob(50000) from n",
	} {
		if err := conn.Exec(sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	if found, err := os.Stat(path + "-wal"); err != nil || found.Size() < 2000000 {
		t.Fatalf("the write-ahead log: %v, %v", found, err)
	}
	return path
}

const foreignRows = `select (select group_concat(rowid || quote(a)) from plain) || (select group_concat(name || seq) from sqlite_sequence)
	|| (select group_concat(rowid || body) from notes where notes match 'fox') || (select group_concat(id || x1) from boxes)
	|| (select group_concat(k || v) from keyed) || (select count(*) || max(rowid) from big)`

// rsqld restore through a follower restores a backup, and then databases of other programs with write-ahead logs and
// other page sizes, while clients write. Afterwards every node has the content of the file and all later writes.
// Settings, members, tokens and credentials remain. A node that joins later has the same content.
func TestRestoreCommand(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	follower := Except(nodes, LeaderOf(t, nodes...))[0]
	nodes[0].Exec("create table stamped(k integer primary key)")
	if printed, code := nodes[0].subcommand("set", "sql.max_rows=4321"); code != 0 {
		t.Fatal(printed)
	}
	token, code := nodes[0].subcommand("token")
	if code != 0 {
		t.Fatal(token)
	}
	w := startStamped(t, nodes...)
	w.await(t, 100)
	backup := filepath.Join(t.TempDir(), "b.sqlite")
	if printed, code := follower.subcommand("backup", backup); code != 0 {
		t.Fatal(printed)
	}
	w.await(t, 100)
	index := follower.restore(backup)
	w.await(t, 100)
	w.finish()
	inFile := make(map[int64]bool)
	for _, key := range fileRows(t, backup, "select k from stamped") {
		k, err := strconv.ParseInt(key, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		inFile[k] = true
	}
	Settle(t, nodes...)
	for _, p := range nodes {
		w.check(t, p, inFile, index)
	}
	verified(t, nodes...)

	for _, pageSize := range []int{1024, 65536} {
		foreign := foreignDatabase(t, pageSize)
		want := fileRows(t, foreign, foreignRows)[0]
		follower.restore(foreign)
		for _, p := range nodes {
			p.EventuallyValue(want, foreignRows)
		}
		nodes[0].Exec("insert into auto(v) values('next')", "insert into plain(a) values('last')")
		for _, p := range nodes {
			p.EventuallyValue("78 901 0", "select (select max(id) from auto) || ' ' || (select max(rowid) from plain) || ' ' || (select count(*) from sqlite_schema where name = 'stamped')")
		}
		verified(t, nodes...)
	}

	printed, code := follower.subcommand("sql", "-c", "insert into stamped values(0)")
	if code != 1 || !strings.Contains(printed, "no such table: stamped") {
		t.Errorf("a write to a dropped table: exit %d, %s", code, printed)
	}
	if printed, code := follower.subcommand("sql", "-c", ".status"); code != 0 || !strings.Contains(printed, "setting.sql.max_rows,4321") || !strings.Contains(printed, "voters,3") {
		t.Errorf("exit %d: %s", code, printed)
	}
	late := New(t, "n4", "--join", follower.Address, "--token", strings.TrimSpace(token))
	founders.Store(late, nodes[0])
	late.Start()
	nodes = append(nodes, late)
	AwaitVoters(t, 4, nodes...)
	verified(t, nodes...)
}

// A file that is not a valid database is refused before anything has changed. A restore also requires confirmation.
func TestRestoreRefuses(t *testing.T) {
	n := New(t, "n1").Start()
	n.Exec("create table kept(x)")
	dir := t.TempDir()
	text, empty, corrupt := filepath.Join(dir, "text"), filepath.Join(dir, "empty"), filepath.Join(dir, "corrupt")
	if printed, code := n.subcommand("backup", corrupt); code != 0 {
		t.Fatal(printed)
	}
	content, err := os.ReadFile(corrupt)
	if err != nil {
		t.Fatal(err)
	}
	for i := 100; i < 110; i++ {
		content[i] ^= 0xff
	}
	if err := errors.Join(os.WriteFile(text, []byte("id,name\n"), 0o600), os.WriteFile(empty, nil, 0o600), os.WriteFile(corrupt, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	before := n.applied(t.Context())
	for path, want := range map[string]string{text: "is no SQLite database", empty: "is no SQLite database", corrupt: "malformed", dir + "/none": syscall.ENOENT.Error()} {
		if printed, code := n.subcommand("restore", "--yes", path); code != 1 || !strings.Contains(printed, want) {
			t.Errorf("%s: exit %d, %s", path, code, printed)
		}
	}
	if printed, code := n.subcommand("restore", text); code != 2 || !strings.Contains(printed, "confirm it with --yes") {
		t.Errorf("without --yes: exit %d, %s", code, printed)
	}
	if after := n.applied(t.Context()); after != before {
		t.Errorf("the applied index changed from %d to %d", before, after)
	}
	n.EventuallyValue(int64(0), "select count(*) from kept")
}

// backgroundRestore starts rsqld restore on a node. end waits for its end.
func backgroundRestore(t *testing.T, through *Process, path string) (c *exec.Cmd, end func() (printed string, code int)) {
	t.Helper()
	c = exec.Command(Binary, "restore", "--yes", path, "--addr", through.Address, "--cred", AdminOf(through))
	out := new(launch.Log)
	c.Stdout, c.Stderr = out, out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c, func() (string, int) {
		c.Wait() // end returns the exit code
		return out.String(), c.ProcessState.ExitCode()
	}
}

// generations returns the database files in the directory of a node: the current one, and possibly an uploaded file.
func (p *Process) generations() (paths []string) {
	paths, err := filepath.Glob(filepath.Join(p.Data, "db", "*", "main.sqlite"))
	if err != nil {
		p.t.Error(err)
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return paths
}

// awaitUpload waits until a node has received a number of bytes of an uploaded file, or has already restored it. before
// contains its earlier database files.
func (p *Process) awaitUpload(before []string, bytes int64) {
	p.t.Helper()
	p.eventually("to have a part of a file", func(context.Context) error {
		paths := p.generations()
		if len(paths) == 1 && paths[0] != before[0] {
			return nil
		}
		found, err := os.Stat(paths[len(paths)-1])
		if err == nil && (len(paths) == 1 || found.Size() < bytes) {
			err = errors.New("it has fewer bytes")
		}
		return err
	})
}

// If the leader or the connected node is killed during a restore, all nodes have either the old content or that of the
// file afterwards. The exit code is 0 only if it is that of the file.
func TestRestoreKilled(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	nodes[0].restore(NumberedFile(t, 1, 1))
	now := "1"
	const content = "select group_concat(distinct number) || ' ' || count(*) from t"
	for round, megabytes := range []int64{1, 3, 6, 1} {
		leader := LeaderOf(t, nodes...)
		through := Except(nodes, leader)[0]
		victim := leader
		if round == 3 {
			victim = through
		}
		before := victim.generations()
		_, end := backgroundRestore(t, through, NumberedFile(t, round+2, 6))
		victim.awaitUpload(before, megabytes<<20)
		victim.Kill()
		printed, code := end()
		victim.Start()
		settleAll(t, round, nodes...)
		got := nodes[0].Value(content).(string)
		fresh := fmt.Sprintf("%d 60", round+2)
		t.Logf("killed %s at %d MiB: exit %d, content %q\n%s", victim.Name, megabytes, code, got, printed)
		if before := now + " "; got != fresh && (code == 0 || !strings.HasPrefix(got, before)) {
			t.Errorf("round %d: the content is %q with the exit code %d", round, got, code)
		}
		now, _, _ = strings.Cut(got, " ")
		for _, p := range nodes {
			p.EventuallyValue(got, content)
		}
		verified(t, nodes...)
	}
}

// settleAll waits until all nodes have applied a write that is unique to the round.
func settleAll(t *testing.T, round int, nodes ...*Process) {
	t.Helper()
	AwaitVoters(t, len(nodes), nodes...)
	leader := LeaderOf(t, nodes...)
	leader.eventually("to accept a write", func(ctx context.Context) error {
		return harness.Execute(ctx, leader.Config(), fmt.Sprintf("create table if not exists settling%d(x)", round))
	})
	for _, p := range nodes {
		p.EventuallyValue(int64(1), fmt.Sprintf("select count(*) from sqlite_schema where name = 'settling%d'", round))
	}
}

// An interrupted upload changes nothing, and the next one continues it.
func TestRestoreInterrupted(t *testing.T) {
	machine.NeedsUnix(t, "signals")
	long(t)
	t.Parallel()
	n := New(t, "n1").Start()
	n.Exec("create table kept(x)")
	path := NumberedFile(t, 1, 30)
	before := n.generations()
	c, end := backgroundRestore(t, n, path)
	n.awaitUpload(before, 1<<20)
	if err := c.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	printed, code := end()
	if code != 130 || !strings.Contains(printed, "interrupted") {
		t.Fatalf("restore exits with %d: %s", code, printed)
	}
	n.EventuallyValue(int64(0), "select count(*) from kept")
	came := n.generations()
	if len(came) != 2 {
		t.Fatalf("the databases are %v", came)
	}
	// The upload must not send these bytes again: otherwise it would overwrite the changed byte and the hash would be
	// right.
	file, err := os.OpenFile(came[1], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt([]byte("?"), 1000); err != nil {
		t.Fatal(err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	if printed, code := n.subcommand("restore", "--yes", path); code != 1 || !strings.Contains(printed, "damaged during the upload") {
		t.Errorf("with a changed byte in the received part, exit %d: %s", code, printed)
	}
	n.restore(path)
	n.EventuallyValue("1 300", "select group_concat(distinct number) || ' ' || count(*) from t")
}

// TestOpenFile proves that `rsqld FILE` runs SQL on a copy of a SQLite file.
func TestOpenFile(t *testing.T) {
	t.Parallel()
	path := NumberedFile(t, 7, 1)
	before := readFile(t, path)
	out, code := Run(t, "delete from t where rowid = 1; select number, count(*) as n from t;", path, "1")
	if code != 0 || !strings.HasSuffix(out, "\nnumber,n\n7,9\n") || readFile(t, path) != before {
		t.Errorf("it exits with %d and prints\n%s", code, out)
	}
}
