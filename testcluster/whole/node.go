package whole

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/transport"
)

// Node is a machine of a Cluster: a data directory, a clock, an address, and possibly a running process. Its methods
// must be called from the goroutine of the test or of its faults.
type Node struct {
	cluster *Cluster
	number  int
	// change is the argument of Configure, or nil. It is a pointer, so that a Node is comparable.
	change *func(*db.Config)
	// starts and moves count the calls of Open and Move.
	starts, moves int
	// life is the number of the current copy of the data directory. A killed process continues with the previous copy.
	life  int
	disk  *disk
	files *databaseFiles
	clock atomic.Int64 // nanoseconds that the wall clock is ahead
	db    *db.Node     // nil while the node is down
	// syncFault outlasts the disk of a process.
	syncFault syncFault
	// learner reports that the node is a permanent learner.
	learner bool
	// retired reports that the node must not be restarted.
	retired bool
}

func (n *Node) String() string { return fmt.Sprintf("node %d", n.number) }

// Number returns the number of the node in its Cluster.
func (n *Node) Number() int { return n.number }

// Address returns the address of the node in the Network.
func (n *Node) Address() string { return n.socket().String() }

func (n *Node) socket() *net.UDPAddr {
	return &net.UDPAddr{IP: net.IPv4(127, 0, 0, byte(1+n.moves)), Port: firstPort + n.number}
}

// Configure sets a function that changes the configuration of the node at each start, after Options.Configure. nil removes it.
func (n *Node) Configure(change func(*db.Config)) {
	if n.change = nil; change != nil {
		n.change = &change
	}
}

// Move gives a stopped node another address. Nothing arrives at the previous one.
func (n *Node) Move() { n.moves++ }

// Dir returns the current data directory. It changes when the node is killed.
func (n *Node) Dir() string { return n.copyOf(n.life) }

func (n *Node) copyOf(life int) string {
	return filepath.Join(n.cluster.dir, fmt.Sprintf("n%d.%d", n.number, life))
}

// Up reports whether the node's process runs.
func (n *Node) Up() bool { return n.db != nil }

// DB returns the running node, or nil.
func (n *Node) DB() *db.Node { return n.db }

// SetClock sets how far the node's wall clock is ahead of virtual time.
func (n *Node) SetClock(ahead time.Duration) {
	n.cluster.History.Note("fault", "the clock of %v is ahead by %v", n, ahead)
	n.clock.Store(int64(ahead))
}

// realElectionTimeout is the election timeout in real time.
const realElectionTimeout = 2 * time.Second

// Open starts the node with its data directory.
func (n *Node) Open() error {
	c := n.cluster
	n.starts++
	n.disk = newDisk(n.Dir(), &n.syncFault)
	n.files = newDatabaseFiles(n.disk)
	config := db.Machine{
		Seed:       generator(c.options.Seed, fmt.Sprint(n, ", start ", n.starts)).Uint64(),
		PacketConn: c.Network.open(n.socket()),
		Listener:   c.Network.listen(n.socket()),
		DialSocket: c.Network.Socket,
		LogFiles:   n.disk,
		SQLFault:   n.files.fault,
		Clock:      func() time.Time { return time.Now().Add(time.Duration(n.clock.Load())) },
		DiskSpace:  n.disk.space,
	}.Apply(db.Config{
		Data: n.Dir(), DefaultName: fmt.Sprint("n", n.number), Learner: n.learner, LogSegmentBytes: 1 << 20,
		Logger: slog.New(slog.NewTextHandler(c.History.writer(n.String()), &slog.HandlerOptions{ReplaceAttr: withoutTime})),
	})
	if c.options.RealTime {
		config.ElectionTimeout = realElectionTimeout
	}
	if n.number > 1 {
		config.Token = c.token
		for _, other := range c.running() {
			config.Join = append(config.Join, other.Address())
		}
	}
	if c.options.Configure != nil {
		c.options.Configure(n.number, &config)
	}
	if n.change != nil {
		(*n.change)(&config)
	}
	n.learner = config.Learner
	ctx, cancel := context.WithTimeout(c.Context(), 5*patience) // a node would try to join for ever
	defer cancel()
	node, err := db.Open(ctx, config)
	if err != nil {
		return fmt.Errorf("starting %v: %w", n, errors.Join(err, n.files.forget()))
	}
	n.db = node
	c.started = append(c.started, n)
	c.History.Note("fault", "%v has started", n)
	return nil
}

// withoutTime removes the time from a log line, because the History contains it.
func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// Start is Open, but an error ends the test.
func (n *Node) Start() {
	n.cluster.Helper()
	n.cluster.must(n.Open())
}

// Kill stops the process like kill -9 when all its goroutines wait.
func (n *Node) Kill() { n.die(false) }

