package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// register is a number that only grows, and its clients. A read must return at least every value that any client has
// seen before it began. The clients of Load read too rarely to confirm their reads, so TestWhole cannot check that.
type register struct {
	*Cluster
	// onStale reports a stale read.
	onStale func(kind int, violation string)
	seen    atomic.Int64
	// unconfirmed counts the answers whose confirmation a leader has left to the driver.
	unconfirmed atomic.Int64
	// frozen contains the addresses that repeat their last answer to the question for the leader, as a process does
	// after a pause. If allAreFrozen is set, all do, so that the driver accepts every answer.
	frozen       sync.Map
	allAreFrozen bool

	over    atomic.Bool
	clients sync.WaitGroup
}

func newRegister(c *Cluster) *register {
	admin := c.Admin()
	defer admin.Close()
	c.must(admin.Exec("create table register(n); insert into register values(0)"))
	return &register{Cluster: c, onStale: func(_ int, violation string) { c.Error(violation) }}
}

// registerStream is the stream of a client of a register.
type registerStream struct {
	driver.Stream
	register *register
	address  string
	last     *sqlpb.Pong
}

func (s *registerStream) Recv(m proto.Message) error {
	if err := s.Stream.Recv(m); err != nil {
		return err
	}
	frame := m.(*sqlpb.ServerFrame)
	_, isFrozen := s.register.frozen.Load(s.address)
	switch pong := frame.GetPong(); {
	case frame.GetUnconfirmed() != nil:
		s.register.unconfirmed.Add(1)
	case pong.GetId() == 0:
	case s.last != nil && (isFrozen || s.register.allAreFrozen):
		pong.Leader, pong.Term, pong.Incarnation = s.last.Leader, s.last.Term, s.last.Incarnation
	case pong.Leader != 0:
		s.last = pong
	}
	return nil
}

// pool returns a pool whose addresses are those of some nodes. The caller closes it.
func (r *register) pool(config driver.Config, nodes ...*Node) *sql.DB {
	for _, n := range nodes {
		config.Addresses = append(config.Addresses, n.Address())
	}
	dial := r.Network.dialer(r.credential.Load, &Tap{sent: make(map[string]uint64), tally: r.Tally})
	config.Dial = func(ctx context.Context, address string) (driver.Stream, error) {
		s, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return &registerStream{Stream: s, register: r, address: address}, nil
	}
	pool := sql.OpenDB(r.newConnector(config))
	pool.SetMaxIdleConns(len(registerReads))
	return pool
}

func (r *register) note(value int64) {
	for seen := r.seen.Load(); seen < value && !r.seen.CompareAndSwap(seen, value); {
		seen = r.seen.Load()
	}
}

// write increases the number, and reports whether that was acknowledged.
func (r *register) write(pool *sql.DB) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 150*time.Millisecond)
	defer cancel()
	var value int64
	if pool.QueryRowContext(ctx, "update register set n = n + 1 returning n").Scan(&value) != nil {
		return false
	}
	r.note(value)
	return true
}

// registerRead reads the number, which must be at least least.
type registerRead func(ctx context.Context, pool *sql.DB, least int64) (int64, error)

// The kinds of reads.
const (
	shortRead = iota
	longRead
	failingRead
	snapshotRead
)

// registerReads has a read for each path through the driver and the node.
var registerReads = []registerRead{
	shortRead: func(ctx context.Context, pool *sql.DB, _ int64) (n int64, err error) {
		err = pool.QueryRowContext(ctx, "select n from register").Scan(&n)
		return n, err
	},
	// Its text is too long for Session.quick.
	longRead: func(ctx context.Context, pool *sql.DB, _ int64) (n int64, err error) {
		err = pool.QueryRowContext(ctx, "select n from register"+strings.Repeat(" ", 5000)+"limit 1").Scan(&n)
		return n, err
	},
	// Its stale answer is an error.
	failingRead: func(ctx context.Context, pool *sql.DB, least int64) (n int64, err error) {
		err = pool.QueryRowContext(ctx, "select iif(n < ?, json('stale'), n) from register", least).Scan(&n)
		if failed, is := errors.AsType[*driver.Error](err); is && failed.Class == driver.ClassSQL {
			return -1, nil
		}
		return n, err
	},
	snapshotRead: func(ctx context.Context, pool *sql.DB, _ int64) (n int64, err error) {
		tx, err := pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
		if err != nil {
			return 0, err
		}
		err = tx.QueryRowContext(ctx, "select n from register").Scan(&n)
		return n, errors.Join(err, tx.Rollback())
	},
}

// read checks a read of a kind, and reports whether it has succeeded. Faults may prevent that.
func (r *register) read(pool *sql.DB, kind int) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	least := r.seen.Load()
	value, err := registerReads[kind](ctx, pool, least)
	if err != nil {
		return false
	}
	if value < least {
		r.onStale(kind, fmt.Sprintf("violation: a read returns %d after %d was seen (kind %d)\n%s", value, least, kind,
			r.History.Around(time.Since(r.History.begun), "")))
	}
	r.note(value)
	return true
}

