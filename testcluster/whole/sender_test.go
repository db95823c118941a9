package whole

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/sqlite"
)

// senderAt returns the Sender of a command at some nodes. Its file has the table restored, and needs the given number
// of pieces.
func (c *Cluster) senderAt(pieces int, nodes ...int) *restore.Sender {
	path := filepath.Join(c.TempDir(), "file")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	c.must(err)
	create := fmt.Sprintf("create table restored as select zeroblob(%d)", (pieces-1)*restore.MaxPiece)
	c.must(errors.Join(conn.Exec(create), conn.Close()))
	file, err := restore.Options{}.Prepare(c.Context(), path, path+".prepared")
	c.must(err)
	return &restore.Sender{Control: control.New(c.Client(nodes...).conn.Control).Visit, File: file}
}

func (c *Cluster) expectTables(want string) {
	c.Helper()
	got, err := c.Admin().Query("select name from sqlite_schema where name not like '%rsqld%'")
	if err != nil || fmt.Sprint(got) != want {
		c.Errorf("the tables are %v, want %s: %v", got, want, err)
	}
}

func TestSenderOutlastsLeaders(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		faults := []func(*Node){(*Node).freezeBriefly, (*Node).Stop, (*Node).Kill}
		sender := c.senderAt(len(faults) + 1)
		sender.Sent = func(int64) {
			if len(faults) == 0 {
				return
			}
			leader := c.Leader()
			faults[0](leader)
			if faults = faults[1:]; !leader.Up() {
				leader.Start()
			}
		}
		_, err := sender.Send(c.Context())
		c.must(err)
		c.expectTables("[[restored]]")
	})
}

// A command that sleeps until the cluster has discarded its upload ends. Another one continues an upload that exists.
func TestSenderEndsAfterDiscardedUpload(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		sleeper := c.senderAt(3)
		interrupted, repeated := *sleeper, *sleeper
		sleeper.Sent = func(int64) {
			sleeper.Sent = nil
			time.Sleep(11 * time.Minute)
			c.Node(1).Exec("create table later(x)")
		}
		for range 2 { // a caller may retry
			if _, err := sleeper.Send(c.Context()); !errors.Is(err, restore.ErrDiscarded) {
				c.Errorf("the restore ends with %v", err)
			}
		}
		c.expectTables("[[later]]")

		ctx, cancel := context.WithCancel(c.Context())
		interrupted.Sent = func(int64) { cancel() }
		if _, err := interrupted.Send(ctx); !errors.Is(err, driver.ErrCancelled) {
			c.Errorf("the interrupted restore ends with %v", err)
		}
		pieces := 0
		repeated.Sent = func(int64) { pieces++ }
		if _, err := repeated.Send(c.Context()); err != nil || pieces != 2 {
			c.Errorf("the repeated restore sends %d of 3 pieces: %v", pieces, err)
		}
		c.expectTables("[[restored]]")
	})
}

// The leader executes a relayed restore, and its answer is lost. After any other error than an unknown outcome, a
// client may repeat the restore, which would erase the writes in between.
func TestRelayedRestoreLosesItsAnswer(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		sender, result := c.senderAt(1, 2), make(chan error, 1)
		var release func()
		sender.Sent = func(int64) { release = c.holdWriteLock() } // only the last step waits for it
		go func() {
			_, err := sender.Send(c.Context())
			result <- err
		}()
		time.Sleep(time.Second)
		c.quiet()
		c.Network.Cut(Between(1, 2), 0)
		release()
		c.Eventually("restore", func() bool { return c.Client(1).Exec("select 1 from restored") == nil })
		c.Node(1).Exec("create table later(x)")
		c.Node(1).Kill()
		if err := <-result; !errors.Is(err, driver.ErrOutcomeUnknown) {
			c.Errorf("the restore ends with %v", err)
		}
		c.expectTables("[[restored] [later]]")
	})
}
