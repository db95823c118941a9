//go:build unix

package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
)

// setAsideIn returns the names of what was set aside in a directory, without their times.
func setAsideIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	all, err := files.ListUnknown(dir)
	noError(t, err)
	for _, u := range all {
		_, name, _ := strings.Cut(filepath.Base(u.Path), "-")
		if names = append(names, name); u.File == "" {
			t.Errorf("%s has no database", u.Path)
		}
	}
	slices.Sort(names)
	return names
}

func TestStartKeepsUnexplainedFiles(t *testing.T) {
	t.Parallel()
	// images contains the directory after each entry.
	dir, l, images := filepath.Join(t.TempDir(), "db"), newLog(t), map[string]string{}
	step := func(name string) {
		s := openSet(t, Config{Dir: dir})
		l.mustSet(s)
		noError(t, s.Close())
		images[name] = t.TempDir()
		noError(t, os.CopyFS(images[name], os.DirFS(dir)))
	}
	l.bootstrap(nil)
	step("single")
	a := l.create("a")
	step("only a")
	b := l.create("b")
	step("empty b")
	l.in(b, "create table t(v)")
	step("full b")
	l.dropDatabase(b)
	step("dropped b")
	const position = "databases/0/position"
	ofA, ofB := fmt.Sprint("databases/0/", a), fmt.Sprint("databases/0/", b)
	for _, c := range []struct{ name, image, source, from, to, want string }{
		{"a crash in a drop", "dropped b", "full b", ofB, ofB, ""},
		{"a crash in a creation", "empty b", "only a", position, position, ""},
		{"a power failure in a creation", "only a", "empty b", ofB, ofB, ""},
		{"a power failure in the first creation", "single", "only a", ofA, ofA, ""},
		{"a crash in a snapshot", "full b", "full b", "databases/0", "databases/2", ""},
		{"another position", "full b", "only a", position, position, fmt.Sprintf("database-%d-b", b)},
		{"an older default", "single", "full b", ofB, ofB, fmt.Sprint("database-", b)},
		{"a later family", "only a", "only a", "databases/0", "databases/9", fmt.Sprint("database-", a)},
		{"a later default", "single", "full b", "1", "9", "default-generation-9"},
		{"a later file", "full b", "full b", ofB + "/1", ofB + "/9", fmt.Sprintf("database-%d-b-generation-9", b)},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			noError(t, os.CopyFS(dir, os.DirFS(images[c.image])))
			from, to := filepath.Join(images[c.source], c.from), filepath.Join(dir, c.to)
			for round := 1; round <= 2; round++ { // the second one must not overwrite the first
				if content, err := os.ReadFile(from); err == nil {
					noError(t, os.WriteFile(to, content, 0o600))
				} else {
					noError(t, os.CopyFS(to, os.DirFS(from)))
				}
				noError(t, openSet(t, Config{Dir: dir}).Close())
				got, want := setAsideIn(t, dir), round
				if c.want == "" {
					want = 0
				} else if c.to == position {
					want = 1
				}
				if len(got) != want || want > 0 && got[0] != c.want {
					t.Fatalf("start %d has set aside %q, want %d of %q", round, got, want, c.want)
				}
			}
			if c.to == position {
				to = filepath.Join(dir, ofB)
			}
			_, err := os.Stat(to)
			wantIs(t, err, fs.ErrNotExist)
		})
	}
}

// switchedGuard fails once it is set.
type switchedGuard struct{ atomic.Bool }

var errOtherDirectory = errors.New("another directory")

func (g *switchedGuard) Check() error {
	if g.Load() {
		return errOtherDirectory
	}
	return nil
}

// filesBelow returns the files and directories below a directory.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	noError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(path)
		}
		all[path] = string(content)
		return err
	}))
	return all
}

// Whatever a Set is asked to do after its guard has failed, the directory at its path remains as it is.
func TestGuardProtectsOtherDirectory(t *testing.T) {
	t.Parallel()
	guard, dir := new(switchedGuard), filepath.Join(t.TempDir(), "db")
	s, l, a, b := twoDatabases(t, Config{Dir: dir, Guard: guard})
	l.changeSetting("changes.keep", "1m")
	l.in(a, "insert into t values(1)")
	l.mustSet(s)
	source := openSet(t, Config{})
	l.mustSet(source)
	image := imageOf(t, source)
	noError(t, os.Rename(dir, dir+".hidden"))
	noError(t, os.CopyFS(dir, os.DirFS(dir+".hidden")))
	for _, name := range []string{"2", "databases/2", "databases/0/99"} { // these would be leftovers
		noError(t, os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	guard.Store(true)
	before := filesBelow(t, dir)

	l.in(a, "insert into t values(2)")
	l.mustSet(s) // its files are open
	l.dropDatabase(b)
	_, err := s.Apply(l.entries[s.Applied():])
	wantIs(t, err, errOtherDirectory)
	wantIs(t, s.Restore(image.Meta(), image), errOtherDirectory)
	wantIs(t, s.CheckFiles(t.Context(), 0), errOtherDirectory)
	wantIs(t, s.DropRows(s.Applied(), errOtherDirectory, func(string) error { return nil }), errOtherDirectory)
	_, err = s.ReceiveCopy(1)
	wantIs(t, err, errOtherDirectory)
	noError(t, s.Close())
	if after := filesBelow(t, dir); !maps.Equal(before, after) {
		t.Errorf("the directory has changed from\n%q to\n%q",
			slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
}
