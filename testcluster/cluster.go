package testcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// Config describes a cluster in one process.
type Config struct {
	// Nodes is the number of voters, Learners the number of additional learners.
	Nodes, Learners int
	// Dir contains the data directories n1, n2 … The caller removes it.
	Dir string
	// Seed seeds the random faults of the network.
	Seed uint64
	// ElectionTimeout is the election timeout of every node, or 0 for the default.
	ElectionTimeout time.Duration
	// LogSegmentBytes, LogKeepBytes and LogMaxBytes are passed to every node (db.Config).
	LogSegmentBytes, LogKeepBytes, LogMaxBytes int64
	// Archive is passed to every node (db.Config). It may be nil.
	Archive archive.Store
	// Logger receives the logs of all nodes with the attribute "name". It may be nil.
	Logger *slog.Logger
}

// Cluster is a cluster in this process: complete nodes with data directories and QUIC over loopback, connected by a
// Network that injects faults. Nodes are numbered from 1. Node 1 is the founder, and learners have the highest numbers.
type Cluster struct {
	config  Config
	network *Network

	mu      sync.Mutex // guards members' nodes; not held while a node opens or closes
	members []*member
}

// member is a node with the configuration for its next start.
type member struct {
	config db.Config
	node   *db.Node // nil while the node is down
	disk   *Disk
	// clock is the difference between the node's clock and the system clock in nanoseconds.
	clock atomic.Int64
}

// ErrDown is returned if a node is not running.
var ErrDown = errors.New("the node is down")

// Start creates a cluster and returns when all nodes have their final role.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	if config.Nodes < 1 {
		return nil, errors.New("a cluster needs a node")
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{config: config, network: NewNetwork(config.Seed)}
	for i := 1; i <= config.Nodes+config.Learners; i++ {
		if err := c.add(ctx, i, i > config.Nodes, 1); err != nil {
			return nil, errors.Join(fmt.Errorf("starting node %d: %w", i, err), c.Close())
		}
	}
	if err := c.awaitVoters(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Add starts another node and returns its number. The node is a member when Add returns. Unless learner is set, it
// becomes a voter later. After an error the node is down, and Restart repeats the attempt.
func (c *Cluster) Add(ctx context.Context, learner bool) (i int, err error) {
	through := 0
	for at := range c.Size() {
		if c.Node(at+1) != nil {
			through = at + 1
			break
		}
	}
	if through == 0 {
		return 0, fmt.Errorf("adding a node: no other is running: %w", ErrDown)
	}
	i = c.Size() + 1
	if err := c.add(ctx, i, learner, through); err != nil {
		return i, fmt.Errorf("adding node %d: %w", i, err)
	}
	return i, nil
}

// add starts the i-th node for the first time.
func (c *Cluster) add(ctx context.Context, i int, learner bool, through int) error {
	name := fmt.Sprintf("n%d", i)
	config := db.Config{
		Data: filepath.Join(c.config.Dir, name), Name: name, ElectionTimeout: c.config.ElectionTimeout,
		Logger: c.config.Logger.With("name", name), Learner: learner,
		LogSegmentBytes: c.config.LogSegmentBytes, LogKeepBytes: c.config.LogKeepBytes, LogMaxBytes: c.config.LogMaxBytes,
		Archive: c.config.Archive,
	}
	if i > 1 {
		config.Join = []string{c.Address(through)}
		config.Token = "@" + filepath.Join(c.config.Dir, "n1", "join-token")
	}
	m := &member{disk: newDisk()}
	db.MachineOf(&config).LogFiles = m.disk
	db.MachineOf(&config).Clock = func() time.Time { return time.Now().Add(time.Duration(m.clock.Load())) }
	m.config = config
	c.mu.Lock()
	c.members = append(c.members, m)
	c.mu.Unlock()
	return c.open(ctx, i)
}

// open starts the i-th node on a packet connection of the network.
func (c *Cluster) open(ctx context.Context, i int) error {
	conn, err := c.network.PacketConn(i)
	if err != nil {
		return err
	}
	clients, err := c.network.Listener(i)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	m := c.member(i)
	machine := db.MachineOf(&m.config)
	machine.PacketConn, machine.Listener = conn, clients
	node, err := db.Open(ctx, m.config)
	if err != nil {
		return err
	}
	c.mu.Lock()
	m.node = node
	c.mu.Unlock()
	return nil
}

func (c *Cluster) member(i int) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[i-1]
}

