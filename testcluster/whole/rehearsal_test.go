package whole

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/sqlite"
)

// fillLarge is a long write that adds 200 rows in about 50 pages. It takes stage.pace on each node.
const fillLarge = "insert into large with recursive c(i) as (select 1 union all select i + 1 from c where i < 10000) " +
	"select randomblob(1000), unixepoch('subsec') from c where i <= 200"

// longForms contains fillLarge as a script and as a transaction.
var longForms = map[string][]driver.Request{
	"script":      {{SQL: fillLarge, Heavy: true}},
	"transaction": {{SQL: "begin"}, {SQL: fillLarge}, {SQL: "commit"}},
}

// migration is fillLarge with a change of the schema.
var migration = driver.Request{SQL: "create table added(a); " + fillLarge, Atomic: true, Heavy: true}

// stage is a cluster of three voters and a learner with the databases default and shop, a change feed and an archive.
type stage struct {
	*Cluster
	// database has the table large, and other is the other one.
	database, other string
	store           archive.Store
	// Each node delays its next writes to the log of database, as many as left says. It refuses them if it is full.
	disks [6]struct {
		left, delay atomic.Int64
		full        atomic.Bool
	}
	// isShort makes all nodes report that only a part of their reserve is free.
	isShort atomic.Bool
}

// onStage runs a test after which the table large must have so many rows, and all nodes the same feed.
func onStage(t *testing.T, database string, rows int, test func(*stage)) {
	s := &stage{database: database, other: "shop", store: archive.Directory(t.TempDir())}
	if database == s.other {
		s.other = driver.DefaultDatabase
	}
	Run(t, Options{Nodes: 4, Learners: 1, Databases: []string{"shop"}, Configure: s.configure}, func(c *Cluster) {
		s.Cluster = c
		c.must(c.Admin().Control("set", "changes.keep=1h"))
		client := s.in(database, c.Leader())
		c.must(client.Exec("create table large(a, at); create table small(a)"))
		c.must(s.in(s.other, c.Leader()).Exec("create table small(a)"))
		from := client.conn.Index()
		time.Sleep(time.Second)
		test(s)
		s.pace(0, c.nodes...)
		time.Sleep(2 * time.Second)
		c.allReady("at the end")
		s.compareFeeds(from, rows)
	})
}

func (s *stage) configure(node int, config *db.Config) {
	inner, d := db.MachineOf(config).SQLFault, &s.disks[node]
	config.Archive = s.store
	space, reserve := db.MachineOf(config).DiskSpace, cmp.Or(config.DiskReserve, db.DefaultDiskReserve)
	db.MachineOf(config).DiskSpace = func() (free, size int64, err error) {
		free, size, err = space()
		if s.isShort.Load() {
			free = reserve / 3
		}
		return free, size, err
	}
	db.MachineOf(config).SQLFault = func(op sqlite.FaultOp, file string, offset int64, n int) int {
		isOwn := strings.HasSuffix(file, "-wal") && filepath.IsAbs(file) == (s.database == "shop")
		if op == sqlite.FaultWrite && isOwn && d.left.Add(-1) >= 0 {
			if time.Sleep(time.Duration(d.delay.Load())); d.full.Load() {
				return sqlite.CodeFull
			}
		}
		return inner(op, file, offset, n)
	}
}

// pace sets how long the next execution of fillLarge takes on some nodes.
func (s *stage) pace(d time.Duration, nodes ...*Node) {
	const writes = 100
	for _, n := range nodes {
		s.disks[n.number].delay.Store(int64(d / writes))
		s.disks[n.number].left.Store(writes)
	}
}

// in returns a client of a database with linearizable reads.
func (s *stage) in(database string, n *Node) *Client {
	return s.ClientWith(driver.Config{Database: database, Level: driver.LevelLinearizable}, n.number)
}

// tenant returns a client of the user app, who may write in the database.
func (s *stage) tenant() *Client { return s.tenantAt(s.voter()) }

func (s *stage) tenantAt(n *Node) *Client {
	admin := s.Client(s.Leader().number)
	results, err := collect(admin.conn.Control(s.Context(), "user", "add", "app", "database="+s.database))
	s.must(err)
	time.Sleep(time.Second)
	config := driver.Config{Token: results[0].rows[0][0].(string), Addresses: []string{n.Address()}}
	client := s.newClient(driver.Config{Database: s.database})
	client.connector = s.Connector(config)
	client.open()
	return client
}

