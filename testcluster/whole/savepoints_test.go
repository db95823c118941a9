package whole

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

func (c *Cluster) execute(conn *driver.Conn, text string) error {
	_, err := collect(conn.Execute(c.Context(), driver.Request{SQL: text}))
	return err
}

// A program that begins with SAVEPOINT never sends a plain ROLLBACK. Its own statements end a lost transaction.
func TestSavepointEndsLostTransaction(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		c.Leader().Exec("CREATE TABLE a(n)")
		for _, at := range []func() *Node{c.Leader, c.Follower} {
			leader, conn := c.Leader(), c.ClientWith(driver.Config{Addresses: []string{at().Address()}}).conn
			c.must(c.execute(conn, "SAVEPOINT s; INSERT INTO a VALUES (1); SAVEPOINT nested"))
			leader.Kill()
			for _, text := range []string{"ROLLBACK TO nested", "ROLLBACK TO s; INSERT INTO a VALUES (2)", "ROLLBACK TO s; RELEASE s"} {
				if err := c.execute(conn, text); !errors.Is(err, driver.ErrNoQuorum) {
					c.Errorf("%s: %v", text, err)
				}
			}
			results, err := collect(conn.Execute(c.Context(), driver.Request{SQL: "SELECT n FROM a", Level: driver.LevelStrong}))
			if err != nil || len(results[0].rows) > 0 {
				c.Errorf("afterwards, the results are %v (%v)", results, err)
			}
			leader.Start()
		}
	})
}

// A read-only transaction answers as one whose savepoints SQLite executes.
func TestSavepointsOfReader(t *testing.T) {
	Run(t, Options{Seed: 1}, func(c *Cluster) {
		reader, writer := c.Client(c.Follower().number).conn, c.Client(c.Leader().number).conn
		c.must(reader.BeginTransaction(c.Context(), driver.TxOptions{ReadOnly: true}))
		c.must(writer.BeginTransaction(c.Context(), driver.TxOptions{}))
		beyondLimit := slices.Repeat([]string{strings.Repeat("SAVEPOINT s;", 100)}, 101)
		for _, text := range append([]string{
			"RELEASE a", "SAVEPOINT a; SELECT 1; SAVEPOINT b; -- twice\nSAVEPOINT [A]; ", "RELEASE a", "ROLLBACK TO b", "ROLLBACK TO b",
			"ROLLBACK TO a", "RELEASE b", "RELEASE a", "ROLLBACK TO a", "SAVEPOINT",
		}, beyondLimit...) {
			if got, want := c.execute(reader, text), c.execute(writer, text); fmt.Sprint(got) != fmt.Sprint(want) {
				c.Errorf("%.40s: %v, want %v", text, got, want)
			}
		}
		c.must(errors.Join(reader.Commit(c.Context()), writer.Rollback(c.Context())))
	})
}
