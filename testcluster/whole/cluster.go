package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/testcluster/machine"
	"github.com/rsqld/rsqld/transport/identity"
)

// Options contains the parameters of a Cluster.
type Options struct {
	// Seed is the seed of all random choices of the simulator, and of the timeouts and pauses of the nodes.
	Seed uint64
	// Nodes is the initial number of nodes. Default: 3.
	Nodes int
	// Learners is the number of permanent learners among them. They have the highest numbers.
	Learners int
	// RealTime runs the cluster outside of a bubble, with an election timeout that a busy machine does not reach. It is
	// for tests that act while a statement computes, because virtual time stops meanwhile.
	RealTime bool
	// Databases contains the names of further databases for the clients of Load. Each has its own Ledger.
	Databases []string
	// Late leaves the creation of Databases to the clients of Load, so that it happens during the faults.
	Late bool
	// Configure may change the configuration of a node before it starts.
	Configure func(node int, config *db.Config)
	// Tally counts events. It may be nil.
	Tally *Tally
	// Explain prints the whole History after a failure, and not only the events around it.
	Explain bool
}

// Cluster is a cluster of complete nodes in virtual time, with its network, its clients, and a record of their results.
// Its nodes are numbered from 1.
type Cluster struct {
	*testing.T
	Network *Network
	// Ledger is that of the database "default".
	Ledger  *Ledger
	History *History
	Tally   *Tally

	options    Options
	dir        string
	random     *rand.Rand // for the faults
	survive    survivors
	databases  []*database // default, followed by Options.Databases
	nodes      []*Node
	started    []*Node                             // all nodes that were ever started, including clones
	credential atomic.Pointer[identity.Credential] // of the first administrator
	token      string
	images     int // number of calls of Image
	// isDamaged is set by Node.Damage.
	isDamaged bool
	load      load

	mu         sync.Mutex // guards connectors
	connectors []*driver.Connector
}

// forkText is in the log of a node that finds that the leader has another history.
const forkText = "committed entries that are not in the leader's log"

// patience limits, in virtual time, every wait for a cluster without faults.
const patience = time.Minute

// Start starts a cluster and runs a test on it. The nodes have the default settings and an empty database. They stop
// after the cleanup functions of the test.
func Start(t *testing.T, o Options, test func(*Cluster)) {
	t.Helper()
	machine.NeedsUnix(t, "the simulated disk, which keeps files open while they are deleted")
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.Tally == nil {
		o.Tally = new(Tally)
	}
	dir := t.TempDir()
	run := func(t *testing.T) {
		c := &Cluster{T: t, options: o, dir: dir, Tally: o.Tally, random: generator(o.Seed, "faults"),
			Network: newNetwork(generator(o.Seed, "network")), History: &History{begun: time.Now()}}
		c.load.turn = make(chan struct{}, 1)
		c.survive = func(_ string, unsynced int) int { return c.random.IntN(unsynced + 1) }
		for _, name := range append([]string{driver.DefaultDatabase}, o.Databases...) {
			c.databases = append(c.databases, &database{name: name, ledger: c.newLedger()})
		}
		c.Ledger = c.databases[0].ledger
		t.Cleanup(c.end)
		c.found()
		test(c)
	}
	if o.RealTime {
		run(t)
	} else {
		synctest.Test(t, run)
	}
}

// Run is Start with the tables that a Client writes to. After the test it ends all faults, checks the clients' results,
// and compares the contents of all nodes.
func Run(t *testing.T, o Options, test func(*Cluster)) {
	t.Helper()
	configure := o.Configure
	o.Configure = func(node int, config *db.Config) {
		if node == 1 {
			config.Settings = map[string]string{"sql.light_steps": strconv.Itoa(lightSteps)}
		}
		if configure != nil {
			configure(node, config)
		}
	}
	Start(t, o, func(c *Cluster) {
		c.createTables()
		test(c)
		c.finish()
	})
}

// generator returns the random number generator for a part of the simulator.
func generator(seed uint64, part string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(part))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}

// found starts all nodes and waits until each of them knows the voters and the leader.
func (c *Cluster) found() {
	voters := 0
	for i := range c.options.Nodes {
		n := c.AddNode()
		n.learner = i >= c.options.Nodes-c.options.Learners
		n.Start()
		if !n.learner {
			voters++
		}
		if i == 0 {
			c.learnSecrets()
		}
	}
	for _, n := range c.nodes {
		c.Eventually("voters", func() bool {
			s := n.db.Status().Raft
			// A joint configuration still needs a majority of the former voters.
			return len(s.Configuration.Voters) == voters && !s.Configuration.Joint() && s.Leader != 0
		})
		c.must(n.db.AwaitStart(c.Context()))
	}
}

// createTables creates the databases and tables that clients write to.
func (c *Cluster) createTables() {
	admin := c.Admin()
	defer admin.Close()
	c.must(admin.Exec(schema))
	c.databases[0].ready.Store(true)
	created := admin.conn.Index()
	if !c.options.Late {
		for _, d := range c.databases[1:] {
			client := c.newClient(driver.Config{Database: d.name})
			if !d.create(admin, client) {
				c.FailNow()
			}
			created = client.conn.Index()
			client.Close()
		}
	}
	// A snapshot of another session contains only the tables that its node has.
	for _, n := range c.nodes {
		c.Eventually("tables on every node", func() bool { return uint64(n.db.Status().Raft.Applied) >= created })
	}
}

// learnSecrets reads the first node's credential and join token.
func (c *Cluster) learnSecrets() {
	credential, err := identity.LoadCredential(filepath.Join(c.nodes[0].Dir(), "admin.pem"))
	c.must(err)
	c.credential.Store(credential)
	token, err := os.ReadFile(filepath.Join(c.nodes[0].Dir(), "join-token"))
	c.must(err)
	c.token = strings.TrimSpace(string(token))
}

