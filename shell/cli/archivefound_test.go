package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

// withNodes returns the world of a command that starts and reaches real nodes.
func withNodes(line string) *world {
	args := shellWord.FindAllString(line, -1)
	for i := range args {
		args[i] = strings.Trim(args[i], `"`)
	}
	w := newWorld(args...)
	w.connect, w.open = connect, openNode
	return w
}

// atNode runs commands at the node of a configuration, and returns the output of the last one.
func atNode(t *testing.T, config db.Config, lines ...string) (stdout string) {
	t.Helper()
	config.Listen = "127.0.0.1:0"
	n, err := db.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	for _, line := range lines {
		w := withNodes(line)
		w.variables = map[string]string{
			"RSQLD_ADDR": n.Address(), "RSQLD_CRED": filepath.Join(config.Data, "admin.pem"), "RSQLD_FORMAT": "list",
		}
		if code := w.run(); code != 0 {
			t.Fatalf("%s exits with %d: %s", line, code, w.err.String())
		}
		stdout = w.out.String()
	}
	return stdout
}

// archiveOf returns the address of the archive of a node that has run commands.
func archiveOf(t *testing.T, lines ...string) string {
	t.Helper()
	dir := t.TempDir()
	atNode(t, db.Config{Data: t.TempDir(), Archive: archive.Directory(dir)}, lines...)
	return fileURL(dir)
}

// rowsIn returns a command that creates the table t with so many rows of 1 MiB.
func rowsIn(database string, rows int) string {
	return fmt.Sprintf(`sql --database %s -c "create table t(a); %s"`,
		database, strings.Repeat("insert into t values(randomblob(1048576));", rows))
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func TestArchiveRestoreChecksSpace(t *testing.T) {
	restore := func(store string, free int64) (*world, string) {
		parent := t.TempDir()
		w := withNodes("archive restore " + store + " --data " + filepath.Join(parent, "new"))
		w.Configure = func(c *db.Config) {
			db.MachineOf(c).DiskSpace = func() (int64, int64, error) { return free, 1 << 30, nil }
		}
		return w, parent
	}
	store := archiveOf(t, rowsIn("default", 8), "archive snapshot")
	parts, _ := filepath.Glob(localPath(strings.TrimPrefix(store, "file://"), runtime.GOOS) + "/*/*/snapshot/*/part-*")
	if len(parts) == 0 {
		t.Fatal("the archive has no parts")
	}
	for _, part := range parts { // a restore that begins would report them
		writeFile(t, filepath.Dir(part), filepath.Base(part), "damaged")
	}
	w, parent := restore(store, 12<<20)
	w.expect(t, 1, "", "needs about 81 MiB")
	mustContain(t, w.err.String(), "12 MiB are free", "--work DIR")
	if left := namesIn(t, parent); left != nil || strings.Contains(w.err.String(), "damaged") {
		t.Errorf("the refusal leaves %v, and says: %s", left, w.err.String())
	}

	// The snapshot does not fit twice, but the restored state does.
	store = archiveOf(t, "database create big", rowsIn("big", 8), "archive snapshot", "database drop big --yes")
	w, _ = restore(store, 12<<20)
	w.output(t, 0)
	mustContain(t, w.err.String(), "warning: the restore needs about")

	// Only the entries show that it does not fit.
	w, _ = restore(archiveOf(t, "archive snapshot", rowsIn("default", 8)), 4<<20)
	w.output(t, 1)
	// The figure includes the write-ahead log of the replay, whose size depends on its last checkpoint.
	_, refusal, _ := strings.Cut(w.err.String(), "rsqld archive: ")
	var need int
	if _, err := fmt.Sscanf(refusal, "the restore needs about %d MiB", &need); err != nil || need < 81 || need > 81+9 {
		t.Errorf("the refusal is %q: %v", refusal, err)
	}
}

func TestArchiveRestoreIntoEmptyDirectory(t *testing.T) {
	store, dir := archiveOf(t, "archive snapshot", rowsIn("default", 2)), filepath.Join(t.TempDir(), "service")
	command := "archive restore " + store + " --data " + dir
	if err := os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	refusesNode := func() {
		t.Helper()
		if n, err := db.Open(t.Context(), db.Config{Data: dir, Listen: "127.0.0.1:0"}); err == nil {
			t.Fatal("a node starts from an interrupted restore", n.Close(t.Context()))
		}
	}

	w := withNodes(command)
	w.open = func(context.Context, db.Config) (node, error) { return nil, errors.New("no socket") }
	w.output(t, 1)
	if left := namesIn(t, dir); !slices.Equal(left, []string{"LOCK", "lost+found"}) {
		t.Errorf("a failed restore leaves %v", left)
	}

	// The command is killed while it moves the files of the node: here node.json is missing.
	s, err := openNewDataDir(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	atNode(t, db.Config{Data: s.node()})
	if err := s.dir.Close(); err != nil {
		t.Fatal(err)
	}
	refusesNode()
	if err := errors.Join(s.publish(), os.MkdirAll(s.node(), 0o700)); err != nil {
		t.Fatal(err)
	}
	writeFile(t, s.staging(), movingName, strings.Join(slices.DeleteFunc(namesIn(t, dir), func(name string) bool {
		return slices.Contains([]string{lockName, "lost+found", stagingName, nodeFile}, name)
	}), "\n"))
	if err := os.Rename(filepath.Join(dir, nodeFile), filepath.Join(s.node(), nodeFile)); err != nil {
		t.Fatal(err)
	}
	refusesNode()

	withNodes(command).output(t, 0)
	if names := namesIn(t, dir); slices.Contains(names, stagingName) || !slices.Contains(names, "lost+found") {
		t.Errorf("the directory has %v", names)
	}
	withNodes(command).expect(t, 2, "", "exists already")
	if got := atNode(t, db.Config{Data: dir}, `sql -c "select sum(length(a)) from t"`); got != "2097152\n" {
		t.Errorf("the rows have %q bytes", got)
	}
	mustContain(t, atNode(t, db.Config{Data: dir}, "nodes"), "service")
}