// run starts a writer at each node, and pools with one reader of each kind. stop ends them.
func (r *register) run() (stop func()) {
	var pools []*sql.DB
	repeat := func(rest time.Duration, work func()) {
		r.clients.Go(func() {
			for ; !r.over.Load(); time.Sleep(rest) {
				work()
			}
		})
	}
	for _, n := range r.Nodes() {
		writer := r.pool(driver.Config{NoDiscovery: true}, n)
		repeat(100*time.Millisecond, func() { r.write(writer) })
		pools = append(pools, writer)
	}
	for _, config := range []driver.Config{{}, {Target: driver.TargetLeader}, {Spread: true}} {
		shared := r.pool(config, r.Nodes()...)
		for kind := range registerReads {
			repeat(time.Duration(60+20*(kind/2))*time.Millisecond, func() { r.read(shared, kind) })
		}
		pools = append(pools, shared)
	}
	return func() {
		r.over.Store(true)
		r.clients.Wait()
		for _, pool := range pools {
			r.must(pool.Close())
		}
	}
}

// minority returns the leader, and as many followers as it can take into a partition that leaves a majority outside.
// It also returns the other voters.
func (r *register) minority() (inside, outside []*Node) {
	leader := r.Leader()
	outside = slices.DeleteFunc(r.running(), func(n *Node) bool { return n == leader })
	r.random.Shuffle(len(outside), func(i, j int) { outside[i], outside[j] = outside[j], outside[i] })
	taken := len(outside)/2 - 1
	return append([]*Node{leader}, outside[:taken]...), outside[taken:]
}

// sleepers returns a pool for each kind of read. It has confirmed a read at the first of some nodes, with the others.
// A busy pool loses its followers at the beginning of an election, before any answer can be stale.
func (r *register) sleepers(nodes ...*Node) (pools []*sql.DB) {
	for range registerReads {
		pool := r.pool(driver.Config{NoDiscovery: true, Target: driver.TargetAny}, nodes...)
		r.must(pool.Ping())
		pools = append(pools, pool)
	}
	for range 25 {
		for _, pool := range pools {
			r.read(pool, shortRead)
		}
		time.Sleep(4 * time.Millisecond)
	}
	return pools
}

// wake waits until other nodes have committed a write, and then reads once with each of some pools, which it closes.
func (r *register) wake(pools []*sql.DB, others []*Node) {
	writer := r.pool(driver.Config{NoDiscovery: true}, others...)
	r.Eventually("write of the majority", func() bool { return r.write(writer) })
	r.must(writer.Close())
	var readers sync.WaitGroup
	for kind, pool := range pools {
		readers.Go(func() { r.History.Note("fault", "read of kind %d has succeeded: %t", kind, r.read(pool, kind)) })
	}
	readers.Wait()
	for _, pool := range pools {
		r.must(pool.Close())
	}
}

func numbersOf(nodes []*Node) (numbers []int) {
	for _, n := range nodes {
		numbers = append(numbers, n.number)
	}
	return numbers
}

// depose cuts the leader off with a minority. Clients still reach it, and it answers them for about a second.
func (r *register) depose() {
	inside, outside := r.minority()
	pools := r.sleepers(slices.Concat(inside, outside[:len(r.running())/2+1-len(inside)])...)
	r.History.Note("fault", "cutting off %v", inside)
	r.Network.Cut(Apart(numbersOf(inside)...), 0)
	r.wake(pools, outside)
	r.pause(time.Second)
	r.Network.Heal()
}

// deposeWithCopy lets a copy replace a follower that clients ask. The copy elects another leader, while the original
// still names the old one. It needs an odd number of voters.
func (r *register) deposeWithCopy() {
	inside, outside := r.minority()
	original := outside[0]
	pools := r.sleepers(append(slices.Clone(inside), original)...)
	clone := original.Clone()
	r.Network.Cut(Apart(original.number), 0)
	r.frozen.Store(original.Address(), true)
	clone.Start()
	r.Eventually("copy to take part", func() bool { return clone.db.Status().Raft.Leader != 0 })
	time.Sleep(3 * time.Second)
	r.catchUp(clone)
	r.History.Note("fault", "cutting off %v", inside)
	withLeader, alone := Apart(numbersOf(inside)...), Apart(original.number)
	r.Network.Cut(func(from, to int) bool { return withLeader(from, to) || alone(from, to) }, 0)
	r.wake(pools, append(outside[1:], clone))
	r.Network.Heal()
	r.catchUp(original.Settle(clone))
}