// voter returns a voter that does not lead.
func (s *stage) voter() *Node { return s.Node(s.Leader().number%3 + 1) }

func (s *stage) compareFeeds(from uint64, rows int) {
	s.must(s.in(s.database, s.Leader()).Exec("create table the_end(a)"))
	var first []string
	for _, n := range s.running() {
		client := s.in(s.database, n)
		if got, err := client.Query("select count(*) from large"); fmt.Sprint(got) != fmt.Sprintf("[[%d]]", rows) {
			s.Errorf("%v has %v rows, want %d: %v", n, got, rows, err)
		}
		var feed []string
		for change, err := range client.conn.Changes(s.Context(), from) {
			if s.must(err); strings.Contains(change.SQL, "the_end") {
				break
			} else if change.Table == "large" {
				feed = append(feed, fmt.Sprintf("%d %t %x", change.Index, change.Last, change.After))
			}
		}
		if first == nil {
			first = feed
		}
		if text := difference(first, feed); text != "" || len(feed) != rows {
			s.Errorf("the feed of %v has %d rows: %.300s", n, len(feed), text)
		}
	}
}

// expectOutcomes checks the counts of adopted, discarded and missed rehearsals.
func (s *stage) expectOutcomes(want string, nodes ...*Node) {
	s.Helper()
	for _, n := range nodes {
		s.Until("the outcomes of the long writes", func() error {
			var counts []float64
			for _, family := range n.db.Metrics() {
				for _, v := range family.Values {
					if family.Name == "rsqld_long_writes_total" {
						counts = append(counts, v.Number)
					}
				}
			}
			if fmt.Sprint(counts) != want {
				return fmt.Errorf("%v has adopted, discarded and missed %v, want %s", n, counts, want)
			}
			return nil
		})
	}
}

const adopted, discarded, missed = "[1 0 0]", "[0 1 0]", "[0 0 1]"

// promptly fails the test unless f succeeds within a time.
func (s *stage) promptly(limit time.Duration, f func() error) {
	s.Helper()
	began := time.Now()
	if err := f(); err != nil || time.Since(began) > limit {
		s.Errorf("%v after %v", err, time.Since(began))
	}
}

func (s *stage) expectError(err error, want string) {
	s.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		s.Errorf("got %v, want %q", err, want)
	}
}

// shown returns the long write that the status shows.
func (s *stage) shown() control.LongWrite {
	s.Helper()
	survey, err := control.New(s.Admin().conn.Control).Survey(s.Context())
	s.must(err)
	list := survey.Nodes[s.Leader().number-1].LongWrites
	if len(list) != 1 || list[0].Database != s.database || list[0].Steps == 0 || !survey.Well {
		s.Fatalf("the status shows %+v and %v", list, survey.Warnings)
	}
	return list[0]
}

// A tenant's write outlasts all default timeouts. Meanwhile only the writers of its database wait, and the archive does
// not have it.
func TestLongWriteDelaysOnlyItsWriters(t *testing.T) {
	long(t)
	t.Parallel()
	for form, database := range map[string]string{"script": "default", "transaction": "shop"} {
		t.Run(form, func(t *testing.T) {
			onStage(t, database, 200, func(s *stage) {
				client, reader, neighbour := s.tenant(), s.in(database, s.Node(4)), s.in(s.other, s.voter())
				s.pace(35*time.Second, s.nodes...)
				done, stages := client.background(longForms[form]...)
				time.Sleep(time.Second)
				during := time.Now()
				s.ClientWith(driver.Config{Database: database, Timeout: time.Second}).refusedAsBusy("in the database")
				impatient := s.ClientWith(driver.Config{Timeout: time.Second})
				s.expectError(impatient.control(s.Context(), "set", "databases.max=9"), "`rsqld cancel "+s.shown().Session)
				for ; len(done) == 0; time.Sleep(time.Second) {
					s.promptly(100*time.Millisecond, func() error {
						return errors.Join(reader.Exec("select * from large"), neighbour.Exec("insert into small values(1)"))
					})
				}
				if s.must(<-done); len(*stages) < 30 {
					s.Errorf("the client has seen the progress %q", *stages)
				}
				s.expectOutcomes(adopted, s.nodes...)
				time.Sleep(archiveDelay)
				if early, late := s.restoredSize(during), s.restoredSize(time.Time{}); late-early < 200_000 {
					s.Errorf("the archive has %d bytes during the write, and %d after it", early, late)
				}
			})
		})
	}
}

