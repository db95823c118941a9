package whole

import (
	"database/sql"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// freeze makes a node silent for its peers and its clients until the network is healed.
func (n *Node) freeze() {
	n.cluster.Network.Cut(func(from, to int) bool { return from == n.number || to == n.number }, 0)
}

// freezeBriefly makes a node silent for long enough that requests could leave it, but not until streams time out.
func (n *Node) freezeBriefly() {
	n.freeze()
	time.AfterFunc(1300*time.Millisecond, n.cluster.Network.Heal)
}

// startingWith returns all nodes, one of them first.
func (c *Cluster) startingWith(first *Node) []*Node {
	return append([]*Node{first}, slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return n == first })...)
}

// inClusters runs each scenario on its own cluster.
func inClusters(t *testing.T, o Options, scenarios map[string]func(*Cluster)) {
	t.Parallel()
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Start(t, o, scenario)
		})
	}
}

func (c *Cluster) expectWithin(what string, took, limit time.Duration) {
	c.Helper()
	if c.Logf("%s took %v", what, took); took > limit {
		c.Errorf("the limit is %v\n%s", limit, c.History.Around(time.Since(c.History.begun), ""))
	}
}

// excessOfElection waits for the successor of a leader, and returns by how much that took longer than usual. A split
// vote costs another timeout, which no client can avoid.
func (c *Cluster) excessOfElection(former *Node, usual time.Duration) time.Duration {
	begun := time.Now()
	c.Eventually("successor", func() bool { return c.Leader() != former })
	return max(0, time.Since(begun)-usual)
}

var singleRequests = []operation{
	(*application).read, (*application).readLinearizably, (*application).ping, (*application).prepare, writeOf(1),
}

func TestPauseAfterFaultOfLeader(t *testing.T) {
	const ms = time.Millisecond
	scenario := func(election, limit time.Duration, more operation, fault func(*application, *Node)) func(*Cluster) {
		return func(c *Cluster) {
			leader := c.Leader()
			a := c.application(driver.Config{}, c.startingWith(leader)...)
			pause := a.longestPause(func() {
				fault(a, leader)
				limit += c.excessOfElection(leader, election)
			}, append([]operation{more}, singleRequests...)...)
			c.expectWithin("the slowest call", pause, limit)
		}
	}
	transact := (*application).transact
	freeze := func(_ *application, n *Node) { n.freeze() }
	cut := func(sent, received bool) func(*application, *Node) {
		return func(_ *application, n *Node) {
			n.cluster.Network.Cut(func(from, to int) bool {
				return Apart(n.number)(from, to) && (sent && from == n.number || received && to == n.number)
			}, 0)
		}
	}
	inClusters(t, Options{}, map[string]func(*Cluster){
		"killed": scenario(300*ms, 400*ms, transact, func(a *application, n *Node) { a.reset(n); n.Kill() }),
		// The simulated network has no kernel that confirms data, so this is also a loss of power.
		"frozen":      scenario(300*ms, 700*ms, transact, freeze),
		"large write": scenario(300*ms, 700*ms, writeOf(100_000), freeze),
		"cut off":     scenario(300*ms, 700*ms, transact, cut(true, true)),
		"mute":        scenario(300*ms, 700*ms, transact, cut(true, false)),
		// The followers hear its heartbeats until it steps down, after six election timeouts.
		"deaf": scenario(1200*ms, 1400*ms, transact, cut(false, true)),
	})
}

