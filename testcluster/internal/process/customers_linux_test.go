package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestAllDatabasesOnFullDisks proves that a backup, a restore and a copy without space say what they have done, and
// succeed when there is some.
func TestAllDatabasesOnFullDisks(t *testing.T) {
	long(t)
	t.Parallel()
	o, p := operator{t}, New(t, "n1").Start()
	signUp(t, p, 2)
	p.In("c001").Exec("insert into t values(1, randomblob(6000000))")

	volume := New(t, "volume")
	volume.onSmallDisk(9)
	backUp := func() (string, error) {
		args := slices.Concat(volume.wrapper, []string{Binary, "backup", "--all", "--force", volume.Data, "--addr", p.Address, "--cred", AdminOf(p)})
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		return string(out), err
	}
	if out, err := backUp(); err != nil {
		t.Fatal(out, err)
	}
	if out, err := backUp(); err == nil || !strings.Contains(out, "no space left on device; no backup in") {
		t.Errorf("a backup without space: %v\n%s", err, out)
	}
	dir := filepath.Join(t.TempDir(), "copied")
	harness.Must(t, os.CopyFS(dir, os.DirFS(volume.inside(volume.Data))))

	nodes := smallTrio(t, 128)
	at := []string{"--addr", nodes[0].Address, "--cred", AdminOf(nodes[0])}
	withoutSpace := func(args []string, says ...string) {
		t.Helper()
		var fillers []string
		for _, p := range nodes { // the reserve of 16 MiB remains
			filler := p.inside(filepath.Join(p.Data, "filler"))
			p.fillDisk()
			info, err := os.Stat(filler)
			harness.Must(t, err)
			harness.Must(t, os.Truncate(filler, info.Size()-20<<20))
			fillers = append(fillers, filler)
		}
		o.run(1, append(args, at...), says...)
		for _, filler := range fillers {
			harness.Must(t, os.Remove(filler))
		}
		harness.Eventually(t, "space", func(ctx context.Context) error {
			return harness.Execute(ctx, nodes[0].Config(), "create table if not exists room as select zeroblob(7000000); drop table room")
		})
		o.run(0, append(args, at...))
	}
	withoutSpace([]string{"restore", "--all", "--yes", dir}, "disk is full", "of 3 databases are restored, and no user")
	withoutSpace([]string{"database", "create", "trial", "--from", "c001"}, "disk is full", `the copy "trial" was not created`)
	if got := nodes[0].In("trial").Value("select length(owner) from t"); got != int64(6000000) {
		t.Errorf("the copy has %v bytes", got)
	}
}
