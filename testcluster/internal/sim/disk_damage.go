package sim

import (
	"fmt"
	"strings"
)

// Damage describes damage to durable data. Settled proposes it, and Inflict executes it.
type Damage struct {
	// Name is the path of the file from the root, with slashes.
	Name string
	Kind DamageKind
	// sectors contains the offsets of the damaged sectors. source is the lost or misdirected write.
	sectors []int
	source  *durableWrite
}

// DamageKind is the kind of a Damage.
type DamageKind uint8

const (
	// BitRot changes one bit.
	BitRot DamageKind = iota
	// Zeroed overwrites a sector with zeros.
	Zeroed
	// Latent makes a sector unreadable until it is written whole. A write to a part of it fails.
	Latent
	// LostWrite undoes an earlier write that the disk reported as done.
	LostWrite
	// Misdirected undoes an earlier write and writes its content to another position.
	Misdirected
	damageKinds
)

func (k DamageKind) String() string {
	return [...]string{"bit rot", "zeroed sector", "latent sector", "lost write", "misdirected write"}[k]
}

func (d Damage) String() string {
	return fmt.Sprintf("%s in %s at %d", d.Kind, d.Name, d.sectors)
}

const (
	// recentWrites is the number of last writes that can be lost or misdirected. recentBytes is their maximum size.
	recentWrites = 16
	recentBytes  = 8 << 10
)

// durableWrite is a write that has become durable.
type durableWrite struct {
	node          *inode
	from          int
	before, after []byte
}

// remember stores a write that becomes durable. It reuses the memory of the slot.
func (d *Disk) remember(n *inode, e extent) {
	if e.at < 0 || e.to-e.from > recentBytes {
		return
	}
	w := &d.recent[d.at]
	d.at = (d.at + 1) % recentWrites
	w.node, w.from = n, e.from
	w.before = append(w.before[:0], n.before(e)...)
	w.after = append(w.after[:0], n.content[e.from:e.to]...)
}

// Settled proposes damage to a file whose name contains part. It returns false if it finds no suitable position.
//
// Except for Latent, it never selects a sector that the last sync of the file has written or that was written since. No
// log can distinguish damage there from an interrupted write. Therefore a log can detect all entries that it loses by
// the proposed damage.
func (d *Disk) Settled(part string) (Damage, bool) {
	var names []string
	var nodes []*inode
	d.files(d.root.dir, func(name string, n *inode) {
		if strings.Contains(name, part) && len(n.sizes) == 0 && n.size > 0 {
			names, nodes = append(names, name), append(nodes, n)
		}
	})
	if len(nodes) == 0 {
		return Damage{}, false
	}
	i := d.chance.IntN(len(nodes))
	n := nodes[i]
	damage := Damage{Name: names[i], Kind: DamageKind(d.chance.IntN(int(damageKinds)))}
	if damage.Kind == LostWrite || damage.Kind == Misdirected {
		return damage, d.settledWrite(n, &damage)
	}
	return damage, d.settledSector(n, &damage)
}

// settledSector selects a sector. It prefers sectors with data, because most of a log file is zeros.
func (d *Disk) settledSector(n *inode, damage *Damage) bool {
	const tries = 8
	for range tries {
		s := d.chance.IntN(len(n.content)/sector) * sector
		if (damage.Kind == Latent || n.settled(s)) && (!zero(n.content[s:s+sector]) || d.chance.IntN(tries) == 0) {
			damage.sectors = []int{s}
			return true
		}
	}
	return false
}

// settledWrite selects a recent write to n. Sectors that were overwritten later are not affected.
func (d *Disk) settledWrite(n *inode, damage *Damage) bool {
	w := &d.recent[d.chance.IntN(recentWrites)]
	if w.node != n {
		return false
	}
	for at := 0; at < len(w.after); at += sector {
		s := w.from + at
		if s >= n.size || string(n.content[s:s+sector]) != string(w.after[at:at+sector]) {
			continue
		}
		if !n.settled(s) {
			return false
		}
		damage.sectors = append(damage.sectors, s)
	}
	damage.source = w
	if len(damage.sectors) == 0 || damage.Kind == LostWrite {
		return len(damage.sectors) > 0
	}
	// The position to which the misdirected write went.
	var elsewhere Damage
	if !d.settledSector(n, &elsewhere) {
		return false
	}
	damage.sectors = append(damage.sectors, elsewhere.sectors...)
	return true
}

// settled reports whether damage to the sector at s can be distinguished from an interrupted write.
func (n *inode) settled(s int) bool {
	for _, writes := range [][]extent{n.newest, n.undo} {
		for _, e := range writes {
			if e.from <= s && s < e.to {
				return false
			}
		}
	}
	return true
}

// Inflict executes damage that Settled has proposed. The disk must not have been used in between. Processes see the
// damage immediately.
func (d *Disk) Inflict(damage Damage) {
	n := d.named(damage.Name)
	switch damage.Kind {
	case BitRot:
		n.content[damage.sectors[0]+d.chance.IntN(sector)] ^= 1 << d.chance.IntN(8)
	case Zeroed:
		clear(n.content[damage.sectors[0]:][:sector])
	case Latent:
		if n.bad == nil {
			n.bad = map[int]bool{}
		}
		n.bad[damage.sectors[0]] = true
	case LostWrite, Misdirected:
		w, undone := damage.source, damage.sectors
		if damage.Kind == Misdirected {
			last := len(undone) - 1
			copy(n.content[undone[last]:][:sector], w.after[undone[0]-w.from:])
			undone = undone[:last]
		}
		for _, s := range undone {
			copy(n.content[s:s+sector], w.before[s-w.from:])
		}
	}
	clear(n.content[n.size:])
}

// named returns the file with a name that Settled uses.
func (d *Disk) named(name string) (found *inode) {
	d.files(d.root.dir, func(other string, n *inode) {
		if other == name {
			found = n
		}
	})
	return found
}

func zero(b []byte) bool {
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}
