package nodes_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The number of concurrent reads and their duration are limited by settings of the node, and the errors contain the
// names of the settings.
func TestReaderLimits(t *testing.T) {
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, MaxReaders: 1, ReaderTimeout: 300 * time.Millisecond})
	conn := open(t, n, dir)
	_, err := run(t, conn, driver.Request{SQL: "with recursive n(i) as (select 1 union all select i + 1 from n) select count(*) from n"})
	if !errors.Is(err, driver.ErrCancelled) || !strings.Contains(err.Error(), "sql.reader_timeout") {
		t.Errorf("an endless read ended with %v", err)
	}
	mustControl(t, conn, "set", "sql.reader_timeout=1h") // the next read only proves that the reader is free
	expect(t, conn, driver.Request{SQL: "select 1"}, "[[1]]")
}

// A read waits while all readers are in use, and fails with an error that names the limit if its deadline passes. A
// client that does not read its rows occupies a reader until it disconnects or sql.reader_timeout ends the read.
func TestReadersAreTaken(t *testing.T) {
	configure := func(_ int, config *db.Config) { config.MaxReaders = 1 }
	withCluster(t, whole.Options{Nodes: 1, Configure: configure}, func(t *testing.T, c *cluster) {
		n, dir := c.nodes[0], c.dir(0)
		slow, other := openRole(t, n, dir, identity.RoleAdmin), greeted(t, n, dir) // of the same user
		const endless = "with recursive n(i) as (select 1 union all select i + 1 from n) " +
			"select hex(zeroblob(10000)) from n"
		results, err := slow.Execute(t.Context(), driver.Request{SQL: endless})
		if err != nil || !results.NextResult() || !results.Next() {
			t.Fatal("no row arrives", err)
		}
		other.execute(&sqlpb.Execute{TimeoutMs: 200}, "select 1")
		e := other.answer().err
		if e.GetClass() != sqlpb.Class_CLASS_BUSY || !strings.Contains(e.GetMessage(), "sql.max_readers") {
			t.Errorf("while the only reader is in use: %v", e)
		}
		if err := results.Close(); err != nil {
			t.Fatal(err)
		}
		other.execute(&sqlpb.Execute{}, "select 1")
		if a := other.answer(); a.err != nil {
			t.Errorf("after the reader is free: %v", a.err)
		}
	})
}