// demote takes the vote of a follower and returns it. The leader is cut off at a random moment of the first change.
func (r *register) demote() {
	admin, id, leader := r.Admin(), r.Follower().db.ID(), r.Leader()
	defer admin.Close()
	r.History.Note("fault", "demoting member %d, and cutting off %v", id, leader)
	cut := time.AfterFunc(time.Duration(r.random.IntN(6000))*time.Microsecond, func() {
		r.Network.Cut(Apart(leader.number), 0)
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	r.History.Note("fault", "demoted: %v", admin.control(ctx, "demote", fmt.Sprint(id)))
	time.Sleep(time.Second)
	cut.Stop()
	r.Network.Heal()
	time.Sleep(time.Second)
	r.Eventually("promotion", func() bool {
		r.History.Note("fault", "promoted: %v", admin.Control("promote", fmt.Sprint(id)))
		members := r.Leader().db.Status().Raft.Configuration
		return members.Voter(id) && !members.Joint()
	})
}

// A default read sees all that was acknowledged or read before it began, also if its driver confirms the leader.
func TestConfirmedReads(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+sized(1, *seedCount); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			voters := []int{4, 3, 5, 3}[seed%4]
			Run(t, Options{Seed: seed, Nodes: voters, Explain: *explain}, func(c *Cluster) {
				r := newRegister(c)
				defer r.run()()
				faults := []func(){r.depose, r.demote, func() { c.Harm(1) }}
				if voters%2 == 1 {
					faults = append(faults, r.deposeWithCopy)
				}
				for i := range sized(len(faults), max(len(faults), *seconds/3)) {
					time.Sleep(1200 * time.Millisecond) // the pools find followers again
					faults[i%len(faults)]()
				}
				if count := r.unconfirmed.Load(); count < 100 {
					c.Errorf("only %d reads were left to the driver", count)
				}
			})
		})
	}
}

// The check of TestConfirmedReads finds stale answers if the driver accepts every answer.
func TestGullibleDriverIsCaught(t *testing.T) {
	for voters := 3; voters <= 5; voters++ {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			t.Parallel()
			Start(t, Options{Nodes: voters, Configure: keepPower}, func(c *Cluster) {
				var stale sync.Map
				r := newRegister(c)
				r.allAreFrozen, r.onStale = true, func(kind int, _ string) { stale.Store(kind, true) }
				r.depose()
				// A leader holds the other kinds once it has heard no quorum for an election timeout. That happens
				// about when the others elect a new one, so those kinds are stale only sometimes.
				for _, kind := range []int{shortRead, snapshotRead} {
					if _, isStale := stale.Load(kind); !isStale {
						c.Errorf("the read of kind %d was not stale\n%s", kind, c.History)
					}
				}
			})
		})
	}
}

// A follower that a copy has replaced confirms no read, although it names the leader and its term.
func TestReplacedFollowerConfirmsNothing(t *testing.T) {
	t.Parallel()
	Start(t, Options{Configure: keepPower}, func(c *Cluster) { newRegister(c).deposeWithCopy() })
}

// The warning of the leader arrives before the read is executed, so that a silent follower cannot double a long read.
// Here the read waits for a write that the leader cannot apply.
func TestWarningPrecedesLongRead(t *testing.T) {
	t.Parallel()
	Start(t, Options{Configure: keepPower}, func(c *Cluster) {
		r, leader := newRegister(c), c.Leader()
		pools := r.sleepers(leader, c.Follower())
		release := leader.disk.hang()
		r.write(pools[0])
		before := r.unconfirmed.Load()
		var readers sync.WaitGroup
		for kind, pool := range pools[:2] {
			readers.Go(func() { r.read(pool, kind) })
		}
		time.Sleep(20 * time.Millisecond)
		if warnings := r.unconfirmed.Load() - before; warnings != 2 {
			c.Errorf("%d of 2 reads have their warning", warnings)
		}
		release()
		readers.Wait()
		for _, pool := range pools {
			c.must(pool.Close())
		}
	})
}

// With equal distances between all parties, each kind of default read waits for no round between the nodes.
func TestConfirmedReadTakesOneRoundTrip(t *testing.T) {
	const roundTrip = 10 * time.Millisecond
	for voters := 2; voters <= 5; voters++ {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			t.Parallel()
			Start(t, Options{Nodes: voters, Configure: keepPower}, func(c *Cluster) {
				r := newRegister(c)
				c.Network.Place(roundTrip, roundTrip)
				pool := r.pool(driver.Config{}, c.Follower(), c.Leader())
				defer pool.Close()
				for range 60 {
					r.read(pool, shortRead)
				}
				for kind := range registerReads {
					trips := func(ctx context.Context) time.Duration {
						begun := time.Now()
						_, err := registerReads[kind](ctx, pool, 0)
						c.must(err)
						return time.Since(begun) / roundTrip
					}
					atSession := trips(driver.WithLevel(c.Context(), driver.LevelSession))
					if byDefault := trips(c.Context()); byDefault != atSession {
						c.Errorf("kind %d takes %d round trips, and %d at level session", kind, byDefault, atSession)
					}
				}
			})
		})
	}
}