// restoredSize returns the size of a backup of the database at a moment of the archive.
func (s *stage) restoredSize(at time.Time) int64 {
	histories, err := archive.Read(s.Context(), s.store)
	s.must(err)
	restorer := archive.Restorer{
		Store: s.store, Program: db.ArchiveProgram(nil), Dir: s.TempDir(), Logger: slog.New(slog.DiscardHandler),
	}
	restored, err := offline.RestoreArchive(s.Context(), &restorer, &histories[0], archive.Target{Time: at})
	s.must(err)
	defer func() { s.must(restored.Close()) }()
	d, _ := restored.Lookup(s.database)
	backup, err := restored.Export(s.Context(), d, func(string) {})
	s.must(err)
	defer func() { s.must(backup.Close()) }()
	return backup.Bytes
}

// Each of these ends a tenant's long write on all nodes, without an entry.
func TestLongWriteIsEnded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		database string
		request  driver.Request
		end      func(*stage) error
		want     string
	}{
		"cancel": {"shop", migration, func(s *stage) error {
			return s.Admin().Control("cancel", s.shown().Session)
		}, "cancelled"},
		"a waiting writer": {"shop", longForms["script"][0], func(s *stage) error {
			return s.in("shop", s.Leader()).Exec("insert into small values(1)")
		}, "while others waited to write"},
		"a setting": {"shop", migration, func(s *stage) error {
			s.ClientWith(driver.Config{Database: "shop", Timeout: 2 * time.Second}).refusedAsBusy("during a migration")
			return s.Admin().Control("set", "databases.max=9")
		}, "a command of the operator waited"},
		"a new user": {"default", migration, func(s *stage) error {
			return s.Admin().Control("user", "add", "ann")
		}, "a command of the operator waited"},
		"a consistency check": {"default", migration, func(s *stage) error {
			return s.Admin().Control("verify")
		}, "a command of the operator waited"},
		"VACUUM": {"shop", migration, func(s *stage) error {
			return s.in("shop", s.voter()).Exec("vacuum")
		}, "a command of the operator waited"},
		"a lower role": {"shop", migration, func(s *stage) error {
			return s.Admin().Control("user", "set", "app", "role=read")
		}, "unknown"}, // its sessions are closed
		"a revocation in default": {"default", migration, func(s *stage) error {
			return s.Admin().Control("user", "revoke", "leaked")
		}, "lost rights"},
		"the leader's disk": {"shop", migration, func(s *stage) error { return s.fill(s.Leader()) }, "disk is full"},
		"the disks of a majority": {"shop", migration, func(s *stage) error {
			return errors.Join(s.fill(s.voter()), s.fill(s.Node(s.voter().number%3+1)))
		}, "disk is full: node"},
	} {
		if testing.Short() && name != "cancel" && name != "a revocation in default" && name != "the leader's disk" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			onStage(t, test.database, 0, func(s *stage) {
				s.must(s.Admin().Control("set", "sql.transaction_time=2s"))
				s.must(s.Admin().Control("user", "add", "leaked"))
				client := s.tenant()
				s.pace(5*time.Second, s.nodes...)
				done, _ := client.background(test.request)
				time.Sleep(time.Second)
				s.must(test.end(s))
				s.expectError(<-done, test.want)
				s.expectOutcomes(discarded, s.nodes...)
			})
		})
	}
}

// A tenant of default, which contains the members, cannot keep a new node out.
func TestJoinEndsMigration(t *testing.T) {
	t.Parallel()
	onStage(t, "default", 0, func(s *stage) {
		s.must(s.Admin().Control("set", "sql.transaction_time=2s"))
		client := s.tenant()
		s.pace(5*time.Second, s.nodes...)
		done, _ := client.background(migration)
		time.Sleep(time.Second)
		s.addLearner()
		s.expectError(<-done, "a command of the operator waited")
	})
}

// fill lets the disk of a node be full for a moment.
func (s *stage) fill(n *Node) error {
	s.disks[n.number].full.Store(true)
	defer s.disks[n.number].full.Store(false)
	time.Sleep(time.Second)
	return s.in(s.other, n).Exec("insert into small values(1)")
}

