package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// peer is a node that is also a Member, with its Uploader.
type peer struct {
	*node
	id       raft.ID
	uploader *Uploader
	// leader is nil if it leads.
	leader   *peer
	compared raft.Index
}

func (p *peer) Leading() bool                         { return p.leader == nil }
func (p *peer) ID() raft.ID                           { return p.id }
func (p *peer) Members() []raft.ID                    { return []raft.ID{1, 2, 3} }
func (p *peer) Term() raft.Term                       { return p.AppliedTerm() }
func (p *peer) CatchUp(context.Context) error         { return nil }
func (p *peer) Compared() raft.Index                  { return p.compared }
func (p *peer) Healings() []Healing                   { return nil }
func (p *peer) Report(context.Context, Healing) error { return errors.ErrUnsupported }
func (p *peer) LeaderWriter(context.Context) string   { return p.leader.uploader.Status().Writer }
func (p *peer) Advance(context.Context) error {
	return p.attempt(&commandpb.Command{Body: &commandpb.Command_DropUpload{DropUpload: &commandpb.DropUpload{Have: 1}}})
}

// as starts a process on the node.
func (n *node) as(id raft.ID, store Store) *peer {
	p := &peer{node: n, id: id}
	p.uploader = NewUploader(Config{Store: store, Source: p, Member: p, Cluster: "c", Epoch: "0",
		Databases: n.Databases})
	return p
}

// follow applies the entries of a log that the node lacks.
func (n *node) follow(log []raft.Entry) *node {
	n.Helper()
	for n.log = slices.Clone(log); int(n.Set.Applied()) < len(log); {
		if _, err := n.Apply(n.log[n.Set.Applied():]); err != nil {
			n.Fatal(err)
		}
	}
	return n
}

func (n *node) clone() *node { return emptyNode(n.TB, n.now).follow(n.log) }

func (n *node) insert(texts ...string) {
	for _, text := range texts {
		n.now = n.now.Add(time.Second)
		n.run("insert into t(b) values (?)", text)
	}
}

// ship inserts rows and archives them.
func (p *peer) ship(texts ...string) *peer {
	p.Helper()
	p.insert(texts...)
	p.archive(p.uploader)
	return p
}

const allRows = "select coalesce(group_concat(b, ' '), '') from t"

// expectEpochs checks an archive, and compares the newest rows of its epochs.
func expectEpochs(t *testing.T, store Store, want ...string) {
	t.Helper()
	histories, err := Read(t.Context(), store)
	if err = errors.Join(err, (&Restorer{Store: store, Dir: t.TempDir()}).Check(t.Context())); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, h := range histories {
		got = append(got, h.Epoch+": "+rowsAt(t, store, &h, model.DefaultDatabase, 0))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the archive has %q, want %q", got, want)
	}
}

// rowsAt returns the restored rows of a database, or "suspect".
func rowsAt(t *testing.T, store Store, h *History, database string, index raft.Index) string {
	t.Helper()
	r := Restorer{Store: store, Dir: t.TempDir(), Database: database}
	set, err := r.RestoreSet(t.Context(), h, Target{Index: index})
	if errors.Is(err, ErrSuspect) {
		if _, err := r.RestoreSet(t.Context(), h, Target{Index: index}); !errors.Is(err, ErrSuspect) {
			t.Fatalf("a refused restore is continued with %v", err)
		}
		return "suspect"
	} else if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	d, _ := set.Lookup(database)
	e, err := set.Engine(d.ID)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(value(t, e, allRows))
}

// All entries of both histories have the same term.
func TestOlderDisk(t *testing.T) {
	t.Parallel()
	for want, writes := range map[string][]string{"a x": {"x"}, "a x y": {"x", "y"}, "a x y z": {"x", "y", "z"}} {
		for _, form := range []string{"spans", "only a snapshot", "no writers", "encrypted"} {
			t.Run(want+", "+form, func(t *testing.T) {
				var store Store = memory{}
				if form == "encrypted" {
					store = Encrypted(store, keysOf(t, newKey(t)))
				}
				first := newNode(t).as(1, store)
				if form == "no writers" {
					first.uploader.config.Member = nil
				}
				if first.insert("a"); form != "only a snapshot" {
					first.ship()
				}
				older := first.clone()
				first.ship("b", "c")
				older.as(1, store).ship(writes...)
				older.as(1, store).ship("restarted")
				expectEpochs(t, store, "0: a b c", "1-from-0: "+want+" restarted")
			})
		}
	}
}