// AddNode returns a new node. Start makes it join.
func (c *Cluster) AddNode() *Node {
	n := &Node{cluster: c, number: len(c.nodes) + 1}
	c.nodes = append(c.nodes, n)
	return n
}

// running returns the running nodes.
func (c *Cluster) running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return !n.Up() })
}

// Node returns a node by its number.
func (c *Cluster) Node(number int) *Node { return c.nodes[number-1] }

// Nodes returns all nodes in the order of their numbers.
func (c *Cluster) Nodes() []*Node { return slices.Clone(c.nodes) }

// Leader waits for a leader and returns it. If several nodes consider themselves the leader, it returns the one with
// the latest term.
func (c *Cluster) Leader() *Node {
	c.Helper()
	var leader *Node
	var term raft.Term
	c.Eventually("leader", func() bool {
		for _, n := range c.running() {
			if s := n.db.Status().Raft; s.Role == raft.Leader && s.Term > term {
				leader, term = n, s.Term
			}
		}
		return leader != nil
	})
	return leader
}

// Follower returns the first running voter that is not the leader.
func (c *Cluster) Follower() *Node {
	c.Helper()
	leader := c.Leader()
	for _, n := range c.running() {
		if n != leader && leader.db.Status().Raft.Configuration.Voter(n.db.ID()) {
			return n
		}
	}
	c.Fatal("no follower is running")
	return nil
}

// Eventually waits for a condition. It fails the test if the condition is not true within a minute of virtual time.
func (c *Cluster) Eventually(what string, condition func() bool) {
	c.Helper()
	for begun := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > patience {
			c.Fatalf("no %s after %v\n%s", what, patience, c.History.Around(time.Since(c.History.begun), ""))
		}
	}
}

// Until repeats try, with growing pauses, until it succeeds. After 20 seconds it fails the test with the last error.
func (c *Cluster) Until(what string, try func() error) {
	c.Helper()
	const limit, longestPause = 20 * time.Second, 160 * time.Millisecond
	for begun, pause := time.Now(), 5*time.Millisecond; ; pause = min(2*pause, longestPause) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(begun) > limit {
			c.must(fmt.Errorf("waited %v for %s: %w", limit, what, err))
		}
		time.Sleep(pause)
	}
}

// quiet waits until all other goroutines of the bubble wait. In real time it returns at once.
func (c *Cluster) quiet() {
	if !c.options.RealTime {
		synctest.Wait()
	}
}

func (c *Cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatalf("%v\n%s", err, c.History.Around(time.Since(c.History.begun), ""))
	}
}

// finish ends the load and all faults, and then checks the cluster against the clients' results.
func (c *Cluster) finish() {
	c.Network.Heal()
	for _, n := range c.nodes {
		n.clock.Store(0)
		if !n.Up() && !n.retired {
			n.Start()
		}
	}
	c.Leader()
	c.load.end(false)
	admin := c.Admin()
	defer admin.Close()
	c.Ledger.check(c.T, admin)
	for _, d := range c.readyDatabases()[1:] {
		reader := c.ClientWith(driver.Config{Database: d.name, Level: driver.LevelStrong})
		if reader.conn == nil {
			c.FailNow()
		}
		d.ledger.check(c.T, reader)
		reader.Close()
	}
	c.compare(admin)
}

// abort stops the process of a node abruptly.
func (c *Cluster) abort(n *Node) {
	n.settle()
	if err := n.db.Abort(context.Background()); err != nil {
		c.History.Note(n.String(), "aborted: %v", err)
	}
	n.db = nil
	c.must(n.files.forget())
}

// end stops all remaining clients and nodes, also after a failure, because no goroutine may outlive the bubble.
func (c *Cluster) end() {
	c.load.end(c.Failed())
	forks := c.History.text(func(e event) bool { return strings.Contains(e.what, forkText) })
	if forks != "" && c.images == 0 {
		c.Errorf("violation: a second history without a copy of a disk:\n%s", forks)
	}
	if c.Failed() && c.options.Explain {
		c.Log(c.History)
	}
	for _, connector := range c.connectors {
		if err := connector.Close(); err != nil {
			c.Errorf("closing a connector: %v", err)
		}
	}
	for _, n := range c.started {
		if n.Up() {
			c.abort(n)
		}
	}
	if !c.options.RealTime {
		time.Sleep(time.Second) // a shared connection waits for its node after its last session
	}
}

// Transfer transfers the leadership to another node and returns when that is the leader.
func (c *Cluster) Transfer() {
	c.Helper()
	to := c.Follower()
	c.History.Note("fault", "transferring the leadership to %v", to)
	c.Tally.add(func(t *Counts) { t.Faults++ })
	admin := c.Admin()
	defer admin.Close()
	c.Eventually("transfer", func() bool {
		err := admin.Control("transfer", fmt.Sprint(to.db.ID()))
		if errors.Is(err, driver.ErrBusy) { // a node whose clock has been corrected learns that from its peers within a second
			return false
		}
		c.must(err)
		return to.db.Status().Raft.Role == raft.Leader // the status may be older than the answer
	})
}

// connector returns a Connector for the given nodes.
func (c *Cluster) connector(tap *Tap, config driver.Config, nodes ...int) *driver.Connector {
	for _, n := range nodes {
		config.Addresses = append(config.Addresses, c.Node(n).Address())
	}
	config.Target = cmp.Or(config.Target, driver.TargetAny) // followers must relay transactions too
	config.Dial = c.Network.dialer(c.credential.Load, tap)
	return c.newConnector(config)
}
