package whole

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// writePath is a form of a request that takes one of the paths of package store.
type writePath struct {
	name string
	// work is the length of a series that the statement counts.
	work          int
	inTransaction bool
}

var writePaths = []writePath{
	{"ordinary entry", 1, false}, {"entry with a budget", 500, false}, {"long script", 10000, false},
	{"commit", 1, true}, {"long commit", 10000, true},
}

// pathTest applies a rule to a path. Its write inserts or deletes the row id.
type pathTest struct {
	*stage
	writePath
	id int
}

const insertID, deleteID = "insert into item select %d where %s", "delete from item where id = %d and %s"

// write executes insertID or deleteID on the path.
func (p pathTest) write(ctx context.Context, c *Client, format, key string) error {
	work := fmt.Sprintf("(with recursive c(i) as (select 1 union all select i + 1 from c limit %d) "+
		"select count(*) from c)", p.work)
	requests := []driver.Request{{SQL: fmt.Sprintf(format, p.id, work), Key: key}}
	if p.inTransaction {
		requests = []driver.Request{{SQL: "begin"}, requests[0], {SQL: "commit"}}
	}
	for _, r := range requests {
		if _, err := c.execute(ctx, r); err != nil {
			if c.conn.Transaction() != driver.TxNone {
				err = errors.Join(err, c.Exec("rollback"))
			}
			return err
		}
	}
	return nil
}

func (p pathTest) expectRows(c *Client, want int64) {
	p.Helper()
	if got, err := c.Query(fmt.Sprint("select count(*) from item where id = ", p.id)); err != nil || got[0][0] != want {
		p.Errorf("%s: got %v rows (%v), want %d", p.name, got, err, want)
	}
}

// endWaiting calls end while the write waits for the lock. The write must fail without an effect.
func (p pathTest) endWaiting(ctx context.Context, c *Client, end func()) {
	p.Helper()
	blocker, done := p.in(p.database, p.Leader()), make(chan error)
	defer blocker.Close()
	p.must(blocker.Exec("begin immediate"))
	go func() { done <- p.write(ctx, c, insertID, "") }()
	time.Sleep(200 * time.Millisecond)
	end()
	time.Sleep(time.Second)
	p.must(blocker.Exec("commit"))
	if <-done == nil {
		p.Errorf("%s: the write has succeeded", p.name)
	}
	time.Sleep(time.Second)
	p.expectRows(blocker, 0)
}

// writeRules hold on every path. Each gets a new client at the leader.
var writeRules = []func(pathTest, *Client){
	pathTest.succeeds, pathTest.showsWhatFailed, pathTest.meetsFullDisk, pathTest.isCancelled, pathTest.timesOut,
	pathTest.losesRight,
}

func (p pathTest) succeeds(c *Client) {
	p.promptly(500*time.Millisecond, func() error { return p.write(p.Context(), c, insertID, "") })
	p.expectRows(c, 1)
}

// A read at the learner finds the row that has made a write of its session fail.
func (p pathTest) showsWhatFailed(c *Client) {
	second := p.ClientWith(driver.Config{Database: p.database, NoDiscovery: true}, 4)
	defer second.Close()
	p.must(p.write(p.Context(), c, insertID, ""))
	p.expectError(p.write(p.Context(), second, insertID, ""), "UNIQUE")
	p.expectRows(second, 1)
}

// A full disk refuses a new row, but neither a deletion nor the retry of a script with a key.
func (p pathTest) meetsFullDisk(c *Client) {
	// A node with little space waits for the mutex of its writer, which stops virtual time if that one sleeps.
	defer p.disks[4].delay.Store(p.disks[4].delay.Swap(0))
	key := ""
	if !p.inTransaction {
		key = fmt.Sprint(p.id)
	}
	p.must(p.write(p.Context(), c, insertID, key))
	for _, isShort := range []bool{false, true} {
		p.isShort.Store(isShort)
		time.Sleep(3 * time.Second)
		if key != "" {
			p.must(p.write(p.Context(), c, insertID, key))
		}
	}
	p.must(p.write(p.Context(), c, deleteID, ""))
	p.expectError(p.write(p.Context(), c, insertID, ""), "disk is full")
	p.isShort.Store(false)
	time.Sleep(3 * time.Second)
	p.expectRows(c, 0)
}

func (p pathTest) isCancelled(c *Client) {
	ctx, cancel := context.WithCancel(p.Context())
	p.endWaiting(ctx, c, cancel)
}

func (p pathTest) timesOut(c *Client) {
	ctx, cancel := context.WithTimeout(p.Context(), 500*time.Millisecond)
	defer cancel()
	p.endWaiting(ctx, c, func() {})
}

func (p pathTest) losesRight(admin *Client) {
	tenant := p.tenantAt(p.Leader())
	defer tenant.Close()
	p.endWaiting(p.Context(), tenant, func() { p.must(admin.Control("user", "remove", "app")) })
}

// Each rule holds on each path, in both execution versions that accept writes, whatever a minority does.
func TestRulesOfWritePaths(t *testing.T) {
	t.Parallel()
	for _, version := range []int{db.NewestExecution - 1, db.NewestExecution} {
		for _, members := range []string{"healthy", "voter down", "slow learner"} {
			if testing.Short() && (version < db.NewestExecution || members != "slow learner") {
				continue
			}
			t.Run(fmt.Sprint(version, " ", members), func(t *testing.T) {
				onStage(t, "shop", 0, func(s *stage) {
					s.must(s.in(s.database, s.Leader()).Exec("create table item(id integer primary key)"))
					for range db.NewestExecution - version {
						s.must(s.Admin().Control("upgrade", "back"))
					}
					time.Sleep(time.Second) // a voter that misses a downgrade needs a snapshot
					switch voter := s.voter(); members {
					case "voter down":
						s.Network.Cut(Apart(voter.number), 0)
						defer s.Network.Heal()
						time.Sleep(10 * time.Second)
					case "slow learner":
						s.disks[4].delay.Store(int64(30 * time.Millisecond))
						s.disks[4].left.Store(math.MaxInt64)
					}
					for i, path := range writePaths {
						for j, rule := range writeRules {
							client := s.in(s.database, s.Leader())
							rule(pathTest{s, path, 10*i + j}, client)
							client.Close()
						}
					}
				})
			})
		}
	}
}
