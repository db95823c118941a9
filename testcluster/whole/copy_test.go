package whole

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A copy is complete or absent wherever its leader dies, and the next leader removes what is left of it.
func TestCopyIsCompleteOrAbsent(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		const items = 3
		c.createWithItems("template")
		for range items {
			c.must(c.in("template", c.Leader()).Exec("insert into item(x) values(zeroblob(400000))"))
		}
		named, absent := 1, 0
		settle := func(name string, err error) {
			c.Helper()
			switch again := c.Admin().Control("database", "create", name); {
			case errors.Is(again, driver.ErrUnique):
				if c.in(name, c.Leader()).wantItems(items); err != nil && !errors.Is(err, driver.ErrOutcomeUnknown) {
					c.Errorf("%s exists after: %v", name, err)
				}
			case again != nil || err == nil:
				c.Errorf("the copy %s: %v; its name: %v", name, err, again)
			default:
				absent++
			}
			named++
			for _, n := range c.nodes {
				c.Eventually("no file of an unfinished copy", func() bool { return len(n.namedFiles()) == named })
			}
		}
		step := 23
		if testing.Short() {
			step = 220
		}
		for operations := 1; operations < 450; operations += step {
			name, leader := fmt.Sprint("copy", operations), c.Leader()
			client, result := c.Client(c.Follower().number), make(chan error, 1)
			go func() { result <- client.Control("database", "create", name, "from=template") }()
			leader.DieWithin(operations, operations%2 == 0)
			err := <-result
			leader.Start()
			settle(name, err)
		}
		if absent == 0 || absent == named-1 {
			c.Errorf("%d of %d copies are absent, which proves nothing", absent, named-1)
		}

		before := absent
		c.Network.Place(20*time.Millisecond, 0) // a node reads a Cancel only while a request lasts
		for after := 25 * time.Millisecond; after <= 100*time.Millisecond; after *= 2 {
			name := fmt.Sprint("cancelled", after.Milliseconds())
			client := c.Client(c.Leader().number)
			c.must(client.conn.Ping(c.Context())) // so that the cancellation meets the copy, not the handshake
			ctx, cancel := context.WithCancel(c.Context())
			time.AfterFunc(after, cancel)
			err := client.control(ctx, "database", "create", name, "from=template")
			if errors.Is(err, driver.ErrNoQuorum) {
				c.Errorf("the copy %s blames the cluster: %v", name, err)
			}
			settle(name, err)
		}
		if absent == before {
			c.Error("no cancellation has stopped a copy")
		}
		admin := c.Admin()
		c.Eventually("equal hashes", func() bool { return c.hasEqualHashes(admin) })
	})
}

// A copy has the settings that its source had together with the copied rows. The first copy is under way when they
// change and the second one waits for it. The source is dropped during the second.
func TestCopyHasSettingsOfItsRows(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		const items = 8
		c.createWithItems("template")
		template, admin := c.in("template", c.Node(1)), c.Client(1)
		for range items {
			c.must(template.Exec("insert into item(x) values(zeroblob(1000000))"))
		}
		c.Network.Place(20*time.Millisecond, 0)
		first := c.startWaiting(c.Context(), "database create first from=template")
		second := c.startWaiting(c.Context(), "database create second from=template")
		c.must(admin.Control("set", "sql.foreign_keys.template=off"))
		c.must(template.Exec("insert into item(x) values('late')"))
		c.must(<-first)
		c.must(admin.Control("database", "drop", "template"))
		c.must(<-second)
		for name, want := range map[string]string{"first": "[[8 1]]", "second": "[[9 0]]"} {
			got, err := c.in(name, c.Node(1)).Query("select count(*), foreign_keys from item, pragma_foreign_keys")
			if err != nil || fmt.Sprint(got) != want {
				c.Errorf("%s has %v, want %s: %v", name, got, want, err)
			}
		}
	})
}