// CutPower stops the process and undoes writes that were not synced.
func (n *Node) CutPower() { n.die(true) }

// die stops the process when all its goroutines wait.
func (n *Node) die(power bool) {
	n.cluster.Network.disconnect(n.number)
	n.cluster.quiet()
	n.disk.mu.Lock()
	err := n.fall(power)
	n.disk.mu.Unlock()
	n.bury(err)
}

// DieWithin stops the process, or simulates a power failure, before one of its next operations on files, and returns
// after that. If the node executes too few operations, it dies after two seconds.
func (n *Node) DieWithin(operations int, power bool) {
	dead := make(chan error, 1)
	n.disk.mu.Lock()
	n.disk.left, n.disk.death = operations, func() {
		n.cluster.Network.disconnect(n.number)
		dead <- n.fall(power)
	}
	n.disk.mu.Unlock()
	select {
	case err := <-dead:
		n.bury(err)
	case <-time.After(2 * time.Second):
		n.disk.mu.Lock()
		idle := n.disk.death != nil
		n.disk.death = nil
		n.disk.mu.Unlock()
		if idle {
			n.die(power)
		} else {
			n.bury(<-dead)
		}
	}
}

// fall creates the directory of the next life. The old process continues with the old files and without a network. This
// has the same effect as its death and requires no support in the product. No operation on a file may begin during the
// call.
func (n *Node) fall(power bool) error {
	c := n.cluster
	next := n.copyOf(n.life + 1)
	if err := copyStill(next, n.Dir()); err != nil || !power {
		return err
	}
	lost, err := n.disk.lose(next, c.survive)
	c.History.Note("fault", "power failure of %v, lost writes: %v", n, lost)
	c.Tally.add(func(t *Counts) {
		t.PowerLosses++
		for name, writes := range lost {
			if isNamed(name) {
				t.NamedLosses += writes
			}
		}
	})
	return err
}

// bury stops the old process after fall.
func (n *Node) bury(err error) {
	c := n.cluster
	c.Helper()
	c.must(err)
	old := n.Dir()
	n.life++
	c.History.Note("fault", "%v has crashed", n)
	c.Tally.add(func(t *Counts) { t.Kills++ })
	c.abort(n)
	c.must(os.RemoveAll(old))
}

// settle adds the counts of the process to the Tally before the process ends.
func (n *Node) settle() {
	chunks := n.db.Status().Snapshots.Chunks
	n.cluster.Tally.add(func(c *Counts) { c.Snapshots += chunks })
}

// Stop stops the process gracefully.
func (n *Node) Stop() {
	n.cluster.Helper()
	n.settle()
	n.cluster.must(errors.Join(n.db.Close(context.Background()), n.files.forget()))
	n.db = nil
}

// Retire stops the process of a node that is no longer a member. The checks ignore this node.
func (n *Node) Retire() {
	n.retired = true
	if n.Up() {
		n.cluster.Network.disconnect(n.number)
		n.cluster.abort(n)
	}
}

// Image returns a copy of the current data directory.
func (n *Node) Image() string {
	c := n.cluster
	c.Helper()
	c.quiet()
	c.images++
	image := filepath.Join(c.dir, fmt.Sprintf("image%d", c.images))
	c.must(os.CopyFS(image, os.DirFS(n.Dir())))
	return image
}

// Clone returns another machine with a copy of the current data directory. After it is started, two processes run as
// the same node until Settle.
func (n *Node) Clone() *Node {
	c := n.cluster
	c.Helper()
	image, clone := n.Image(), c.AddNode()
	c.must(os.Rename(image, clone.Dir()))
	c.History.Note("fault", "%v is a clone of %v", clone, n)
	return clone
}

// Settle waits until the node or its clone has stopped because of the other one, and returns the remaining one.
func (n *Node) Settle(clone *Node) *Node {
	c := n.cluster
	c.Helper()
	ended := func(n *Node) bool { return n.db.Err() != nil }
	c.Eventually("end of one of two processes", func() bool { return ended(n) || ended(clone) })
	gone, stays := n, clone
	if ended(clone) {
		gone, stays = clone, n
	}
	c.History.Note("fault", "%v ends: %v", gone, gone.db.Err())
	if !errors.Is(gone.db.Err(), transport.ErrCloned) {
		c.Errorf("violation: %v ended for another reason than a clone: %v", gone, gone.db.Err())
	}
	gone.Retire()
	return stays
}

// Revert replaces the data directory of a stopped node with an Image.
func (n *Node) Revert(image string) {
	c := n.cluster
	c.Helper()
	c.History.Note("fault", "%v gets an older disk", n)
	c.must(errors.Join(os.RemoveAll(n.Dir()), os.CopyFS(n.Dir(), os.DirFS(image))))
}
