package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestThinVolume proves that a node stops when a real file system loses writes, and starts again at once with all rows.
func TestThinVolume(t *testing.T) {
	long(t)
	if _, err := os.Stat("/dev/loop-control"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and loop devices")
	}
	script, err := filepath.Abs("testdata/thinvolume.sh")
	harness.Must(t, err)
	out := runScript(t, t.TempDir(), "exec unshare -nm sh '"+script+"'")
	for _, want := range []string{"the node has stopped", "all rows: 1", "failed_sync"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}
