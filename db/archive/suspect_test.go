package archive

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// divergence is a cluster in which node 1 has one changed bit in a database. Both have the same log.
type divergence struct {
	*testing.T
	store     Store
	good, bad *node
	// victim has the changed bit.
	victim, other model.Database
}

// withDivergence runs a test for default and for a named database.
func withDivergence(t *testing.T, test func(d *divergence)) {
	t.Parallel()
	for _, names := range [][2]string{{"shop", "default"}, {"default", "shop"}} {
		t.Run(names[0], func(t *testing.T) {
			d := &divergence{T: t, store: Encrypted(memory{}, keysOf(t, newKey(t))), good: newNode(t)}
			d.good.apply(creation("shop"))
			d.good.runIn(model.DatabaseID(len(d.good.log)), "create table t(a integer primary key, b)")
			d.victim, _ = d.good.Lookup(names[0])
			d.other, _ = d.good.Lookup(names[1])
			d.good.runIn(d.victim.ID, "insert into t(b) values ('unpaid')")
			log := slices.Clone(d.good.log)
			last := &log[len(log)-1]
			last.Data = bytes.Replace(last.Data, []byte("unpaid"), []byte("Unpaid"), 1)
			d.bad = emptyNode(t, epoch0).follow(log).follow(d.good.log)
			test(d)
		})
	}
}

func (d *divergence) write(in model.Database, text string) raft.Index {
	d.good.now = d.good.now.Add(time.Minute)
	d.good.runIn(in.ID, text)
	return d.bad.follow(d.good.log).Set.Applied()
}

func (d *divergence) writeOther() raft.Index {
	return d.write(d.other, "replace into t values (1, 'post')")
}

// meet executes a write whose result depends on the changed bit.
func (d *divergence) meet() raft.Index {
	return d.write(d.victim, "update t set b = 'paid' where b = 'unpaid'")
}

// heal records the healing of node 1 at a leader that ends before its snapshot.
func (d *divergence) heal() {
	p := d.good.as(2, d.store)
	p.do(p.uploader.shipper.step)
	g := Healing{Node: 1, Database: d.victim.ID, First: 1, Last: d.good.Set.Applied(), Time: d.good.now}
	if err := p.uploader.Record(d.Context(), g); err != nil {
		d.Fatal(err)
	}
}

func (d *divergence) history() *History {
	h, err := readEpoch(d.Context(), d.store, "c", "0")
	if err != nil {
		d.Fatal(err)
	}
	return h
}

func (d *divergence) expect(in model.Database, index raft.Index, want string) {
	d.Helper()
	if got := rowsAt(d.T, d.store, d.history(), in.Name, index); got != want {
		d.Errorf("%s at entry %d is %q, want %q", in.Name, index, got, want)
	}
}

func (d *divergence) check(from raft.Index) error {
	return (&Restorer{Store: d.store, Dir: d.TempDir()}).CheckFrom(d.Context(), from)
}

// The snapshot of node 1 is older than its damage, and its results are wrong.
func TestWrongResults(t *testing.T) {
	withDivergence(t, func(d *divergence) {
		before := d.good.as(1, d.store).ship().Set.Applied()
		d.meet()
		inside := d.writeOther()
		d.bad.as(1, d.store).ship()
		d.expect(d.other, 0, "post")
		d.expect(d.victim, 0, "suspect")
		d.heal()
		d.good.as(3, d.store).ship()
		d.expect(d.victim, before, "unpaid")
		d.expect(d.victim, inside, "paid")
		d.expect(d.victim, 0, "paid")
		if err := d.check(0); err != nil {
			d.Error(err)
		}
	})
}

func TestOnlySnapshotIsWrong(t *testing.T) {
	withDivergence(t, func(d *divergence) {
		d.bad.as(1, d.store).ship()
		inside := d.writeOther()
		d.heal()
		d.expect(d.victim, 0, "suspect")
		d.good.as(3, d.store).ship()
		d.expect(d.victim, 0, "unpaid")
		d.expect(d.victim, inside, "suspect")
		d.expect(d.other, inside, "post")
		if err := d.check(0); !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), "database "+d.victim.Name) ||
			!strings.Contains(err.Error(), fmt.Sprint("--accept-gaps-before ", inside+1)) {
			d.Errorf("the check returns %v", err)
		}
		if err := d.check(inside + 1); err != nil {
			d.Error(err)
		}
	})
}

// The intact snapshot before a wrong one serves instead, and expires only when no moment needs it.
func TestEarlierSnapshotIsRight(t *testing.T) {
	withDivergence(t, func(d *divergence) {
		d.good.as(2, d.store).ship()
		bad := d.bad.as(1, d.store)
		bad.uploader.require(d.writeOther())
		bad.ship()
		inside := d.meet()
		bad.ship()
		d.good.now = d.good.now.Add(20 * time.Hour)
		d.heal()
		leader := d.good.as(3, d.store)
		leader.uploader.config.Keep = 10 * time.Hour
		leader.ship()
		d.expect(d.victim, inside-1, "unpaid")
		d.expect(d.victim, inside, "paid")
		h := d.history()
		if err := errors.Join(h.Inspect(d.Context(), d.store), d.check(0)); err != nil || len(h.Suspects()) != 1 {
			d.Errorf("the suspects are %q, %v", h.Suspects(), err)
		}
		for range 2 {
			d.good.now = d.good.now.Add(fullInterval)
			d.writeOther()
			leader.ship().ship()
		}
		if h := d.history(); len(h.healings) > 0 {
			d.Errorf("the healing has not expired with its snapshots: %v", h.Snapshots)
		}
	})
}

// Node 1 is replaced before a check could find its damage.
func TestAuthorEscapesCheck(t *testing.T) {
	withDivergence(t, func(d *divergence) {
		d.bad.as(1, d.store).ship()
		leader := d.good.as(2, d.store)
		for range 2 { // the second check covers the files of the new snapshot
			leader.compared = d.writeOther()
			leader.ship()
		}
		d.expect(d.victim, 0, "unpaid")
		if h := d.history(); len(h.Snapshots) != 2 {
			d.Errorf("the snapshots are %v", h.Snapshots)
		}
	})
}

// A merged span still tells which database differs.
func TestMergedChains(t *testing.T) {
	withDivergence(t, func(d *divergence) {
		d.bad.as(1, d.store).ship()
		leader := d.good.as(2, d.store)
		for _, write := range []func() raft.Index{d.writeOther, d.writeOther, d.meet, d.meet} {
			write()
			leader.ship()
		}
		d.good.now = d.good.now.Add(mergeAge)
		d.meet()
		if leader.ship(); len(d.history().Log) != 2 {
			d.Fatalf("the spans are %v", d.history().Log)
		}
		d.expect(d.other, 0, "post")
		d.expect(d.victim, 0, "suspect")
	})
}
