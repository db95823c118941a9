package whole

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/db/sqlite"
)

// TestBadDisk proves that one bad disk spoils neither the good copies nor the archive. Each seed spoils one copy of a
// database, between other faults. After one consistency check, all nodes and the newest state of the archive must equal
// the model. Only if a snapshot has taken the place of an independent copy, a warning may name that database instead.
func TestBadDisk(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+sized(1, *seedCount); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			store := archive.Directory(t.TempDir())
			configure := func(node int, config *db.Config) {
				shortLogs(node, config)
				config.Archive = store
			}
			Start(t, Options{Seed: seed, Explain: *explain, Configure: configure}, func(c *Cluster) {
				b := &badDisk{invoices: newInvoices(c), store: store}
				b.run()
				b.check()
			})
		})
	}
}

// badDisk is one run of TestBadDisk.
type badDisk struct {
	*invoices
	store archive.Store
	// spoiled is the database with the bad copy. isSilent reports that this copy is readable.
	spoiled  string
	isSilent bool
	// isDisputed reports that the status has named it. The operator then changes nothing more.
	isDisputed bool
}

// badDiskSteps are the events before and after the copy is spoiled.
var badDiskSteps = []struct {
	name string
	run  func(*badDisk)
}{
	{"a write meets the row", func(b *badDisk) { b.pay(b.spoiled) }},
	{"a snapshot is archived", (*badDisk).archiveSnapshot},
	{"a node crashes", func(b *badDisk) { b.restart(b.anyNode()) }},
	{"a lost machine is replaced", func(b *badDisk) { b.awaitOperator(); b.replaceLost(b.anyNode()); b.awaitCopy() }},
	{"a running machine is replaced", (*badDisk).replaceRunning},
	{"some disks become older", (*badDisk).revertSome},
	{"all disks become older", (*badDisk).revertAll},
}

func (b *badDisk) run() {
	b.spoiled = invoiceDatabases[b.random.IntN(len(invoiceDatabases))]
	b.steps(b.random.IntN(2))
	b.awaitOperator()
	n, how := b.anyNode(), lostPage
	b.isSilent = b.random.IntN(3) > 0
	if b.isSilent {
		how = changedBit
	}
	b.Logf("%s of %v is spoiled, silently: %v", b.spoiled, n, b.isSilent)
	b.spoil(n, b.spoiled, how)
	if b.random.IntN(3) > 0 {
		b.Log("it leads")
		b.control("transfer", n.db.Name())
		if b.random.IntN(2) == 0 {
			b.archiveSnapshot()
		}
	}
	b.steps(1 + b.random.IntN(3))
}

func (b *badDisk) steps(count int) {
	for ; count > 0 && !b.isDisputed; count-- {
		step := badDiskSteps[b.random.IntN(len(badDiskSteps))]
		b.Log(step.name)
		b.History.Note("fault", "%s", step.name)
		step.run(b)
		b.work()
	}
}

// work writes to some databases, and lets a random time pass, so that the next fault may interrupt a healing.
func (b *badDisk) work() {
	for range 1 + b.random.IntN(3) {
		b.note(invoiceDatabases[b.random.IntN(len(invoiceDatabases))])
	}
	b.pause(2 * time.Second)
}

func (b *badDisk) archiveSnapshot() {
	b.note(b.spoiled)
	b.control("archive")
}

func (b *badDisk) restart(n *Node) {
	n.Kill()
	n.Start()
}

// awaitOperator waits as an operator does before a planned change: until the status has no warning.
func (b *badDisk) awaitOperator() { b.awaitStatus(false) }

// awaitCopy is awaitOperator after a snapshot, which may have left only two independent copies.
func (b *badDisk) awaitCopy() { b.awaitStatus(b.isSilent) }

// gapWarnings concern earlier moments of the archive, and not its newest state. They are right if a leader fails before
// it has archived its last entries, and the next one has got these in a snapshot.
var gapWarnings = regexp.MustCompile(`.*(the archive lacks \d+ entries|the archive has a gap).*\n`)

func (b *badDisk) awaitStatus(mayBeDisputed bool) {
	b.Helper()
	time.Sleep(time.Second)
	b.Until("a status without warnings", func() error {
		text := gapWarnings.ReplaceAllString(b.faultsAt(b.Leader()), "")
		b.isDisputed = mayBeDisputed && strings.Contains(text, "database "+b.spoiled+" has no majority")
		if text != "" && !b.isDisputed {
			time.Sleep(time.Second)
			return errors.New(text)
		}
		return nil
	})
}

// replaceRunning replaces a voter by a learner. Three independent copies exist until that is compared.
func (b *badDisk) replaceRunning() {
	b.awaitOperator()
	b.age()
	old, n := b.anyNode(), b.AddNode()
	n.learner = true
	n.Start()
	b.catchUp()
	b.awaitOperator()
	b.control("replace", old.db.Name(), n.db.Name())
	old.Retire()
}

