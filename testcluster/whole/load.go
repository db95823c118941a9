package whole

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// programs is the number of clients with separate Connectors in Load, and Sessions is the number of sessions of each.
const (
	programs = 3
	Sessions = 2
)

// load is the state of the clients of Load.
type load struct {
	// harmed is set during Cluster.Harm.
	over, aborted, harmed atomic.Bool
	clients               sync.WaitGroup
	// crowds contains the results of Crowd.
	crowds []func()
	// turn holds a token while the clients of a fault write, or a restore takes effect. A mutex would stop virtual time.
	turn chan struct{}
}

// takeTurn keeps the writes of a fault apart from a restore, because a Ledger cannot tell which of them it has undone.
func (l *load) takeTurn() (release func()) {
	l.turn <- struct{}{}
	return func() { <-l.turn }
}

// Load executes random requests until the test ends. Then the cluster has no faults, and each client must be able to
// write again. The programs are spread over the databases.
func (c *Cluster) Load() {
	for i := range programs {
		d := c.databases[(c.options.Seed+uint64(i))%uint64(len(c.databases))]
		// The last program stays at its node while that works. The others follow the readiness of the nodes. The first one
		// repeats lost transactions.
		config := driver.Config{Database: d.name, Spread: i < programs-1, RepeatTransactions: i == 0}
		var nodes []int
		for j := range c.nodes {
			nodes = append(nodes, 1+(i+j)%len(c.nodes))
		}
		if d.ready.Load() {
			c.ClientWith(config, nodes[:min(2, len(nodes))]...).run()
			continue
		}
		first := c.newClient(config, nodes...) // some may be replaced before its first session learns the members
		admin := c.Admin()
		c.load.clients.Go(func() {
			time.Sleep(time.Duration(generator(c.options.Seed, d.name).Int64N(int64(latestCreation))))
			created := d.create(admin, first)
			if admin.Close(); created {
				first.run()
			}
		})
	}
}

// latestCreation limits the time until Load begins to create a database, see Options.Late.
const latestCreation = 5 * time.Second

// run starts the sessions of a program, of which c is the first.
func (c *Client) run() {
	for range Sessions - 1 {
		s := c.newSibling(c.ledger)
		c.cluster.load.clients.Go(func() {
			if s.insist("connecting", s.connect) {
				s.work()
			}
		})
	}
	c.cluster.load.clients.Go(c.work)
}

// attemptTime limits an attempt of insist.
const attemptTime = 3 * time.Second

// insist repeats a step that faults may prevent, and reports whether it has succeeded. Without faults it must succeed.
func (c *Client) insist(what string, step func(context.Context) error) bool {
	load := &c.cluster.load
	for calm := time.Now(); !load.aborted.Load(); time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTime)
		err := step(ctx)
		cancel()
		c.cluster.History.Note(c.name, "%s ends: %v", what, err)
		switch {
		case err == nil:
			return true
		case load.harmed.Load():
			calm = time.Now()
		case time.Since(calm) > patience:
			c.violation("%s fails although there are no faults: %v", what, err)
			return false
		}
	}
	return false
}

// Crowd starts clients of the leader that call work without pauses, each with its number, so that their transactions follow
// each other's pending entries. The result stops them and waits for them.
func (c *Cluster) Crowd(clients int, work func(number int, client *Client)) (stop func()) {
	return c.crowdIn(c.databases[:1], clients, work)
}

// crowdIn is Crowd with clients that are spread over databases.
func (c *Cluster) crowdIn(databases []*database, clients int, work func(number int, client *Client)) (stop func()) {
	var over atomic.Bool
	var group sync.WaitGroup
	leader := c.Leader().number
	for number := range clients {
		client := c.ClientWith(driver.Config{Database: databases[number%len(databases)].name}, leader, 1+leader%len(c.nodes))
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
		return kindLists
	}
	for {
		kind := allKinds[random.IntN(len(allKinds))]
		if kind != kindTable && kind != kindDrop && kind != kindRebuild || random.IntN(3) == 0 {
			return kind
		}
	}
}

// work executes requests of all kinds. Sometimes it interrupts its own stream at a random frame, or gives a
// call a short deadline.
func (c *Client) work() {
	load, random := &c.cluster.load, generator(c.cluster.options.Seed, c.name)
	c.thinks, c.deadlines.Random = true, generator(c.cluster.options.Seed, "deadlines of "+c.name)
	longestRest := 200 * time.Millisecond
	if len(c.cluster.databases) > 1 {
		longestRest = 350 * time.Millisecond // Churn needs the processor time
	}
	for !load.over.Load() {
		if random.IntN(10) == 0 {
			c.tap.Cut(Direction(random.IntN(2)), random.IntN(4), nil)
		}
		kind := anyKind(random)
		// The ledger records failures.
		_ = c.Do(kind, 200*time.Millisecond+time.Duration(random.Int64N(4e9)))
		if kind != kindRead && random.IntN(3) == 0 { // before the other nodes have applied the write
			c.recycle()
			_ = c.Do(kindRead, 200*time.Millisecond+time.Duration(random.Int64N(4e9)))
		}
		time.Sleep(time.Duration(random.Int64N(int64(longestRest))))
		c.recycle()
	}
	c.tap.Leave()
	c.deadlines.Random = nil
	if load.aborted.Load() {
		return
	}
	if err := c.Do(kindSingle, patience); err != nil {
		c.violation("a write fails although there are no faults: %v", err)
	}
}
