package whole

import (
	"fmt"
	"slices"
	"time"
)

// fault injects a fault into a cluster, and ends it before it returns.
type fault struct {
	name   string
	weight int
	run    func(*Cluster)
}

// faults contains the faults from which Harm selects.
var faults = []fault{
	{"the leader crashes", 2, func(c *Cluster) { c.fall(c.Leader(), (*Node).Kill) }},
	{"a node crashes", 1, func(c *Cluster) { c.fall(c.anyNode(), (*Node).Kill) }},
	{"power failure of a node", 2, func(c *Cluster) { c.fall(c.anyNode(), (*Node).CutPower) }},
	{"power failure of all nodes", 1, (*Cluster).blackout},
	{"the leader crashes during an operation", 2, func(c *Cluster) { c.fallWithin(c.Leader(), false) }},
	{"power failure of a node during an operation", 2, func(c *Cluster) { c.fallWithin(c.anyNode(), true) }},
	{"a disk is full", 1, (*Cluster).fillDisk},
	{"the disk of a log fails", 1, (*Cluster).breakLog},
	{"the leadership is transferred", 2, (*Cluster).Transfer},
	{"answers are lost", 4, func(c *Cluster) { c.interrupt(toClients, c.random.IntN(20)) }},
	{"requests are lost", 2, func(c *Cluster) { c.interrupt(fromClients, c.random.IntN(20)) }},
	{"the leader is disconnected", 2, func(c *Cluster) { c.interrupt(Apart(c.Leader().number), 0) }},
	{"the leader is lost with pending transactions", 4, (*Cluster).losePending},
	{"a node is disconnected", 1, func(c *Cluster) { c.interrupt(Apart(c.anyNode().number), 0) }},
	{"a node does not receive messages of another", 2, func(c *Cluster) {
		from := c.anyNode()
		c.interrupt(Between(from.number, c.otherNode(from).number), c.random.IntN(20))
	}},
	{"packets are lost", 2, (*Cluster).lossy},
	{"packets above a size are lost", 1, (*Cluster).narrow},
	{"a clock is wrong", 1, func(c *Cluster) { c.misset(c.anyNode()) }},
	{"all clocks jump", 1, func(c *Cluster) { c.misset(c.running()...) }},
	{"a node gets an older disk", 1, (*Cluster).revert},
	{"the file of a database is damaged", 3, (*Cluster).damageFile},
	{"a node is cloned", 2, (*Cluster).clone},
	{"a new node replaces another", 1, (*Cluster).replace},
}

// Harm injects random faults, one after another with pauses, for a duration.
func (c *Cluster) Harm(span time.Duration) {
	c.Helper()
	c.load.harmed.Store(true)
	defer c.load.harmed.Store(false)
	var list []fault
	for _, f := range faults {
		list = append(list, slices.Repeat([]fault{f}, f.weight)...)
	}
	for begun := time.Now(); time.Since(begun) < span; {
		c.pause(time.Second)
		f := list[c.random.IntN(len(list))]
		c.History.Note("fault", "%s", f.name)
		c.Tally.add(func(t *Counts) { t.Faults++ })
		f.run(c)
		c.History.Note("fault", "end: %s", f.name)
	}
}

// pause waits for a random time below most.
func (c *Cluster) pause(most time.Duration) { time.Sleep(time.Duration(c.random.Int64N(int64(most)))) }

// anyNode returns a random running node. All members run between two faults.
func (c *Cluster) anyNode() *Node {
	up := c.running()
	return up[c.random.IntN(len(up))]
}

func (c *Cluster) otherNode(than *Node) *Node {
	for {
		if n := c.anyNode(); n != than {
			return n
		}
	}
}

// fall stops a node with die and restarts it.
func (c *Cluster) fall(n *Node, die func(*Node)) {
	die(n)
	c.pause(2 * time.Second)
	n.Start()
}

// fallWithin stops a node before one of its next operations on files and restarts it.
func (c *Cluster) fallWithin(n *Node, power bool) {
	operations := 1 + c.random.IntN(200)
	c.fall(n, func(n *Node) { n.DieWithin(operations, power) })
}

// fillDisk makes the disk of a node full for some time.
func (c *Cluster) fillDisk() {
	n := c.anyNode()
	n.disk.set(true, false)
	c.pause(3 * time.Second)
	n.disk.set(false, false)
	c.catchUp(n)
}

// breakLog makes the syncs of a log fail. The node must stop, and restarts with a disk that has lost writes.
func (c *Cluster) breakLog() {
	n := c.anyNode()
	n.disk.set(false, true)
	admin := c.Admin()
	defer admin.Close()
	c.Eventually("end of a node with a failed disk", func() bool {
		_ = admin.Control("set", "cluster.replace_after=10m") // the node detects the fault at a write, which may fail
		return n.db.Err() != nil
	})
	c.fall(n, (*Node).CutPower)
}

