package nodes_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// archivedRows returns the newest rows of t in each epoch, after the leader has had the time to archive them.
func archivedRows(t *testing.T, store archive.Store) (rows []string) {
	t.Helper()
	time.Sleep(10 * time.Second)
	histories, err := archive.Read(t.Context(), store)
	if err != nil {
		t.Fatal(err)
	}
	const query = "select group_concat(distinct x) from t"
	for _, h := range histories {
		rows = append(rows, restored(t, store, &h, t.TempDir(), archive.Target{}, query))
	}
	return rows
}

// All nodes return to older disks. The archive keeps both histories, and a running client learns of the loss.
func TestOlderDisks(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	configure := func(_ int, config *db.Config) { config.Archive = store }
	whole.Start(t, whole.Options{Configure: configure}, func(c *whole.Cluster) {
		c.Leader().Exec("create table t(x); insert into t values ('old')")
		time.Sleep(5 * time.Second)
		var images []string
		for _, n := range c.Nodes() {
			images = append(images, n.Image())
		}
		for range 30 {
			c.Leader().Exec("insert into t values ('abandoned')")
		}
		seen := c.Leader().DB().Status().Raft.Applied
		time.Sleep(5 * time.Second)
		for _, n := range c.Nodes() {
			n.Kill()
		}
		for i, n := range c.Nodes() {
			n.Revert(images[i])
			n.Start()
		}
		c.Leader().Exec("insert into t values ('new')")
		time.Sleep(5 * time.Second)
		for _, n := range c.Nodes() {
			only := driver.Config{Addresses: []string{n.Address()}, NoDiscovery: true}
			conn, err := c.Connector(only).Open(c.Context())
			if err != nil {
				c.Fatal(err)
			}
			conn.SetMinIndex(uint64(seen))
			expectAhead(c.T, conn)
			conn.Close()
		}
		c.Transfer()
		c.Leader().Exec("insert into t values ('later')")
		if got := fmt.Sprint(archivedRows(c.T, store)); got != "[old,abandoned old,new,later]" {
			c.Errorf("the epochs contain %s", got)
		}
		if rows, err := c.Follower().Control("archive"); err != nil || rows[0][0] != "1-from-0" {
			c.Errorf("a requested snapshot: %v, %v", rows, err)
		}
	})
}

// expectAhead checks that reads, writes and transactions fail at once, and name the cause.
func expectAhead(t *testing.T, conn *driver.Conn) {
	t.Helper()
	execute := func(text string) error {
		results, err := conn.Execute(t.Context(), driver.Request{SQL: text})
		if err != nil {
			return err
		}
		return results.Close()
	}
	began := time.Now()
	for i, err := range []error{
		execute("select * from t"), execute("insert into t values ('refused')"),
		conn.BeginTransaction(t.Context(), driver.TxOptions{Immediate: true}),
	} {
		if !errors.Is(err, driver.ErrGone) || !strings.Contains(err.Error(), "older state") {
			t.Errorf("request %d of a client that is ahead: %v", i, err)
		}
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("the refusals took %v of virtual time", took)
	}
}

// A leader archives a snapshot with a changed bit. It is healed while no node has the archive, and all nodes restart
// before they get it.
func TestHealingRepairsArchive(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		restart := func(n *whole.Node, store archive.Store) {
			n.Stop()
			n.Configure(func(config *db.Config) { config.Archive = store })
			n.Start()
		}
		bad := c.Leader()
		bad.Exec("create table t(x); insert into t values ('un' || 'paid')")
		bad.Stop()
		files, err := filepath.Glob(filepath.Join(bad.Dir(), "db", "*", "*.sqlite"))
		noError(c.T, err)
		content, err := os.ReadFile(files[0])
		noError(c.T, err)
		noError(c.T, os.WriteFile(files[0], bytes.ReplaceAll(content, []byte("unpaid"), []byte("Unpaid")), 0o600))
		bad.Configure(func(config *db.Config) { config.Archive = store })
		bad.Start()
		c.Until("the transfer", func() error {
			_, err := bad.Control("transfer", fmt.Sprint(uint64(bad.DB().ID())))
			return err
		})
		if got := fmt.Sprint(archivedRows(c.T, store)); got != "[Unpaid]" {
			c.Fatalf("the archive begins with %s", got)
		}
		inside := archive.Target{Index: bad.DB().Status().Raft.Applied}
		restart(bad, nil)
		_, err = c.Leader().Control("verify")
		noError(c.T, err)
		c.Eventually("the healing", func() bool {
			rows, err := bad.Query(driver.LevelLocal, "select x from t")
			return err == nil && rows[0][0] == "unpaid"
		})
		for _, n := range c.Nodes() {
			restart(n, store)
		}
		if c.Leader() == bad {
			c.Transfer()
		}
		if got := fmt.Sprint(archivedRows(c.T, store)); got != "[unpaid]" {
			c.Errorf("the archive ends with %s", got)
		}
		r := archive.Restorer{Store: store, Dir: c.TempDir()}
		if _, err := r.Restore(c.Context(), archivedUpTo(c.T, store, 0), inside); !errors.Is(err, archive.ErrSuspect) {
			c.Errorf("a moment of the wrong snapshot is restored with %v", err)
		}
	})
}