func TestPauseAtFrozenNode(t *testing.T) {
	const limit = 700 * time.Millisecond
	inClusters(t, Options{}, map[string]func(*Cluster){
		"follower": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			c.expectWithin("the slowest call", a.longestPause(c.Follower().freeze, singleRequests...), limit)
		},
		"balancer": func(c *Cluster) {
			a, nodes := c.application(driver.Config{Addresses: []string{"balancer:1"}, NoDiscovery: true}), c.Nodes()
			var turn atomic.Int64
			turn.Store(int64(c.Follower().number - 1))
			a.route = func(string) string { return nodes[(turn.Add(1)-1)%3].Address() }
			a.timed((*application).read)
			c.Follower().freeze()
			c.expectWithin("a read", a.timed((*application).read), limit)
		},
		"other connections": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			idle, err := a.Conn(c.Context())
			c.must(err)
			defer idle.Close()
			a.timed((*application).read)
			c.Follower().freeze()
			a.timed((*application).read)
			begun := time.Now()
			_, err = idle.ExecContext(c.Context(), "insert into t values(1); insert into t values(2)")
			c.must(err)
			c.expectWithin("a script", time.Since(begun), 50*time.Millisecond)
		},
		"first statement": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			a.timed((*application).read)
			c.Follower().freeze()
			begun := time.Now()
			c.must(a.begin(nil, "insert into t values(1)").Commit())
			c.expectWithin("a transaction", time.Since(begun), limit)
		},
		"first statement of an adapted transaction": func(c *Cluster) {
			_, err := c.Leader().Control("set", "sql.transactions=always-concurrent")
			c.must(err)
			a := c.application(driver.Config{TxLock: driver.TxLockImmediate}, c.Follower())
			tx, err := a.BeginTx(c.Context(), nil)
			c.must(err)
			c.Follower().freeze()
			begun := time.Now()
			_, err = tx.Exec("insert into t values(1)")
			c.must(err)
			c.must(tx.Commit())
			c.expectWithin("a transaction", time.Since(begun), limit)
		},
		"write behind a lock that ends": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			a.timed((*application).read)
			holder := c.application(driver.Config{}, c.Leader()).begin(nil, "insert into t values(1)")
			c.Follower().freeze()
			committed := make(chan error, 1)
			time.AfterFunc(time.Second, func() { committed <- holder.Commit() })
			c.expectWithin("the write after the commit", a.timed(writeOf(1))-time.Second, limit)
			c.must(<-committed)
		},
		"repeated transaction": func(c *Cluster) {
			leader := c.Leader()
			tx := c.application(driver.Config{RepeatTransactions: true}, leader).begin(nil, "insert into t values(1)")
			leader.freeze()
			c.excessOfElection(leader, 0)
			begun := time.Now()
			c.must(tx.Commit())
			c.expectWithin("the commit", time.Since(begun), limit)
		},
	})
}

func TestSilentMemberWithLock(t *testing.T) {
	inClusters(t, Options{Nodes: 2, Learners: 1}, map[string]func(*Cluster){
		"loses it to a writer": func(c *Cluster) {
			other := c.application(driver.Config{}, c.Leader())
			tx := c.application(driver.Config{}, c.Node(2)).begin(nil, "insert into t values(1)")
			c.Node(2).freeze()
			c.expectWithin("another write", other.timed(writeOf(1)), 1500*time.Millisecond)
			begun := time.Now()
			if err := tx.Commit(); !driver.IsOutage(err) || !strings.Contains(err.Error(), "connection to the") {
				c.Errorf("the commit of the lost transaction returns %v", err)
			}
			c.expectWithin("its error", time.Since(begun), 700*time.Millisecond)
		},
		"reports the loss of a mutex": func(c *Cluster) {
			other := c.application(driver.Config{}, c.Leader())
			tx := c.application(driver.Config{TxLock: driver.TxLockImmediate}, c.Node(2)).begin(nil, "select * from t")
			c.Node(2).freeze()
			other.timed(writeOf(1))
			if err := tx.Commit(); !driver.IsOutage(err) {
				c.Errorf("the commit of the lost transaction returns %v", err)
			}
		},
		"loses it to a writer of the same pool": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Node(2))
			idle, err := a.Conn(c.Context())
			c.must(err)
			defer a.begin(nil, "insert into t values(1)").Rollback()
			c.must(idle.Close())
			c.Node(2).freeze()
			c.expectWithin("another write", a.timed(writeOf(1)), 1500*time.Millisecond)
		},
		"keeps it if it is distant": func(c *Cluster) {
			c.Network.Place(1200*time.Millisecond, 0)
			time.Sleep(10 * time.Second)
			other := c.application(driver.Config{}, c.Leader())
			tx := c.application(driver.Config{}, c.Node(2)).begin(nil, "insert into t values(1)")
			committed := make(chan error, 1)
			time.AfterFunc(3*time.Second, func() { committed <- tx.Commit() })
			other.timed(writeOf(1))
			c.must(<-committed)
		},
	})
}

