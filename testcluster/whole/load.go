package whole

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Programs is the number of clients with separate Connectors in Load, and Sessions is the number of sessions of each.
const (
	Programs = 3
	Sessions = 2
)

// load is the state of the clients of Load.
type load struct {
	over, aborted atomic.Bool
	clients       sync.WaitGroup
	// crowds contains the results of Crowd.
	crowds []func()
}

// Load executes random requests until the test ends. Then the cluster has no faults, and each client must be able to
// write again.
func (c *Cluster) Load() {
	for i := range Programs {
		// The last program stays at its node while that works. The others follow the readiness of the nodes.
		first := c.ClientWith(driver.Config{Spread: i < Programs-1}, 1+i%len(c.nodes), 1+(i+1)%len(c.nodes))
		sessions := []*Client{first}
		for range Sessions - 1 {
			sessions = append(sessions, first.Sibling())
		}
		for _, s := range sessions {
			s.thinks = true
			c.load.clients.Go(s.work)
		}
	}
}

// Crowd starts clients of the leader that call work without pauses, each with its number, so that their transactions follow
// each other's pending entries. The result stops them and waits for them.
func (c *Cluster) Crowd(clients int, work func(number int, client *Client)) (stop func()) {
	var over atomic.Bool
	var group sync.WaitGroup
	leader := c.Leader().number
	for number := range clients {
		client := c.Client(leader, 1+leader%len(c.nodes))
		group.Go(func() {
			defer client.Close()
			for !over.Load() {
				begun := time.Now()
				if work(number, client); time.Since(begun) == 0 {
					time.Sleep(time.Millisecond) // otherwise virtual time would stand still
				}
			}
		})
	}
	stop = func() {
		over.Store(true)
		group.Wait()
	}
	c.load.crowds = append(c.load.crowds, stop)
	return stop
}

// end waits for the clients. After a failure they omit the final write.
func (l *load) end(failed bool) {
	l.aborted.Store(failed)
	l.over.Store(true)
	for _, stop := range l.crowds {
		stop()
	}
	l.clients.Wait()
}

// anyKind returns the kind of a random request. Those that change the schema have a third of the weight of the others,
// because every connection then reads the schema again.
func anyKind(random *rand.Rand) Kind {
	if random.IntN(4) == 0 {
		return Lists
	}
	for {
		kind := Kinds[random.IntN(len(Kinds))]
		if kind != Table && kind != Drop && kind != Rebuild || random.IntN(3) == 0 {
			return kind
		}
	}
}

// work executes requests of all kinds. Sometimes it interrupts its own stream at a random frame.
func (c *Client) work() {
	load, random := &c.cluster.load, generator(c.cluster.options.Seed, c.name)
	for !load.over.Load() {
		if random.IntN(10) == 0 {
			c.tap.Cut(Direction(random.IntN(2)), random.IntN(4), nil)
		}
		kind := anyKind(random)
		// The ledger records failures.
		_ = c.Do(kind, 200*time.Millisecond+time.Duration(random.Int64N(4e9)))
		if kind != Read && random.IntN(3) == 0 { // before the other nodes have applied the write
			c.recycle()
			_ = c.Do(Read, 200*time.Millisecond+time.Duration(random.Int64N(4e9)))
		}
		time.Sleep(time.Duration(random.Int64N(2e8)))
		c.recycle()
	}
	c.tap.Leave()
	if load.aborted.Load() {
		return
	}
	if err := c.Do(Single, patience); err != nil {
		c.cluster.Ledger.wrong(c.cluster.T, c.name, time.Now(), fmt.Sprintf("a write fails although there are no faults: %v", err))
	}
}
