package backupdir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/testcluster/machine"
)

func inventoryOf(cluster string, names ...string) restore.Inventory {
	in := restore.Inventory{Cluster: cluster, Authorities: [][]byte{{1}}}
	for _, name := range names {
		in.Databases = append(in.Databases, restore.Database{Name: name})
		in.Users = append(in.Users, restore.User{Name: "of-" + name, Role: "write", Database: name,
			Tokens: []restore.Token{{SHA256: strings.Repeat("ab", 32)}}})
	}
	return in
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, err error, says string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("got %v, want %q", err, says)
	}
}

// written returns a backup that is not finished, all of whose files have one content.
func written(t testing.TB, dir string, in restore.Inventory, content string) *Writer {
	t.Helper()
	w, err := Begin(dir, in, true)
	check(t, err)
	for _, d := range in.Databases {
		_, err := w.Add(d.Name, func(to io.Writer) (uint64, error) {
			_, err := io.WriteString(to, content)
			return 7, err
		})
		check(t, err)
	}
	return w
}

func save(t testing.TB, dir string, in restore.Inventory, content string) {
	t.Helper()
	w := written(t, dir, in, content)
	check(t, errors.Join(w.Finish(in, []byte("key of "+content), nil), w.Close()))
}

func holds(t *testing.T, dir, content string, superseded bool) {
	t.Helper()
	b, err := Open(dir)
	check(t, err)
	for _, d := range b.Databases {
		file, err := b.File(d.Name)
		check(t, err)
		if got, _ := os.ReadFile(file.Path); string(got) != content {
			t.Errorf("%s has %q, want %q", d.Name, got, content)
		}
	}
	if key, err := b.RestoreKey(); err != nil || string(key) != "key of "+content || b.Superseded != superseded {
		t.Errorf("key %q, %v, superseded: %v", key, err, b.Superseded)
	}
}

// No backup but a complete one replaces the last.
func TestReplacement(t *testing.T) {
	dir, in := filepath.Join(t.TempDir(), "nightly"), inventoryOf("c1", "a", "b")
	check(t, written(t, dir, in, "killed").Close())
	_, err := Open(dir)
	refused(t, err, "no complete backup")
	save(t, dir, in, "first")
	holds(t, dir, "first", false)

	running := written(t, dir, in, "killed")
	_, err = Begin(dir, in, true)
	refused(t, err, "another backup")
	holds(t, dir, "first", true)
	// The program is killed between the two steps of the commit.
	check(t, errors.Join(os.Rename(running.Incomplete(), filepath.Join(dir, "databases-2")), running.Close()))
	holds(t, dir, "first", false)

	partial := written(t, dir, in, "partial")
	check(t, errors.Join(partial.Finish(inventoryOf("c1", "a"), []byte("key of partial"), []string{"b"}), partial.Close()))
	holds(t, dir, "first", true)
	holds(t, partial.Incomplete(), "partial", false)

	_, err = Begin(dir, in, false)
	refused(t, err, "--force")
	restored, partly := inventoryOf("c2", "a", "b"), inventoryOf("c2", "a")
	restored.Predecessors, partly.Predecessors = in.Authorities, in.Authorities
	_, err = Begin(dir, inventoryOf("c2", "a", "b"), true)
	refused(t, err, "of another cluster")
	_, err = Begin(dir, partly, true)
	refused(t, err, "of another cluster, whose database b this one lacks")
	_, err = Begin(filepath.Dir(dir), in, true)
	refused(t, err, "has other files")

	save(t, dir, restored, "second")
	check(t, os.WriteFile(filepath.Join(dir, "databases-3", "notes"), nil, 0o600))
	save(t, dir, restored, "second")
	holds(t, filepath.Join(dir, "databases-1"), "first", false)
	holds(t, dir, "second", false)
	var names []string
	check(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if names = append(names, filepath.Base(path)); err == nil && info.Mode()&0o077 != 0 && runtime.GOOS != "windows" {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return err
	}))
	const want = "nightly databases-1 a.sqlite b.sqlite manifest.json restore.key databases-2 a.sqlite b.sqlite " +
		"databases-3 notes databases-4 a.sqlite b.sqlite restore.key manifest.json rsqld.lock"
	if got := strings.Join(names, " "); got != want {
		t.Error(got)
	}
}

// The new files can get the name of earlier ones that were moved away.
func TestFilesOfLastBackupAreGone(t *testing.T) {
	dir, in := t.TempDir(), inventoryOf("c1", "a", "b")
	save(t, dir, in, "first")
	check(t, os.RemoveAll(filepath.Join(dir, "databases-1")))
	save(t, dir, in, "second")
	holds(t, dir, "second", false)
}

func savedManifest(t testing.TB) string {
	dir := t.TempDir()
	save(t, dir, inventoryOf("c1", "a"), "rows")
	text, err := os.ReadFile(filepath.Join(dir, manifestName))
	check(t, err)
	return string(text)
}

func TestWrongManifests(t *testing.T) {
	text := savedManifest(t)
	for _, c := range []struct{ old, new, says string }{
		{`"rsqld_backup": 1`, `"rsqld_backup": 2, "more": 1`, "use a newer one"},
		{`"rsqld_backup"`, `"name"`, "not that of a backup"},
		{`"databases-1"`, `"../x"`, "not the directory"},
		{`"name": "a"`, `"name": "../a"`, "not the name of a database"},
		{`"name": "a"`, `"name": "b"`, "no file"},
		{`"database": "a"`, `"database": "b"`, "does not list"},
		{`"database": "a"`, `"databse": "a"`, "unknown field"},
		{`"write"`, `"root"`, "unknown role"},
		{`"abab`, `"`, "SHA-256"},
		{"\n}\n", "", "damaged"},
		{"{", "\xff\xfe{", "UTF-8"},
	} {
		_, err := parseManifest([]byte(strings.Replace(text, c.old, c.new, 1)))
		refused(t, err, c.says)
	}
}

func FuzzManifest(f *testing.F) {
	f.Add([]byte(savedManifest(f)))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, _ := parseManifest(text)
		for _, d := range m.Databases {
			if path := filepath.Join(m.Directory, d.Name+suffix); !filepath.IsLocal(path) && runtime.GOOS != "windows" {
				t.Errorf("%s leaves the directory", path)
			}
		}
	})
}

// Release 0.6.0 has written link/../backup beside the link. A backup beside its target comes first.
func TestBackupBehindLink(t *testing.T) {
	machine.NeedsUnix(t, "symbolic links")
	root := t.TempDir()
	check(t, errors.Join(os.MkdirAll(root+"/far/target", 0o700), os.Symlink("far/target", root+"/link")))
	for _, dir := range []string{root + "/backup", root + "/far/backup"} {
		save(t, dir, inventoryOf("c", "default"), dir)
		holds(t, root+"/link/../backup", dir, false)
	}
}