// A request that would fail at another node waits for its own, which returns.
func TestDelayBecomesNoError(t *testing.T) {
	outlast := func(c *Cluster, tx *sql.Tx) {
		c.Follower().freezeBriefly()
		c.must(tx.QueryRow("select count(*) from t").Scan(new(int)))
		c.must(tx.Commit())
	}
	// Unlike a paused process, the silent node notices that it has no leader, and would end its relays itself.
	patient := func(_ int, config *db.Config) { config.NoLeaderWait = 5 * time.Second }
	inClusters(t, Options{Configure: patient}, map[string]func(*Cluster){
		"transaction": func(c *Cluster) {
			outlast(c, c.application(driver.Config{}, c.Follower()).begin(nil, "insert into t values(1)"))
		},
		"read-only transaction": func(c *Cluster) {
			outlast(c, c.application(driver.Config{}, c.Follower()).begin(&sql.TxOptions{ReadOnly: true}, "select 1"))
		},
		"transaction of a reader": func(c *Cluster) {
			token, err := c.Leader().Control("user", "add", "ann", "role=read")
			c.must(err)
			c.Follower().Exec("create table t(v)")
			config := driver.Config{Token: token[0][0].(string), Addresses: []string{c.Follower().Address()}}
			a := &application{DB: sql.OpenDB(c.Connector(config)), cluster: c}
			defer a.Close()
			outlast(c, a.begin(nil, "select 1"))
		},
		"commit": func(c *Cluster) {
			tx := c.application(driver.Config{}, c.Follower()).begin(nil, "insert into t values(1)")
			c.Follower().freezeBriefly()
			c.must(tx.Commit())
		},
		"commit after reads at a replaced leader": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Leader())
			tx := a.begin(nil, "select count(*) from t")
			c.Leader().freezeBriefly()
			c.must(tx.Commit())
			a.timed((*application).transact)
		},
		"write behind a lock": func(c *Cluster) {
			a := c.application(driver.Config{WaitTimeout: 800 * time.Millisecond}, c.Follower())
			a.timed((*application).read)
			holder := c.application(driver.Config{}, c.Leader()).begin(nil, "insert into t values(1)")
			c.Follower().freezeBriefly()
			if _, err := writeOf(1)(a); !errors.Is(err, driver.ErrBusy) {
				c.Errorf("the write returns %v", err)
			}
			c.must(holder.Commit())
		},
		"rows that are not kept for a retry": func(c *Cluster) {
			a, silent := c.application(driver.Config{}, c.Follower()), c.Follower()
			a.timed((*application).read)
			holder := c.application(driver.Config{}, c.Leader()).begin(nil, "insert into t values(1)")
			committed := make(chan error, 1)
			time.AfterFunc(100*time.Millisecond, func() { // the write waits at the leader
				silent.freezeBriefly()
				committed <- holder.Commit()
			})
			c.must(a.QueryRow("insert into t values(2) returning zeroblob(1100000)").Scan(new([]byte)))
			c.must(<-committed)
		},
		"script": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			a.timed((*application).read)
			c.Follower().freezeBriefly()
			_, err := a.Exec("insert into t values(1); insert into t values(2)")
			c.must(err)
		},
		"half an answer": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			const twenty = "with s(n) as (select 1 union select n+1 from s limit 20) "
			rows, err := a.Query(twenty + "select zeroblob(50000) from s")
			c.must(err)
			a.timed((*application).read)
			c.Follower().freezeBriefly()
			begun, count, left := time.Now(), 0, make(chan error, 1)
			go func() { left <- a.Ping() }()
			for rows.Next() {
				count++
			}
			if c.must(<-left); rows.Err() != nil || count != 20 || time.Since(begun) < time.Second {
				c.Errorf("%d rows after %v: %v", count, time.Since(begun), rows.Err())
			}
		},
	})
}

