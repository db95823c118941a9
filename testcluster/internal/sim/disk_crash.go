package sim

import (
	"maps"
	"slices"
)

// Crash simulates a power failure: it ends the process and determines which changes that are not durable survive.
func (d *Disk) Crash() { d.lose(d.odds(), d.faults.Flip) }

// Kill ends only the process. Its unsynced writes remain and can still be lost by a later Crash. Data dropped by a
// failed Sync may disappear from the cache.
func (d *Disk) Kill() {
	d.endProcess()
	d.files(d.root.dir, func(_ string, n *inode) {
		if len(n.stale) > 0 && d.chance.IntN(2) == 0 {
			n.evict()
		}
	})
}

// Replace replaces the disk with an empty one.
func (d *Disk) Replace() {
	d.endProcess()
	d.root = &inode{dir: newDirectory()}
	d.unsynced, d.used = 0, 0
	d.recent = [recentWrites]durableWrite{}
}

// Revert replaces the content with that of old, an earlier result of Durable.
func (d *Disk) Revert(old *Disk) {
	d.Replace()
	d.root = old.root
	d.files(d.root.dir, func(_ string, n *inode) { d.used += n.size })
}

// Durable returns a copy of the disk with only the durable content. It does not change the disk.
func (d *Disk) Durable() *Disk {
	c := *NewDisk(0)
	c.root = d.root.copyDurable(map[*inode]*inode{})
	c.files(c.root.dir, func(_ string, n *inode) { c.used += n.size })
	return &c
}

// odds returns the probability with which a crash keeps a change that is not durable. The extreme values are frequent,
// because a single lost write is unlikely if all other writes can be lost too.
func (d *Disk) odds() float64 {
	return [...]float64{0, 0.1, 0.5, 0.5, 0.9, 1}[d.chance.IntN(6)]
}

// lose ends the process. Each change that is not durable survives with the probability keep, and each surviving sector
// has a wrong bit with the probability flip.
func (d *Disk) lose(keep, flip float64) {
	d.endProcess()
	d.crashes++
	d.used = 0
	d.resolveNames(d.root.dir, keep, flip)
	d.unsynced = 0
}

// resolveNames determines which names survive, and then the content of their files.
func (d *Disk) resolveNames(dir *directory, keep, flip float64) {
	for _, c := range dir.pending {
		if d.chance.Float64() < keep {
			c.apply(dir.durable)
		}
	}
	dir.pending = nil
	dir.live = maps.Clone(dir.durable)
	for _, name := range slices.Sorted(maps.Keys(dir.live)) {
		switch n := dir.live[name]; {
		case n.dir != nil:
			d.resolveNames(n.dir, keep, flip)
		case n.seen != d.crashes: // two directories may contain the file
			n.seen = d.crashes
			n.lose(d, keep, flip)
			d.used += n.size
		}
	}
}

// lose determines the content of a file after a crash.
func (n *inode) lose(d *Disk, keep, flip float64) {
	n.evict()
	if n.clean() {
		return
	}
	sizes := append(slices.Clone(n.sizes), n.size)
	size := sizes[len(sizes)-1]
	if d.chance.Float64() >= keep {
		size = sizes[d.chance.IntN(len(sizes))]
	}
	n.content = n.resolve(d, keep, flip)
	n.size = size
	n.grow(size)
	clear(n.content[size:])
	n.undo, n.saved, n.sizes = nil, nil, nil
}

// evict removes cached data that are not durable.
func (n *inode) evict() {
	for s, old := range n.stale {
		copy(n.content[s:], old)
	}
	n.stale = nil
}

// resolve returns the content after a crash, in which each sector of each unsynced write survives with the probability
// keep.
func (n *inode) resolve(d *Disk, keep, flip float64) []byte {
	platter := slices.Clone(n.content)
	after := make([][]byte, len(n.undo))
	for i, e := range slices.Backward(n.undo) {
		after[i] = slices.Clone(platter[e.from:e.to])
		copy(platter[e.from:e.to], n.before(e))
	}
	for i, e := range n.undo {
		for s := e.from; s < e.to; s += sector {
			if d.chance.Float64() >= keep {
				continue
			}
			old := platter[s : s+sector]
			written := after[i][s-e.from:][:sector]
			if d.happens(flip) {
				d.flip(old, written)
			}
			copy(old, written)
		}
	}
	return platter
}

// flip reverts one bit that changes from old to written, if there is one.
func (d *Disk) flip(old, written []byte) {
	at := d.chance.IntN(sector)
	for range sector {
		if diff := old[at] ^ written[at]; diff != 0 {
			written[at] ^= diff & -diff
			return
		}
		at = (at + 1) % sector
	}
}

// files calls do for each file that processes can see, in the order of the names.
func (d *Disk) files(dir *directory, do func(name string, n *inode)) {
	for _, name := range slices.Sorted(maps.Keys(dir.live)) {
		if n := dir.live[name]; n.dir != nil {
			d.files(n.dir, func(under string, n *inode) { do(name+"/"+under, n) })
		} else {
			do(name, n)
		}
	}
}

// copyDurable returns a copy of the durable content of a file or directory. copies contains the copies made so far.
func (n *inode) copyDurable(copies map[*inode]*inode) *inode {
	if c := copies[n]; c != nil {
		return c
	}
	c := &inode{}
	copies[n] = c
	if n.dir != nil {
		c.dir = newDirectory()
		for name, child := range n.dir.durable {
			c.dir.durable[name] = child.copyDurable(copies)
		}
		c.dir.live = maps.Clone(c.dir.durable)
		return c
	}
	c.content = slices.Clone(n.content)
	for _, e := range slices.Backward(n.undo) {
		copy(c.content[e.from:e.to], n.before(e))
	}
	for s, old := range n.stale {
		copy(c.content[s:], old)
	}
	if c.size = n.size; len(n.sizes) > 0 {
		c.size = n.sizes[0]
	}
	c.grow(c.size)
	clear(c.content[c.size:])
	c.bad, c.newest = maps.Clone(n.bad), slices.Clone(n.newest)
	return c
}