// awaitVoters waits until the first node's configuration contains all voters and learners, and all have caught up.
func (c *Cluster) awaitVoters(ctx context.Context) error {
	return poll(ctx, func() error {
		configuration := c.Node(1).Status().Raft.Configuration
		if len(configuration.Voters) != c.config.Nodes || len(configuration.Learners) != c.config.Learners {
			return fmt.Errorf("waiting for %d voters and %d learners: the cluster has %v", c.config.Nodes, c.config.Learners, configuration)
		}
		for i := 1; i <= c.Size(); i++ {
			if err := c.Node(i).AwaitStart(ctx); err != nil {
				return fmt.Errorf("waiting for node %d: %w", i, err)
			}
		}
		return nil
	})
}

// pollInterval is the interval at which poll repeats a check.
const pollInterval = 5 * time.Millisecond

// poll repeats try until it succeeds. When ctx ends, it returns the last error of try.
func poll(ctx context.Context, try func() error) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return err
		}
	}
}

// Size returns the number of nodes, learners included.
func (c *Cluster) Size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.members)
}

// checkNumber returns an error if no node has the number i.
func (c *Cluster) checkNumber(i int) error {
	if size := c.Size(); i < 1 || i > size {
		return fmt.Errorf("there is no node %d: the nodes are 1 to %d", i, size)
	}
	return nil
}

// Node returns the i-th node, or nil while it is down.
func (c *Cluster) Node(i int) *db.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[i-1].node
}

// State is the state that a node reports.
type State struct {
	// Role is leader, follower, candidate or learner, or empty if the node is down.
	Role string
	Term raft.Term
	// Voters is the number of voters, Last the last entry of the log, Applied the last applied entry.
	Voters        int
	Last, Applied raft.Index
	// ElectionTimeout is the node's current election timeout.
	ElectionTimeout time.Duration
}

// State returns the state of the i-th node.
func (c *Cluster) State(i int) State {
	node := c.Node(i)
	if node == nil || node.Err() != nil { // a removed node stops
		return State{}
	}
	s := node.Status()
	return State{Role: s.Role(), Term: s.Raft.Term, Voters: len(s.Raft.Configuration.Voters),
		Last: s.Raft.Last.Index, Applied: s.Raft.Applied, ElectionTimeout: time.Duration(s.Raft.ElectionTicks) * replica.Tick}
}

// Address returns the address of the i-th node, which does not change at a restart.
func (c *Cluster) Address(i int) string { return c.network.Address(i) }

// Credential returns the path of the first administrator's certificate.
func (c *Cluster) Credential() string { return filepath.Join(c.config.Dir, "n1", "admin.pem") }

// Leader waits until one of the given nodes, by default any node, is the leader, and returns its number.
func (c *Cluster) Leader(ctx context.Context, among ...int) (leader int, err error) {
	if len(among) == 0 {
		for i := range c.Size() {
			among = append(among, i+1)
		}
	}
	err = poll(ctx, func() error {
		for _, i := range among {
			if n := c.Node(i); n != nil && n.Status().Raft.Role == raft.Leader {
				leader = i
				return nil
			}
		}
		return fmt.Errorf("none of the nodes %v is the leader", among)
	})
	return leader, err
}

// Kill stops a node as kill -9 would. Packets that it sends while stopping are dropped.
func (c *Cluster) Kill(i int) error {
	c.network.Silence(i, true)
	return c.close(context.Background(), i, (*db.Node).Abort)
}

