package nodes_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestCopiesOfVectors proves that a dump, a backup, an archive and the change feed keep the bits of vectors and a vector index.
func TestCopiesOfVectors(t *testing.T) {
	long(t)
	t.Parallel()
	store, dir := archive.Directory(t.TempDir()), t.TempDir()
	n := openWith(t, db.Config{Data: dir, Archive: store, Settings: map[string]string{"changes.keep": "1h"}})
	source := open(t, n, dir)
	// The writes come after the first snapshot of the archive, so that its restore executes them.
	archivedUpTo(t, store, raft.Index(indexOf(t, source, driver.Request{SQL: "pragma user_version=1"})))
	first := indexOf(t, source, driver.Request{SQL: "create table doc(id integer primary key, v F32_BLOB(2))"})
	last := indexOf(t, source, driver.Request{Atomic: true, SQL: `create index near on doc(libsql_vector_idx(v));
		insert into doc values(1, vector('[0.1,1]')), (2, vector('[1,1]')), (3, vector('[1,-0]')), (4, null), (5, vector('[1,0]'));
		update doc set v = vector('[-2,1e-45]') where id = 2; delete from doc where id = 5`})
	const bits, wantBits = "select group_concat(id || ':' || hex(v), ' ') from doc not indexed", "1:CDCCCC3D0000803F 2:000000C001000000 3:0000803F00000080 4:"

	exported := func(verb string) []byte {
		_, content, err := export(t, source, verb)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	file := func(t *testing.T, content []byte) string {
		path := filepath.Join(t.TempDir(), "copy.sqlite")
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	targetDir := t.TempDir()
	target := open(t, openNode(t, targetDir), targetDir)
	restore := func(content []byte) {
		p := prepare(t, file(t, content))
		p.upload(t, target)
		mustControl(t, target, "restore", p.args...)
	}
	for name, transfer := range map[string]func(){
		"dump":   func() { mustRun(t, target, string(exported("dump"))) },
		"backup": func() { restore(exported("backup")) },
		"archive": func() {
			restore(restoredFile(t, store, archivedUpTo(t, store, raft.Index(last)), t.TempDir(), archive.Target{Index: raft.Index(last)}))
		},
		"feed": func() { replayChanges(t, open(t, n, dir), target, first, last) },
	} {
		transfer()
		got := fmt.Sprint(mustRun(t, target, bits), mustRun(t, target, "select id from vector_top_k('near', '[1,0]', 9)"))
		if want := "[[" + wantBits + "]] [[3] [1] [2]]"; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
		mustRun(t, target, "drop table doc")
	}

	t.Run("sqlite3 reads a backup, and writes without the index", func(t *testing.T) {
		program, err := exec.LookPath("sqlite3")
		if err != nil {
			machine.Lacks(t, "the program sqlite3")
		}
		path := file(t, exported("backup"))
		for _, step := range []struct{ sql, want string }{
			{bits, wantBits},
			{"select count(*) || ' rows' from doc", "4 rows"}, // SQLite counts the entries of the index
			{"insert into doc values(6, null)", "libsql_vector_idx"},
			{"drop index near; insert into doc values(6, null); pragma integrity_check", "ok"},
		} {
			out, err := exec.Command(program, path, step.sql).CombinedOutput()
			if !strings.Contains(string(out), step.want) || (err != nil) != (step.want == "libsql_vector_idx") {
				t.Errorf("%s: %v: %s, want %s", step.sql, err, out, step.want)
			}
		}
	})
}

// replayChanges applies the changes of the table doc in a range of indexes to another database.
func replayChanges(t *testing.T, from, to *driver.Conn, first, last uint64) {
	t.Helper()
	for change, err := range from.Changes(t.Context(), first) {
		switch {
		case err != nil:
			t.Fatal(err)
		case change.SQL != "":
			mustRun(t, to, change.SQL)
		case change.After != nil:
			mustRun(t, to, "replace into doc values(?, ?)", change.After...)
		case change.Before != nil:
			mustRun(t, to, "delete from doc where id = ?", change.Before[0])
		}
		if change.Index == last && change.Last {
			return
		}
	}
}