// Each scenario delays requests for long enough that they could move, and none does.
func TestWaitCausesNoMove(t *testing.T) {
	stays := func(a *application, took time.Duration, questions int64) {
		a.cluster.Helper()
		if took < 700*time.Millisecond || a.moves.Load() > 0 || a.questions.Load() > questions {
			a.cluster.Errorf("%d moves and %d questions in %v", a.moves.Load(), a.questions.Load(), took)
		}
	}
	outlast := func(a *application, questions int64) {
		a.timed((*application).read)
		a.cluster.Follower().freezeBriefly()
		stays(a, a.timed((*application).read), questions)
	}
	// Virtual time stops while SQLite computes, so a long query is one that arrives late.
	longQuery := func(c *Cluster, meanwhile func()) {
		a := c.application(driver.Config{Level: driver.LevelSession}, c.Follower()) // so that it needs no peer
		a.onSend = func(frame *sqlpb.ClientFrame) {
			if frame.GetExecute() != nil && a.moves.Load() == 0 {
				meanwhile()
			}
		}
		// It keeps asking whether the disk hangs, each time after a further quarter of its age.
		took := a.timed((*application).read)
		stays(a, took, 4+int64(math.Log(took.Seconds())/math.Log(1.25)))
	}
	inClusters(t, Options{}, map[string]func(*Cluster){
		"long query during an election": func(c *Cluster) {
			longQuery(c, func() {
				c.Leader().Kill()
				time.Sleep(10 * time.Second)
			})
		},
		"long query at a node that loses its peers": func(c *Cluster) {
			longQuery(c, func() {
				time.Sleep(1500 * time.Millisecond)
				c.Network.Cut(Apart(c.Follower().number), 0)
				time.Sleep(800 * time.Millisecond)
			})
		},
		"overload": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			saturate := func() { c.Network.limitUplinks(2_000_000, 50*time.Millisecond) }
			stays(a, a.longestPause(saturate, slices.Repeat([]operation{writeOf(100_000)}, 12)...), 12)
		},
		"slow upload": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			c.Network.Place(0, 100*time.Millisecond) // for each segment
			stays(a, a.timed(writeOf(1<<20)), 8)
		},
		"distant client": func(c *Cluster) {
			a := c.application(driver.Config{NoDiscovery: true, Target: driver.TargetAny}, c.Nodes()...)
			c.Network.Place(0, 800*time.Millisecond)
			stays(a, a.timed((*application).transact), 0)
		},
		"distant members": func(c *Cluster) {
			c.Network.Place(800*time.Millisecond, 0)
			time.Sleep(30 * time.Second)
			a := c.application(driver.Config{}, c.Follower())
			stays(a, a.timed(writeOf(1))+a.timed((*application).transact)+a.timed(writeOf(1)), 8)
		},
		"local reader": func(c *Cluster) {
			outlast(c.application(driver.Config{Level: driver.LevelLocal}, c.Follower()), 0)
		},
		"discover=false": func(c *Cluster) {
			a := c.application(driver.Config{NoDiscovery: true}, c.Follower())
			if outlast(a, 0); a.dials.Load() != 1 {
				c.Errorf("%d attempts to connect", a.dials.Load())
			}
		},
		"nodes without the verb": func(c *Cluster) {
			a := c.application(driver.Config{}, c.Follower())
			a.onSend = func(frame *sqlpb.ClientFrame) {
				if control := frame.GetControl(); control != nil {
					control.Verb = "unknown"
				}
			}
			outlast(a, 1)
		},
	})
}

func TestIdlePoolSendsNothing(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		a := c.application(driver.Config{}, c.Nodes()...)
		a.longestPause(func() {}, singleRequests...)
		time.Sleep(time.Second)
		var packets atomic.Int64
		c.Network.Cut(func(from, _ int) bool { return from == 0 && packets.Add(1) > 0 }, 0)
		if time.Sleep(10 * time.Second); packets.Load() > 0 || a.questions.Load() > 0 {
			c.Errorf("%d packets and %d questions", packets.Load(), a.questions.Load())
		}
		c.Network.Heal()
	})
}

// The address that the leader advertises drops all packets. The DSN has another one, which a later request uses.
func TestFollowingLeaderDelaysNoRequest(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		private, follower := c.Leader().Address(), c.Follower().Address()
		a := c.application(driver.Config{Addresses: []string{follower, "public:1"}})
		a.route = func(address string) string {
			return map[string]string{follower: follower, "public:1": private, private: "127.0.0.1:4099"}[address]
		}
		for range 3 {
			c.expectWithin("a transaction", a.timed((*application).transact), 60*time.Millisecond)
			time.Sleep(50 * time.Millisecond)
		}
		conn, err := a.Conn(c.Context())
		c.must(err)
		defer conn.Close()
		c.must(conn.Raw(func(raw any) error {
			if at := raw.(*driver.Conn).Address(); at != "public:1" {
				c.Errorf("the session is at %s", at)
			}
			return nil
		}))
	})
}

// A node that wakes up relays the abandoned request under the id of its session, which ends any other stream with that
// id. So a transaction must not run in that session.
func TestAbandonedSessionIsNotResumed(t *testing.T) {
	t.Parallel()
	Start(t, Options{}, func(c *Cluster) {
		silent := c.Follower()
		a := c.application(driver.Config{}, silent)
		a.timed((*application).read)
		silent.freezeBriefly()
		tx := a.begin(nil, "insert into t values(1)")
		time.Sleep(3 * time.Second)
		c.must(tx.Commit())
		if a.questions.Load() == 0 || a.moves.Load() > 0 {
			c.Errorf("after %d questions, the session was resumed %d times", a.questions.Load(), a.moves.Load())
		}
	})
}
