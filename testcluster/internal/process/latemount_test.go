package process

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// volumeWith returns a stopped node whose databases each have a row with their name.
func volumeWith(t *testing.T, names ...string) *Process {
	p := New(t, "db1").Start()
	for _, name := range names {
		succeedAt(t, p, "database", "create", name)
		p.In(name).Exec("create table t as select '" + name + "' a")
	}
	p.Stop()
	return p
}

func succeedAt(t *testing.T, p *Process, args ...string) string {
	t.Helper()
	out, code := Run(t, "", append(args, "--addr", p.Address, "--cred", AdminOf(p))...)
	if code != 0 {
		t.Fatalf("%v exits with %d and prints\n%s", args, code, out)
	}
	return out
}

func filesBelow(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	harness.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if all[name] = ""; err == nil && entry.Type().IsRegular() {
			all[name] = readFile(t, filepath.Join(dir, name))
		}
		return err
	}))
	return all
}

// A node whose directory is replaced stops with a code that lets it start again, and leaves the other one as it is.
// A changed link has the effect of a mount, and needs no privileges.
func TestLateMount(t *testing.T) {
	machine.NeedsUnix(t, "symbolic links")
	t.Parallel()
	p := volumeWith(t, "shop", "blog")
	volume := p.Data + ".volume"
	harness.Must(t, errors.Join(os.Rename(p.Data, volume), os.Symlink(t.TempDir(), p.Data)))
	before := filesBelow(t, volume)
	p.Start()
	succeedAt(t, p, "database", "create", "shop")
	config := p.Config()
	harness.Must(t, errors.Join(os.Symlink(volume, p.Data+".new"), os.Rename(p.Data+".new", p.Data)))
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-p.run.Ended()
		cancel()
	}()
	if err := harness.Execute(ctx, config, "create table late(a)"); err == nil {
		t.Error("a write to the hidden directory was acknowledged")
	}
	harness.Eventually(t, "the node to stop", func(context.Context) error {
		if !p.isDown() {
			return errors.New("it runs")
		}
		return nil
	})
	log := p.Logs.String()
	if code := p.run.State().ExitCode(); code != 1 || !strings.Contains(log, "below the mount") {
		t.Errorf("the node exits with %d and logs\n%s", code, launch.Tail(log, 10))
	}
	if !maps.Equal(filesBelow(t, volume), before) {
		t.Error("the node has changed the volume")
	}
	p.Start().In("blog").EventuallyValue("blog", "select a from t")
}

// Release 0.4.0 could write its position into a volume that was mounted late. The databases that it lacks are kept, and
// the remedy of their incident brings the rows back.
func TestPositionOfAnotherDisk(t *testing.T) {
	t.Parallel()
	p, other := volumeWith(t, "shop", "blog"), volumeWith(t, "shop")
	const position = "db/databases/0/position"
	foreign := readFile(t, filepath.Join(other.Data, position))
	harness.Must(t, os.WriteFile(filepath.Join(p.Data, position), []byte(foreign), 0o600))
	p.Launch()
	remedy := regexp.MustCompile("recorded an incident.*unknown_database.*`rsqld restore (\\S+-blog\\S+) --database")
	var found []string
	harness.Eventually(t, "the incident", func(context.Context) error {
		if found = remedy.FindStringSubmatch(p.Logs.String()); found == nil {
			return errors.New(launch.Tail(p.Logs.String(), 10))
		}
		return nil
	})
	other.Start()
	succeedAt(t, other, "database", "create", "back")
	succeedAt(t, other, "restore", found[1], "--database", "back", "--yes")
	other.In("back").EventuallyValue("blog", "select a from t")
}