// blackout simulates a power failure of all nodes at the same time.
func (c *Cluster) blackout() {
	all := c.running()
	for _, n := range all {
		c.Network.disconnect(n.number)
	}
	for _, n := range all {
		n.CutPower()
	}
	c.pause(time.Second)
	for _, n := range all {
		n.Start()
	}
}

// interrupt drops the packets of a way for some time.
func (c *Cluster) interrupt(way Way, spared int) {
	c.Tally.add(func(t *Counts) { t.Cuts++ })
	c.Network.Cut(way, spared)
	c.pause(3 * time.Second)
	c.Network.Heal()
}

// losePending disconnects or kills a distant leader while transactions of both kinds follow each other closely, in
// one or several databases.
func (c *Cluster) losePending() {
	const clients = 6
	defer c.load.takeTurn()()
	c.Network.Place(10*time.Millisecond, 0)
	defer c.Network.Place(0, 0)
	ready := c.readyDatabases()
	stop := c.crowdIn(ready[c.random.IntN(len(ready)):], clients, func(_ int, client *Client) {
		if client.Do(kindLists, 2*time.Second) != nil { // the ledger records failures
			time.Sleep(10 * time.Millisecond)
		}
	})
	c.pause(100 * time.Millisecond)
	leader := c.Leader()
	c.Tally.add(func(t *Counts) { t.Cuts++ })
	c.Network.Cut(Apart(leader.number), 0)
	c.pause(100 * time.Millisecond)
	if c.random.IntN(2) == 0 {
		leader.Kill()
	}
	stop()
	c.pause(time.Second)
	if c.Network.Heal(); !leader.Up() {
		leader.Start()
	}
}

// misset sets wrong clocks on nodes for some time.
func (c *Cluster) misset(nodes ...*Node) {
	ahead := time.Duration(c.random.Int64N(int64(4*time.Hour))) - 2*time.Hour
	for _, n := range nodes {
		n.SetClock(ahead)
	}
	c.pause(5 * time.Second)
	for _, n := range nodes {
		n.SetClock(0)
	}
}

// revert returns a node to an earlier copy of its disk, and waits until the node has caught up. If another node failed
// before that, entries that only these two nodes had could be lost.
func (c *Cluster) revert() {
	n := c.anyNode()
	image := n.Image()
	c.pause(2 * time.Second)
	n.Kill()
	n.Revert(image)
	c.pause(time.Second)
	c.Leader()
	n.Start()
	c.catchUp(n)
}

// clone starts a copy of a node's directory: while the node runs, when it restarts, or while it is disconnected.
func (c *Cluster) clone() {
	n := c.anyNode()
	clone := n.Clone()
	c.pause(2 * time.Second)
	way := c.random.IntN(3)
	switch way {
	case 0:
		n.Kill()
		c.pause(time.Second)
		n.Start()
	case 1:
		c.Network.Cut(Apart(n.number), 0)
	}
	clone.Start()
	if way == 1 {
		c.pause(10 * time.Second)
		c.Network.Heal()
	}
	c.catchUp(n.Settle(clone))
}

// catchUp waits until a node has applied all entries that are committed now.
func (c *Cluster) catchUp(n *Node) {
	commit := c.Leader().db.Status().Raft.Commit
	c.Eventually(fmt.Sprintf("%v with all entries", n), func() bool { return n.db.Status().Raft.Applied >= commit })
}

// replace adds a new node and removes another one.
func (c *Cluster) replace() {
	old, fresh := c.anyNode(), c.AddNode()
	fresh.Start()
	admin := c.Admin()
	defer admin.Close()
	c.Eventually("new voter", func() bool { return c.Leader().db.Status().Raft.Configuration.Voter(fresh.db.ID()) })
	id := old.db.ID()
	c.Eventually("removal", func() bool {
		err := admin.Control("remove", fmt.Sprint(id))
		c.History.Note("fault", "removing %v: %v", old, err)
		return !c.Leader().db.Status().Raft.Configuration.Member(id)
	})
	old.Retire()
}

// narrow drops the large packets between a node and the others for some time. About half of the sizes are too small
// for QUIC.
func (c *Cluster) narrow() {
	c.Network.Narrow(Apart(c.anyNode().number), 900+c.random.IntN(600))
	c.pause(8 * time.Second)
	c.Network.Heal()
}

func (c *Cluster) lossy() {
	c.Network.Lose(everywhere, 0.05+c.random.Float64()/4)
	c.pause(5 * time.Second)
	c.Network.Heal()
}
