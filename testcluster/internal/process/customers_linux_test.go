package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestAllDatabasesOnFullDisks proves that a backup, a restore and a copy without space say what they have done, and
// succeed as soon as there is some.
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
		var frees []func()
		for _, p := range nodes {
			frees = append(frees, p.fillDiskExcept(20<<20)) // the reserve has 16 MiB
		}
		o.run(1, append(args, at...), says...)
		for _, free := range frees {
			free()
		}
		o.run(0, append(args, at...))
	}
	withoutSpace([]string{"restore", "--all", "--yes", dir}, "disk is full", "of 3 databases are restored, and no user")
	withoutSpace([]string{"database", "create", "trial", "--from", "c001"}, "disk is full", `the copy "trial" was not created`)
	if got := nodes[0].In("trial").Value("select length(owner) from t"); got != int64(6000000) {
		t.Errorf("the copy has %v bytes", got)
	}
}