// The rehearsals outlive a leader that is lost after a follower has stored the entry.
func TestLeaderLostAfterLongWrite(t *testing.T) {
	t.Parallel()
	onStage(t, "shop", 200, func(s *stage) {
		leader, voter := s.Leader(), s.voter()
		client := s.in("shop", voter)
		s.Network.Place(20*time.Millisecond, 0)
		s.pace(2*time.Second, s.nodes...)
		before := voter.db.Status().Raft.Last
		done, _ := client.background(migration)
		for voter.db.Status().Raft.Last == before {
			time.Sleep(time.Millisecond)
		}
		s.Network.Cut(Apart(leader.number), 0)
		s.must(<-done)
		s.Network.Heal()
		s.expectOutcomes(adopted, s.nodes...)
	})
}

// A node that executes a long write after its commit is not ready and sends readers away. The others continue.
func TestLateNode(t *testing.T) {
	t.Parallel()
	for name, outcome := range map[string]string{"slow": adopted, "cut off": missed} {
		t.Run(name, func(t *testing.T) {
			onStage(t, "shop", 200, func(s *stage) {
				late := s.voter()
				reader := s.ClientWith(driver.Config{Level: driver.LevelLinearizable, NoDiscovery: true}, late.number)
				if s.pace(20*time.Second, late); outcome == missed {
					s.Network.Cut(Apart(late.number), 0)
				}
				s.promptly(time.Second, func() error {
					done, _ := s.in("shop", s.Leader()).background(migration)
					return <-done
				})
				s.Network.Heal()
				time.Sleep(8 * time.Second)
				s.expectError(late.db.Ready(s.Context(), time.Second), "not ready")
				s.expectError(reader.Exec("select * from small"), "stale")
				_ = s.Admin().Control("transfer", fmt.Sprint(late.db.ID())) // it refuses, or returns the leadership
				s.promptly(3*time.Second, func() error { return s.in(s.other, s.Node(4)).Exec("insert into small values(1)") })
				s.expectOutcomes(outcome, late)
			})
		})
	}
}

// A late node lets its readers wait if no other voter is ahead of it, whatever a learner has applied.
func TestLateNodeWithoutSubstitute(t *testing.T) {
	t.Parallel()
	onStage(t, "shop", 200, func(s *stage) {
		leader, late := s.Leader(), s.voter()
		s.pace(20*time.Second, late, s.Node(late.number%3+1))
		done, _ := s.in("shop", leader).background(migration)
		s.must(<-done)
		time.Sleep(100 * time.Millisecond) // the followers learn of the commit
		leader.Kill()
		time.Sleep(8 * time.Second)
		reader := s.ClientWith(driver.Config{Level: driver.LevelLinearizable, NoDiscovery: true}, late.number)
		began := time.Now()
		if err := reader.Exec("select * from small"); err != nil || time.Since(began) < time.Second {
			s.Errorf("the read has waited for %v: %v", time.Since(began), err)
		}
		leader.Start()
	})
}

// Only a voter that rehearses delays a long write, for at most as long again. No limit of time counts this wait.
func TestWaitForRehearsals(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		harm  func(*stage)
		limit time.Duration
	}{
		"slow learner": {func(s *stage) { s.pace(20*time.Second, s.Node(4)) }, 3500 * time.Millisecond},
		"slow voters": {func(s *stage) {
			s.pace(9*time.Second, s.voter(), s.Node(s.voter().number%3+1))
		}, 6500 * time.Millisecond},
		"full voter": {func(s *stage) { s.disks[s.voter().number].full.Store(true) }, 3500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, "shop", 200, func(s *stage) {
				s.must(s.Admin().Control("set", "sql.transaction_time=4s"))
				client, writer := s.in("shop", s.Leader()), s.in("shop", s.Leader())
				s.pace(3*time.Second, s.nodes...)
				test.harm(s)
				s.promptly(test.limit, func() error {
					done, _ := client.background(longForms["script"]...)
					time.Sleep(time.Second)
					return errors.Join(writer.Exec("insert into small values(1)"), <-done)
				})
				s.disks[s.voter().number].full.Store(false)
			})
		})
	}
}

