package nodes_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

const (
	patternSchema = "create table doc(id integer primary key, tags); create index stale on doc(id) where tags not like '%keep%'"
	skippedBlob   = "pragma like_blobs=off; insert into doc(tags) values (cast('keep' as blob))"
)

// A blob that an index has skipped holds the upgrade. Each node names its table, and the repair alone ends the wait.
func TestBlobHoldsUpgrade(t *testing.T) {
	t.Parallel()
	configure := func(_ int, config *db.Config) { config.Versions = oldProgram }
	withCluster(t, whole.Options{Configure: configure}, func(t *testing.T, c *cluster) {
		mustRun(t, c.open(0), patternSchema+";"+skippedBlob)
		for i := range 3 {
			c.replace(i, newProgram)
			c.awaitVoters(3)
		}
		time.Sleep(time.Minute)
		for i := range 3 {
			if got := c.statusOf(i, "upgrade"); !strings.Contains(got, `table "doc"`) || c.statusOf(i, "execution") != "11" {
				t.Errorf("node %d reports %q", i+1, got)
			}
			if got := fmt.Sprint(mustControl(t, c.open(i), "survey")); !strings.Contains(got, "AS TEXT) WHERE typeof") {
				t.Errorf("the survey of node %d has no remedy: %s", i+1, got)
			}
		}
		mustRun(t, c.open(0), "pragma like_blobs=off; update doc set tags = cast(tags as text)")
		time.Sleep(time.Minute)
		for i := range 3 {
			if got := c.statusOf(i, "execution") + c.statusOf(i, "upgrade"); got != "12" {
				t.Errorf("after the repair, node %d reports %q", i+1, got)
			}
		}
	})
}

// A blob that is committed between the check and the switch holds the switch, in both directions. Other writes do not.
func TestBlobAfterCheckHoldsSwitch(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		admin, writer := c.open(c.leader()), c.open(c.leader())
		mustRun(t, admin, patternSchema)
		switchBeside := func(write string, args []string) (err error) {
			mustRun(t, writer, "begin immediate; "+write) // the switch waits for it after its check
			var switching sync.WaitGroup
			switching.Go(func() { _, err = control(t, admin, "upgrade", args...) })
			time.Sleep(200 * time.Millisecond)
			mustRun(t, writer, "commit")
			switching.Wait()
			return err
		}
		for _, args := range [][]string{{"back"}, nil} {
			write := skippedBlob
			if args != nil {
				_, write, _ = strings.Cut(write, ";")
			}
			if err := switchBeside(write, args); !strings.Contains(fmt.Sprint(err), `table "doc"`) {
				t.Fatalf("upgrade %v returns %v", args, err)
			}
			if _, err := run(t, writer, driver.Request{SQL: "delete from doc"}); err != nil {
				t.Fatal(err)
			}
			if err := switchBeside("insert into doc(tags) values ('keep'), (x'00')", args); err != nil {
				t.Fatalf("upgrade %v returns %v", args, err)
			}
		}
	})
}
