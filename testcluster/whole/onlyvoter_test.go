package whole

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// The only voter shows no old rows while it applies its log again, which it does after the first sync of its term.
func TestReadAwaitsOwnLog(t *testing.T) {
	t.Parallel()
	var sync time.Duration
	configure := func(_ int, config *db.Config) { db.MachineOf(config).LogFiles.(*disk).syncTime.Store(int64(sync)) }
	Start(t, Options{Nodes: 1, Configure: configure}, func(c *Cluster) {
		n := c.Leader()
		n.Exec("create table t(a)")
		n.Stop()
		n.Start()
		n.Exec("insert into t values(1)")
		if err := os.Truncate(filepath.Join(n.Dir(), "db/1/main.sqlite-wal"), 0); err != nil {
			t.Error(err)
		}
		n.Stop()
		sync = 300 * time.Millisecond
		n.Start()
		rows, err := c.ClientWith(driver.Config{}, n.Number()).Query("select count(*) from t")
		if fmt.Sprint(rows) != "[[1]]" {
			t.Errorf("got %v, %v", rows, err)
		}
	})
}
