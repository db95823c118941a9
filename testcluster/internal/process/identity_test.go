package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestLostLogIsRefused proves that a node whose log is missing refuses to start with its old ID, regardless of which
// other files remain. The error contains the remedy, and the directory remains unchanged.
func TestLostLogIsRefused(t *testing.T) {
	t.Parallel()
	nodes := Trio(t)
	nodes[0].Exec("create table t(x)")
	lost := nodes[2]
	id := lost.id()
	lost.Kill()
	for name, remains := range map[string][]string{
		"wal/ deleted":             {"node.json", "tls", "db"},
		"wal/ empty":               {"node.json", "tls", "db", "wal/"},
		"identity on another disk": {"node.json", "tls"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "left")
			for _, part := range remains {
				copyPart(t, lost.Data, dir, part)
			}
			before := listing(t, dir)
			out, code := Run(t, "", "--data", dir, "--listen", lost.Address, "--http", "off",
				"--join", nodes[0].Address, "--token", "@"+filepath.Join(nodes[0].Data, "join-token"))
			for _, says := range []string{"its log is missing", fmt.Sprintf("rsqld remove %d", id), "empty --data"} {
				if code != 1 || !strings.Contains(out, says) {
					t.Errorf("the node exits with %d and prints\n%s\nwant exit code 1 and %q", code, out, says)
				}
			}
			if after := listing(t, dir); after != before {
				t.Errorf("the content of the directory changed from %s to %s", before, after)
			}
		})
	}
}

// copyPart copies a file or directory of a node. If part ends with a slash, it creates an empty directory.
func copyPart(t *testing.T, from, to, part string) {
	t.Helper()
	harness.Must(t, os.MkdirAll(to, 0o700))
	source, target := filepath.Join(from, part), filepath.Join(to, part)
	stat, err := os.Stat(source)
	switch {
	case err != nil:
	case strings.HasSuffix(part, "/"):
		err = os.Mkdir(target, 0o700)
	case stat.IsDir():
		err = os.CopyFS(target, os.DirFS(source))
	default:
		err = os.WriteFile(target, []byte(readFile(t, source)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// listing returns the names of all files in a directory except the lock.
func listing(t *testing.T, dir string) string {
	t.Helper()
	var names []string
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if name := strings.TrimPrefix(path, dir); name != filepath.FromSlash("/LOCK") {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}

// TestWipedDiskIsANewNode proves that a node that restarts with an empty directory and the same command and address
// becomes a new node with a new ID. It first joins as a learner. The old ID is never reused, whether or not the old
// node was removed before.
func TestWipedDiskIsANewNode(t *testing.T) {
	long(t)
	t.Parallel()
	nodes := Trio(t)
	nodes[0].Exec("create table t(x)", "insert into t values(1)")
	used := map[int64]bool{}
	for _, p := range nodes {
		used[p.id()] = true
	}
	wiped := nodes[2]
	for round := range 2 {
		old := wiped.id()
		wiped.Kill()
		harness.Must(t, os.RemoveAll(wiped.Data))
		if round == 0 { // the other round removes it later
			nodes[0].control("remove", fmt.Sprint(old))
		}
		wiped.Start()
		id := wiped.id()
		if used[id] {
			t.Fatalf("the wiped node %d joined again as node %d", old, id)
		}
		used[id] = true
		wiped.EventuallyValue(int64(1), "select count(*) from t")
		if round == 1 {
			nodes[0].control("remove", fmt.Sprint(old))
		}
		AwaitVoters(t, 3, nodes...)
	}
}

// id returns the ID of a node.
func (p *Process) id() (id int64) {
	p.t.Helper()
	p.eventually("to return its ID", func(ctx context.Context) error {
		return harness.WithConn(ctx, p.Config(), func(c *driver.Conn) error {
			id = int64(c.Node())
			if id == 0 {
				return errors.New("the ID is 0")
			}
			return nil
		})
	})
	return id
}

// control executes a control verb on a node.
func (p *Process) control(verb string, args ...string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	err := harness.Manage(ctx, p.Config(), verb, args...)
	if err != nil {
		p.t.Fatalf("%s %v: %v", verb, args, err)
	}
}