// Entries without a command are equal in both histories.
func TestOlderDiskEndsWithElections(t *testing.T) {
	store := memory{}
	first := newNode(t).as(1, store).ship("a")
	older := first.clone()
	first.ship("b")
	older.insert("x")
	for _, n := range []*node{first.node, older} {
		n.follow(append(n.log, raft.Entry{ID: raft.EntryID{Term: 1, Index: n.Set.Applied() + 1}, Kind: raft.EntryNoop}))
	}
	first.ship()
	older.as(1, store).ship()
	expectEpochs(t, store, "0: a b", "1-from-0: a x")
}

func TestLeadersShareEpoch(t *testing.T) {
	store := memory{}
	first := newNode(t).as(1, store).ship("a")
	second := first.as(2, store).ship("b")
	first.ship("c") // it has not noticed its successor
	second.ship("d")
	expectEpochs(t, store, "0: a b c d")
	if h := historyOf(t, first.uploader); len(h.Snapshots) != 1 {
		t.Errorf("the snapshots are %v", h.Snapshots)
	}
}

func TestRunningClone(t *testing.T) {
	store := memory{}
	original := newNode(t).as(1, store).ship("a")
	clone := original.clone().as(1, store).ship("x")
	original.ship("b")
	clone.insert("y")
	before := maps.Clone(store)
	for _, p := range []*peer{clone, clone, clone.as(1, store)} {
		if err := p.uploader.shipper.step(t.Context()); !errors.Is(err, errClone) {
			t.Fatalf("the clone gets %v", err)
		}
		if p.do(p.uploader.keeper.step); len(store) != len(before) {
			t.Fatal("the clone has changed the archive")
		}
	}
	original.ship("c")
	expectEpochs(t, store, "0: a x", "1-from-0: a b c")

	if _, _, err := clone.uploader.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := original.uploader.shipper.step(t.Context()); !errors.Is(err, errClone) {
		t.Errorf("after the operator has chosen the clone, the original gets %v", err)
	}
	expectEpochs(t, store, "0: a x", "1-from-0: a b c", "2-from-0: a x y")
}

// The original keeps the archive after restarts in any order, and also against a clone that is made later.
func TestCloneStaysRefused(t *testing.T) {
	store := memory{}
	refused := func(p *peer) {
		t.Helper()
		if err := p.uploader.shipper.step(t.Context()); !errors.Is(err, errClone) {
			t.Fatalf("the clone gets %v", err)
		}
	}
	original := newNode(t).as(1, store).ship("a")
	clone := original.clone().as(1, store).ship("x")
	original.ship("b").as(1, store).ship("c")
	refused(clone.as(1, store))
	original = original.as(1, store).ship("d")
	later := original.clone().as(1, store).ship("y")
	original.ship("e")
	refused(later)
	expectEpochs(t, store, "0: a x", "1-from-0: a b c d y", "2-from-0: a b c d e")
}

// A machine that resumes with its memory does not read the archive as a new leader does.
func TestResumedMachine(t *testing.T) {
	store := memory{}
	resumed := newNode(t).as(1, store).ship("a")
	abandoned := resumed.clone().as(1, store)
	abandoned.uploader.config.Member = nil // it is the same writer
	abandoned.ship("b")
	resumed.uploader.shipper.tenure.audited = time.Now().Add(-time.Hour)
	resumed.ship("x")
	expectEpochs(t, store, "0: a b", "1-from-0: a x")
}

func TestDiskFromBeforeRecovery(t *testing.T) {
	store := memory{}
	older := newNode(t).as(1, store).ship("a")
	recovered := older.clone().as(1, store)
	recovered.uploader.config.Epoch = "1-ab"
	recovered.ship("b")
	if err := older.uploader.shipper.step(t.Context()); !errors.Is(err, errRecovered) {
		t.Fatalf("a node of the former epoch gets %v", err)
	}
	if _, _, err := older.uploader.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	again := older.as(1, store)
	again.uploader.config.Epoch = "1-cd"
	again.ship("c")
	expectEpochs(t, store, "0: a", "1-ab: a b", "2-from-0: a", "3-from-1-cd: a c")
}

func TestFollowerOfOtherArchive(t *testing.T) {
	store, n := memory{}, newNode(t)
	n.as(1, store).ship("a")
	copied := maps.Clone(store)
	leader := n.as(1, store).ship("b")
	for _, test := range []struct {
		store Store
		want  error
	}{
		{store, nil}, {memory{}, errOtherArchive}, {copied, errOtherArchive},
		{Encrypted(store, keysOf(t, newKey(t))), ErrKey},
	} {
		follower := n.as(2, test.store)
		follower.leader = leader
		if err := follower.uploader.shipper.step(t.Context()); !errors.Is(err, test.want) {
			t.Errorf("got %v, want %v", err, test.want)
		}
	}
}