// The scheduled consistency check is no waiting writer.
func TestRoutineEndsNoLongWrite(t *testing.T) {
	t.Parallel()
	onStage(t, "default", 200, func(s *stage) {
		s.must(s.Admin().Control("set", "sql.transaction_time=1s", "cluster.verify_interval=3s"))
		time.Sleep(1500 * time.Millisecond)
		s.pace(8*time.Second, s.nodes...)
		done, _ := s.in(s.database, s.Leader()).background(longForms["script"]...)
		s.must(<-done)
		s.must(s.Admin().Control("set", "cluster.verify_interval="))
	})
}

// The commit of a concurrent transaction is rehearsed if other writers have made its statements long.
func TestGrownCommitIsRehearsed(t *testing.T) {
	t.Parallel()
	onStage(t, "shop", 0, func(s *stage) {
		client, loader := s.in("shop", s.Leader()), s.in("shop", s.Leader())
		s.must(loader.Exec("create table summary(pairs)"))
		s.must(client.Exec("begin concurrent"))
		s.must(client.Exec("insert into summary select count(*) from small x, small y where x.a < y.a"))
		s.must(loader.Exec("insert into small select value from generate_series(1, 300)"))
		s.must(client.Exec("commit"))
		s.expectOutcomes(adopted, s.nodes...)
	})
}

// A crash of any node at any time of a long write leaves one execution.
func TestCrashDuringLongWrite(t *testing.T) {
	t.Parallel()
	seeds := sized(2, 4**seedCount)
	for seed := *firstSeed; seed < *firstSeed+seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := generator(seed, "long write")
			onStage(t, []string{"default", "shop"}[random.IntN(2)], 200, func(s *stage) {
				victim := []*Node{s.Leader(), s.voter(), s.Leader(), s.Node(4)}[seed%4]
				client := s.in(s.database, s.Node(victim.number%4+1))
				requests := longForms[[]string{"script", "transaction"}[random.IntN(2)]]
				for _, n := range s.nodes {
					s.pace(time.Duration(1+random.IntN(4))*time.Second/2, n)
				}
				done, _ := client.background(requests...)
				victim.DieWithin(1+random.IntN(140), false)
				victim.Start()
				err := <-done
				if failed, is := errors.AsType[*driver.Error](err); is && failed.Retry == driver.RetryTransaction {
					done, _ = client.Sibling().background(requests...)
					err = <-done
				}
				s.must(err)
			})
		})
	}
}

// A long write that has another result on a spoiled copy succeeds, and the copy is healed.
func TestLongWriteWithDifferentResults(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		v := newInvoices(c)
		c.isDamaged = true
		v.spoil(c.Follower(), "shop", changedBit)
		time.Sleep(time.Second)
		client := c.ClientWith(driver.Config{Database: "shop"}, c.Leader().number)
		write := driver.Request{Heavy: true, SQL: "with recursive c(i) as (select 1 union all select i + 1 from c " +
			"limit 10000) update invoice set paid = (select count(*) from c) where state = '" + invoiceText + "'"}
		_, err := client.execute(c.Context(), write)
		c.must(err)
		v.model["shop"] = account{paid: 10000}
		v.awaitWell()
	})
}

// A command that is larger than a part reaches the members, and a failure that keeps rows gets an entry.
func TestLongWriteWithLargeText(t *testing.T) {
	t.Parallel()
	onStage(t, "default", 200, func(s *stage) {
		client := s.in(s.database, s.Leader())
		s.must(client.Exec("create unique index one on large(a)"))
		text := "insert or fail /*" + strings.Repeat(" ", 1200<<10) + "*/ into large(a) " +
			"with recursive c(i) as (select 1 union all select i + 1 from c) select min(i, 200) from c"
		s.expectError(client.Exec(text), "UNIQUE")
		s.expectOutcomes(adopted, s.nodes...)
	})
}

// A new session of a follower may be younger than the leader knows, because of an entry of another database.
func TestNewSessionBesideSlowDatabase(t *testing.T) {
	t.Parallel()
	onStage(t, "shop", 0, func(s *stage) {
		transaction := []driver.Request{{SQL: "begin"}, {SQL: "insert into small values(1)"}, {SQL: "commit"}}
		aligned, _ := s.in(s.other, s.Leader()).background(transaction...)
		s.must(<-aligned)
		time.Sleep(time.Second)
		s.pace(50*time.Second, s.Leader())
		written, _ := s.in(s.database, s.Leader()).background(transaction[1])
		time.Sleep(time.Second)
		committed, _ := s.Client(s.voter().number).background(transaction...)
		s.must(<-committed)
		s.must(<-written)
	})
}
