package process

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// keyedNode is a cluster of one node with an encrypted archive in a directory. After a restart, it is the next leader.
type keyedNode struct {
	*Process
	dir, store string
}

// archive runs rsqld archive, whose exit code and output must be as expected.
func (n *keyedNode) archive(code int, says string, args ...string) string {
	n.t.Helper()
	out, got := Run(n.t, "", append([]string{"archive"}, args...)...)
	if got != code || !strings.Contains(out, says) {
		n.t.Fatalf("archive %v exits with %d: %s; want %d and %q", args, got, out, code, says)
	}
	return out
}

// keyFlag returns the flag for a file with keys.
func (n *keyedNode) keyFlag(keys ...string) string {
	file := filepath.Join(n.t.TempDir(), "keys")
	harness.Must(n.t, os.WriteFile(file, []byte(strings.Join(keys, "")), 0o600))
	return "--archive-key=@" + file
}

// lead starts the node again with flags, and writes a row.
func (n *keyedNode) lead(flags ...string) {
	n.Kill()
	n.args = append([]string{"--http", "127.0.0.1:0", "--archive", n.store}, flags...)
	n.Start().Exec("create table if not exists t(a)", "insert into t values (hex(randomblob(100)))")
}

func (n *keyedNode) objects() []archive.Object {
	objects, err := archive.Directory(n.dir).List(n.t.Context(), "")
	harness.Must(n.t, err)
	return objects
}

// dumpOf returns the dump of a SQLite file, which replaces the database.
func (n *keyedNode) dumpOf(file string) string {
	n.t.Helper()
	dump := file + ".sql"
	for _, args := range [][]string{{"restore", "--yes", file}, {"dump", dump}} {
		if out, code := n.subcommand(args...); code != 0 {
			n.t.Fatalf("%v: %s", args, out)
		}
	}
	text, err := os.ReadFile(dump)
	harness.Must(n.t, err)
	lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return strings.HasPrefix(line, "--") })
	return strings.Join(lines, "\n")
}

// TestArchiveKey follows an encrypted archive through leaders with a wrong key and with none, and through a change of the key.
func TestArchiveKey(t *testing.T) {
	long(t)
	t.Parallel()
	n := &keyedNode{Process: New(t, "n1"), dir: t.TempDir()}
	n.store = fileURL(n.dir)
	old, next := n.archive(0, "rsqld-key-", "key"), n.archive(0, "rsqld-key-", "key")
	oldID, nextID := strings.Split(old, "-")[2], strings.Split(next, "-")[2]
	n.lead(n.keyFlag(old))
	token := n.NewUser("watcher", "read")
	archivedBy(t, n.Process, n.store, n.keyFlag(old))

	n.Kill()
	before := n.objects()
	for _, flags := range [][]string{nil, {n.keyFlag(next)}} {
		logged := len(n.Logs.String())
		n.lead(flags...)
		n.expectHTTP("/metrics", token, http.StatusOK, "\nrsqld_archive_failing 1\n")
		n.Exec("insert into t values (1)")
		n.Stop()
		if log := n.Logs.String()[logged:]; !strings.Contains(log, "needs the key "+oldID) || !slices.Equal(n.objects(), before) {
			t.Fatalf("with %v, the objects %v have become %v, and the log is %s", flags, before, n.objects(), log)
		}
	}

	both := n.keyFlag(next, old)
	n.lead(both)
	index := archivedBy(t, n.Process, n.store, both)
	backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	if out, code := n.subcommand("backup", backup); code != 0 {
		t.Fatal(out)
	}
	n.archive(1, "needs the key "+oldID, "restore", n.store, "-o", restored)
	if files, err := os.ReadDir(filepath.Dir(restored)); len(files) > 0 || err != nil {
		t.Errorf("a restore without the key leaves %v, %v", files, err)
	}
	if out := n.archive(1, "needs the key "+oldID, "verify", n.store, n.keyFlag(next)); strings.Contains(out, "damaged") {
		t.Errorf("a missing key is reported as damage: %s", out)
	}
	if out := n.archive(0, "key "+oldID+" is in use", "verify", n.store, both); !strings.Contains(out, "key "+nextID+" is in use") {
		t.Errorf("the new key is missing: %s", out)
	}
	n.archive(0, "after entry "+index, "restore", n.store, both, "--index", index, "-o", restored)
	if got, want := n.dumpOf(restored), n.dumpOf(backup); got != want || strings.Count(want, "INSERT INTO") < 1 {
		t.Errorf("the restored file has the dump\n%s\nwant\n%s", got, want)
	}
	n.Kill()
	n.expectOpaque(old, next)
}

// expectOpaque checks that zstd unpacks no object, and that no object and no line of the log contains a secret.
func (n *keyedNode) expectOpaque(keys ...string) {
	decoder, err := zstd.NewReader(nil)
	harness.Must(n.t, err)
	defer decoder.Close()
	all := n.Logs.String()
	for _, o := range n.objects() {
		content, err := os.ReadFile(filepath.Join(n.dir, o.Name))
		harness.Must(n.t, err)
		if raw, _ := decoder.DecodeAll(content, nil); len(raw) > 0 { // the hash at the end of a plain object is an error too
			n.t.Errorf("zstd unpacks %s", o.Name)
		}
		all += fmt.Sprintf("%s %x", content, content)
	}
	for _, key := range keys {
		if strings.Contains(all, strings.TrimSpace(strings.Split(key, "-")[3])) || strings.Contains(all, "insert into") {
			n.t.Error("the archive or the log contains a secret")
		}
	}
}
