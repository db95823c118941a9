package whole

import (
	"errors"
	"testing"
	"time"
)

// TestIDsFollowCommits proves that a later insert waits for a transaction that only the setting has made concurrent,
// and that the transaction has a conflict if the insert does not wait long enough.
func TestIDsFollowCommits(t *testing.T) {
	t.Parallel()
	const keyed, hidden = "insert into event(a) values(1)", "insert into note values(1)"
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		c.Leader().Exec("create table event(id integer primary key, a); create table note(a)")
		other := c.Admin()
		for _, test := range []struct {
			setting, begin, otherBegin, insert string
			pause                              time.Duration
			waits, conflicts                   bool
		}{
			{"always-concurrent", "begin immediate", "begin", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", concurrent, keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "begin exclusive", keyed, lease / 2, false, true},
			{"always-concurrent", "begin", "begin", keyed, 2 * lease, false, true},
			{"always-concurrent", "begin", "", keyed, 2 * lease, false, true},
			{"concurrent", "begin", "begin", keyed, lease / 2, true, false},
			{"always-concurrent", "begin", "begin", hidden, lease / 2, false, false},
			{"always-concurrent", "begin", "begin", "insert into event values(-abs(random()), 1)",
				lease / 2, false, false},
			{"always-concurrent", concurrent, concurrent, keyed + " returning id", lease / 2, false, false},
		} {
			c.setTransactions(test.setting)
			for _, n := range []*Node{c.Leader(), c.Follower()} {
				client, ended := c.Client(n.number), make(chan error, 1)
				c.must(errors.Join(client.Exec(test.begin), client.Exec(test.insert)))
				go func() {
					if test.otherBegin == "" {
						ended <- other.Exec(test.insert)
						return
					}
					_, err := other.within(c.Context(), other.conn.Commit, test.otherBegin, test.insert)
					ended <- err
				}()
				time.Sleep(test.pause)
				waits := len(ended) == 0
				err := client.Exec("commit")
				if waits != test.waits || isConflict(err) != test.conflicts || err != nil && !test.conflicts {
					c.Errorf("%+v at %v: the other insert waits: %t, and the commit returns %v", test, n, waits, err)
				}
				c.must(<-ended)
			}
		}
	})
}
