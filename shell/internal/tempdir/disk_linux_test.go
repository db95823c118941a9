package tempdir

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Each case runs this test again, with its own mounts. The directory of the package stands in for a disk.
func TestPreferDisk(t *testing.T) {
	if os.Getenv("RSQLD_TEST_MOUNTED") != "" {
		PreferDisk()
		fmt.Printf("chosen %s\n", os.TempDir())
		return
	}
	if out, err := exec.Command("unshare", "-Urm", "mount", "-t", "tmpfs", "none", "/tmp").CombinedOutput(); err != nil {
		t.Skipf("this user cannot mount in a namespace: %v, %s", err, out)
	}
	if isInMemory(".") {
		t.Skip("the source is not on a disk")
	}
	self, err := os.Open(os.Args[0]) // the mounts may hide its path
	if err != nil {
		t.Fatal(err)
	}
	defer self.Close()
	const memory, disk = "mount -t tmpfs none ", "mount --bind . "
	for _, test := range []struct{ tmp, varTmp, variable, want string }{
		{memory, disk, "", "/var/tmp"},
		{memory, disk, "/tmp", "/tmp"},
		{disk, disk, "", "/tmp"},
		{memory, memory, "", "/tmp"},
		{memory, "mount --bind -o ro . ", "", "/tmp"},
	} {
		script := test.varTmp + "/var/tmp; " + test.tmp + "/tmp; exec /proc/self/fd/3 -test.run=^TestPreferDisk$"
		child := exec.CommandContext(t.Context(), "unshare", "-Urm", "sh", "-ec", script)
		child.Env = append(os.Environ(), "RSQLD_TEST_MOUNTED=1", "TMPDIR="+test.variable)
		child.ExtraFiles = []*os.File{self}
		if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "chosen "+test.want+"\n") {
			t.Errorf("%+v: %v, %s", test, err, out)
		}
	}
}