// images returns copies of the disks of some nodes, and then writes what these lack.
func (b *badDisk) images(nodes []*Node) (images []string) {
	b.catchUp()
	for _, n := range nodes {
		images = append(images, n.Image())
	}
	if b.random.IntN(2) == 0 {
		b.pay(b.spoiled)
	}
	for range b.random.IntN(2) * 20 { // the later history may never reach the end of this one
		b.note(b.spoiled)
	}
	b.work()
	time.Sleep(2 * time.Second) // the archive has the writes
	return images
}

// revertSome gives one or two nodes older disks, one after the other, so that a majority always has each write.
func (b *badDisk) revertSome() {
	nodes := b.running()
	b.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	for i, image := range b.images(nodes[:1+b.random.IntN(2)]) {
		nodes[i].Kill()
		nodes[i].Revert(image)
		nodes[i].Start()
		b.note("default")
		b.catchUp()
	}
	b.awaitOperator()
}

// revertAll returns the cluster and the model to an earlier moment.
func (b *badDisk) revertAll() {
	nodes, earlier := b.running(), maps.Clone(b.model)
	for i, image := range b.images(nodes) {
		nodes[i].Kill()
		nodes[i].Revert(image)
	}
	for _, n := range nodes {
		n.Start()
	}
	b.model, b.hasReverted = earlier, true
}

// archiveDelay is the time in which the archive must follow a write or a healing.
const archiveDelay = 5 * time.Second

func (b *badDisk) check() {
	b.verify()
	b.awaitStatus(b.isDisputed)
	names := slices.DeleteFunc(slices.Clone(invoiceDatabases), func(name string) bool {
		return b.isDisputed && name == b.spoiled
	})
	if b.isDisputed {
		b.Log("the status names the database")
		isRight := func(n *Node) bool { return b.rowsAt(n, b.spoiled) == b.model[b.spoiled].String() }
		if !slices.ContainsFunc(b.running(), isRight) {
			b.Errorf("violation: no node has the right copy of %s", b.spoiled)
		}
	}
	time.Sleep(archiveDelay)
	b.compareArchive(names) // first, because a read would start a healing
	b.compareNodes(names)
}

// compareArchive compares some databases in the newest state of the archive with the model.
func (b *badDisk) compareArchive(names []string) {
	histories, err := archive.Read(b.Context(), b.store)
	b.must(err)
	history, err := archive.Find(histories, archive.Target{})
	b.must(err)
	restorer := archive.Restorer{
		Store: b.store, Program: db.ArchiveProgram(nil), Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler),
	}
	restored, err := offline.RestoreArchive(b.Context(), &restorer, history, archive.Target{})
	b.must(err)
	defer func() { b.must(restored.Close()) }()
	for _, name := range names {
		got, err := b.restored(restored, name)
		if err != nil || !slices.Equal(got, []string{b.model[name].String()}) {
			b.Errorf("violation: %s in the archive has %q, want %q: %v", name, got, b.model[name], err)
		}
	}
}

// restored reads the account in a checked backup of a restored database.
func (b *badDisk) restored(from *offline.Restored, name string) (_ []string, err error) {
	d := restore.Database{ID: restore.DatabaseID(b.ids[name]), Name: name}
	export, err := from.Export(b.Context(), d, func(string) {})
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.NewSectionReader(export, 0, export.Bytes))
	file := filepath.Join(b.TempDir(), "restored")
	if err := errors.Join(err, export.Close(), os.WriteFile(file, content, 0o600)); err != nil {
		return nil, err
	}
	conn, err := sqlite.Open(file, sqlite.Options{})
	if err != nil {
		return nil, err
	}
	rows, err := query(conn, accountQuery)
	return rows, errors.Join(err, conn.Close())
}

// One of two voters has archived wrong rows. It is removed and not healed, so only the other one can tell the archive.
func TestRemovalOfWrongCopyRepairsArchive(t *testing.T) {
	t.Parallel()
	store := archive.Directory(t.TempDir())
	configure := func(i int, config *db.Config) {
		shortLogs(i, config)
		config.Archive = store
	}
	Start(t, Options{Nodes: 2, Configure: configure}, func(c *Cluster) {
		b := &badDisk{invoices: newInvoices(c), store: store, spoiled: "shop"}
		b.spoil(b.Node(2), "shop", changedBit)
		b.control("transfer", "n2")
		b.verify()
		b.awaitWarning("shop has no majority")
		b.archiveSnapshot()
		b.control("transfer", "n1")
		b.control("remove", "n2")
		b.Node(2).Retire()
		b.acknowledge(b.awaitIncidents("undecided_dispute"))
		b.awaitWell()
		time.Sleep(archiveDelay)
		b.compareArchive(invoiceDatabases)
	})
}
