package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// A file that is too large for the disk of a member is refused before it is sent, and can be restored when the disk has
// space.
func TestRestoreWithoutRoom(t *testing.T) {
	long(t)
	t.Parallel()
	n1 := New(t, "n1").Start()
	small := New(t, "n2").Joins(n1, n1)
	small.onSmallDisk(200)
	small.Start()
	AwaitVoters(t, 2, n1, small)
	filler := small.inside(filepath.Join(small.Data, "filler"))
	harness.Must(t, os.WriteFile(filler, make([]byte, 160<<20), 0o600))
	shown := func(ok func(mebibytes int) bool) {
		n1.eventually("to show the free space of n2", func(ctx context.Context) error {
			rows, err := harness.ControlAt(ctx, n1.Config(), "nodes")
			if err != nil {
				return err
			}
			var mebibytes int
			if _, err := fmt.Sscanf(fmt.Sprint(rows[1][9]), "%d MiB", &mebibytes); err != nil || !ok(mebibytes) {
				return fmt.Errorf("it shows %v, %v", rows[1], err)
			}
			return nil
		})
	}
	shown(func(mebibytes int) bool { return mebibytes <= 40 })
	path := NumberedFile(t, 1, 20)
	for _, through := range []*Process{n1, small} {
		if printed, code := through.subcommand("restore", "--yes", path); code != 1 || !strings.Contains(printed, "database or disk is full: the file has") || !strings.Contains(printed, "nothing was changed") {
			t.Errorf("through %s: exit %d, %s", through.Name, code, printed)
		}
	}
	harness.Must(t, os.Remove(filler))
	shown(func(mebibytes int) bool { return mebibytes > 100 })
	small.restore(path)
	for _, p := range []*Process{n1, small} {
		p.EventuallyValue("1 200", "select group_concat(distinct number) || ' ' || count(*) from t")
	}
	verified(t, n1, small)
}