// Stop stops a node gracefully.
func (c *Cluster) Stop(ctx context.Context, i int) error {
	return c.close(ctx, i, (*db.Node).Close)
}

func (c *Cluster) close(ctx context.Context, i int, stop func(*db.Node, context.Context) error) error {
	if err := c.checkNumber(i); err != nil {
		return err
	}
	c.mu.Lock()
	m := c.members[i-1]
	node := m.node
	m.node = nil
	c.mu.Unlock()
	m.disk.Resume() // a node cannot be closed while it waits for its disk
	if node == nil {
		return fmt.Errorf("node %d: %w", i, ErrDown)
	}
	return stop(node, ctx)
}

// Restart starts a stopped node with its directory and address.
func (c *Cluster) Restart(ctx context.Context, i int) error {
	if err := c.checkNumber(i); err != nil {
		return err
	}
	if c.Node(i) != nil {
		return fmt.Errorf("node %d is running", i)
	}
	c.network.Silence(i, false)
	return c.open(ctx, i)
}

// Partition disconnects groups of nodes from each other. A node without a group is isolated.
func (c *Cluster) Partition(groups ...[]int) error {
	seen := make(map[int]bool)
	for _, i := range slices.Concat(groups...) {
		if err := c.checkNumber(i); err != nil {
			return err
		}
		if seen[i] {
			return fmt.Errorf("node %d is in two groups", i)
		}
		seen[i] = true
	}
	c.network.Partition(groups...)
	return nil
}

// Cut drops all packets from one node to another until it is called with false, or until Heal. It does not affect the
// other direction.
func (c *Cluster) Cut(from, to int, cut bool) error {
	if size := c.Size(); from < 1 || from > size || to < 1 || to > size {
		return fmt.Errorf("there is no connection from node %d to node %d: the nodes are 1 to %d", from, to, size)
	}
	c.network.Cut(from, to, cut)
	return nil
}

// Heal ends all network faults. It does not start nodes.
func (c *Cluster) Heal() { c.network.Heal() }

// Slow delays all packets from a node to the other nodes.
func (c *Cluster) Slow(i int, delay time.Duration) error {
	if err := c.checkNumber(i); err != nil {
		return err
	}
	c.network.Slow(i, delay)
	return nil
}

// Disk returns the disk of the i-th node's log.
func (c *Cluster) Disk(i int) *Disk { return c.member(i).disk }

// SetClock sets the wall clock of a node ahead of the system clock.
func (c *Cluster) SetClock(i int, ahead time.Duration) error {
	if err := c.checkNumber(i); err != nil {
		return err
	}
	c.member(i).clock.Store(int64(ahead))
	return nil
}

// Close stops all nodes and the network.
func (c *Cluster) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	c.Heal()
	var errs []error
	for i := len(c.members); i >= 1; i-- {
		if err := c.close(ctx, i, (*db.Node).Abort); err != nil && !errors.Is(err, ErrDown) {
			errs = append(errs, fmt.Errorf("closing node %d: %w", i, err))
		}
	}
	return errors.Join(append(errs, c.network.Close())...)
}

// closeTimeout limits the duration of Close.
const closeTimeout = 5 * time.Second

// MoveLeader transfers the leadership at each interval until stop is called. stop returns the number of transfers.
func (c *Cluster) MoveLeader(ctx context.Context, interval time.Duration) (stop func() int) {
	moved, ended := 0, make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer close(ended)
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if c.transfer(ctx) == nil { // it may fail during an election
				moved++
			}
		}
	}()
	return func() int {
		cancel()
		<-ended
		return moved
	}
}

// transfer makes the leader transfer its leadership.
func (c *Cluster) transfer(ctx context.Context) (err error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	node := c.Node(leader)
	if node == nil {
		return ErrDown
	}
	connector := node.Connector()
	defer func() { err = errors.Join(err, connector.Close()) }()
	conn, err := connector.Open(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	results, err := conn.Control(ctx, "transfer")
	if err != nil {
		return err
	}
	return results.Close()
}
