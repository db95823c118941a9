package whole

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// The tests of this file prove that each database is compared, named and healed by its own majority.

func withInvoices(t *testing.T, name string, o Options, test func(*invoices)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		o.Configure, o.Explain = shortLogs, *explain
		Start(t, o, func(c *Cluster) { test(newInvoices(c)) })
	})
}

// healing is a part of what a node records about an incident.
type healing struct {
	Name, Kind, Kept string
	Acknowledged     bool
}

// wantHealings compares the record of a node, in which all incidents must be closed.
func (v *invoices) wantHealings(n *Node, want ...healing) {
	v.Helper()
	var stored struct {
		Incidents []struct {
			healing
			Found, Repaired uint64
		}
	}
	time.Sleep(time.Second) // a node serves a repaired database at once, and closes its incident within a second
	text, err := os.ReadFile(filepath.Join(n.Dir(), "healed.json"))
	v.must(err)
	v.must(json.Unmarshal(text, &stored))
	var got []healing
	for _, in := range stored.Incidents {
		if in.Kind == "contested" { // it concerns no file of this node
			continue
		}
		got = append(got, in.healing)
		kept, err := os.ReadFile(filepath.Join(n.Dir(), in.Kept))
		if err != nil || bytes.Contains(kept, []byte(invoiceText)) || in.Repaired < in.Found {
			v.Errorf("%v has not closed %+v, or has not kept the spoiled file: %v", n, in, err)
		}
	}
	if !slices.Equal(got, want) {
		v.Errorf("%v has recorded %+v, want %+v", n, got, want)
	}
}

// Each member is wrong in another database. Writes or a check find that, together or one after the other.
func TestEachDatabaseHasItsMajority(t *testing.T) {
	t.Parallel()
	for name, find := range map[string]func(*invoices){
		"writes": func(v *invoices) { v.pay("shop"); v.pay("default"); v.pay("blog") },
		"slow writes": func(v *invoices) {
			for _, database := range invoiceDatabases {
				v.pay(database)
				time.Sleep(4 * time.Second)
			}
		},
		"check": func(v *invoices) {
			want := []string{"differs: shop", "differs: default", "differs: blog", "differs: shop"}
			if got := v.verify(); !slices.Equal(got, want) {
				v.Errorf("got %q, want %q", got, want)
			}
		},
	} {
		withInvoices(t, name, Options{Nodes: 4, Learners: 1}, func(v *invoices) {
			spoiled := []string{"shop", "default", "blog", "shop"}
			for i, database := range spoiled {
				v.spoil(v.Node(i+1), database, changedBit)
			}
			v.control("transfer", "n1")
			time.Sleep(2 * time.Second)
			find(v)
			v.awaitWell()
			for i, database := range spoiled {
				kept := "replaced/" + database + ".sqlite"
				v.wantHealings(v.Node(i+1), healing{database, "diverged", kept, i == 0 && name == "writes"})
			}
		})
	}
}

// A lost page that no client reads is healed when a check or a snapshot meets it, and reaches no new node.
func TestLostPageIsHealed(t *testing.T) {
	t.Parallel()
	for _, database := range bothKinds(t) {
		for name, meet := range map[string]func(*invoices){
			"check":    func(v *invoices) { v.verify() },
			"snapshot": func(v *invoices) { v.replaceLost(v.Node(3)) },
		} {
			withInvoices(t, database+" by "+name, Options{}, func(v *invoices) {
				v.spoil(v.Node(1), database, lostPage)
				v.control("transfer", "n1")
				meet(v)
				v.awaitWell()
				v.wantHealings(v.Node(1), healing{database, "damaged", "replaced/" + database + ".sqlite", false})
				if kept, _ := filepath.Glob(filepath.Join(v.dir, "n4.*", "replaced", "*")); kept != nil {
					v.Errorf("the new node has received the damage: %v", kept)
				}
			})
		}
	}
}

// Writes that do not meet a lost page of default do not keep the node ahead of each snapshot.
func TestLostPageIsHealedUnderLoad(t *testing.T) {
	t.Parallel()
	withInvoices(t, "default", Options{}, func(v *invoices) {
		v.spoil(v.Node(3), "default", lostPage)
		v.Network.Place(apart, 0)
		v.catchUp()
		v.verify()
		for begun := time.Now(); time.Since(begun) < 4*time.Second; {
			v.note("default")
		}
		v.wantHealings(v.Node(3), healing{"default", "damaged", "replaced/default.sqlite", false})
	})
}

// A node that waits long for its snapshot does not make the other voter send a second one.
func TestSlowHealingNeedsOneSnapshot(t *testing.T) {
	t.Parallel()
	withInvoices(t, "default", Options{}, func(v *invoices) {
		v.Node(1).Exec("create table large as select randomblob(2000000)")
		lostHalf := func(page []byte) { clear(page[cap(page)/2 : cap(page)-50_000]) } // the file follows the page
		v.spoil(v.Node(3), "default", lostHalf)
		v.control("transfer", "n1")
		v.Network.Throttle(Between(1, 3), 80_000)
		v.verify()
		v.awaitWell()
		if count := strings.Count(v.History.String(), "sending the snapshot that a peer requested"); count != 1 {
			v.Errorf("%d snapshots were sent", count)
		}
	})
}

// A wrong leader and its copy do not outvote the right node, also after restarts. The remedy lets that one prevail.
func TestCopyIsNoVote(t *testing.T) {
	t.Parallel()
	for _, database := range bothKinds(t) {
		withInvoices(t, database, Options{}, func(v *invoices) {
			v.spoil(v.Node(1), database, changedBit)
			v.control("transfer", "n1")
			v.replaceLost(v.Node(3))
			v.awaitWarning(database + " has no majority")
			for _, n := range v.running() {
				n.Kill()
				n.Start()
			}
			v.pay(database)
			v.verify()
			time.Sleep(3 * time.Second)
			v.awaitWarning(database + " has no majority")
			v.control("demote", "n4")
			v.control("demote", "n1")
			v.awaitWell()
			v.wantHealings(v.Node(2))
		})
	}
}

// A copy votes again after it was compared.
func TestComparedCopyVotes(t *testing.T) {
	t.Parallel()
	withInvoices(t, "shop", Options{}, func(v *invoices) {
		v.replaceLost(v.Node(3))
		v.awaitWell()
		v.spoil(v.Node(2), "shop", changedBit)
		v.pay("shop")
		v.awaitWell()
	})
}

// If two voters have different results, only that database stops, until the operator has chosen a copy.
func TestDeadlockStopsOneDatabase(t *testing.T) {
	t.Parallel()
	for _, database := range bothKinds(t) {
		withInvoices(t, database, Options{Nodes: 2}, func(v *invoices) {
			v.spoil(v.Node(2), database, changedBit)
			v.pay(database)
			time.Sleep(2 * time.Second)
			v.Node(2).Kill()
			v.Node(2).Start()
			for _, n := range v.Nodes() {
				if got := v.rowsAt(n, database); !strings.Contains(got, "unknown which node is right") {
					v.Errorf("%v answers %q", n, got)
				}
			}
			v.pay("blog")
			v.awaitWarning(database + " has no majority")
			_, err := v.ClientWith(driver.Config{Database: database}).Backup()
			v.must(err)
			v.control("demote", "n2")
			v.awaitWell()
		})
	}
}

// A check that lacks a member is a warning, which ends by itself. A table with the most columns ends no check.
func TestIncompleteCheck(t *testing.T) {
	t.Parallel()
	withInvoices(t, "stopped node", Options{}, func(v *invoices) {
		columns := "c0"
		for i := 1; i < 2000; i++ {
			columns += fmt.Sprint(", c", i)
		}
		v.write("shop", fmt.Sprintf("create table wide(%s); insert into wide(c0) values(1)", columns))
		v.Node(3).Stop()
		v.verify()
		v.awaitWarning("incomplete: n3 did not take part")
		v.Node(3).Start()
		v.awaitWell()
	})
}

// An incomplete check is not repeated before its interval while the member is still away.
func TestAbsentMemberCausesNoChecks(t *testing.T) {
	t.Parallel()
	withInvoices(t, "stopped node", Options{}, func(v *invoices) {
		v.Node(3).Stop()
		v.verify()
		checksAfter := func(passed time.Duration) int {
			v.Node(1).SetClock(passed)
			v.Node(2).SetClock(passed)
			time.Sleep(10 * time.Second)
			return strings.Count(v.History.String(), "compared the content of the nodes")
		}
		first, hours, day := checksAfter(0), checksAfter(2*time.Hour), checksAfter(25*time.Hour)
		if hours != first || day == hours {
			v.Errorf("the nodes have judged %d checks, %d after two hours, and %d after a day", first, hours, day)
		}
	})
}

// The warning about an unreadable database ends with its cause, although the checks have become rare by then.
func TestCheckFollowsRepair(t *testing.T) {
	t.Parallel()
	for _, repair := range []string{"drop", "restore"} {
		withInvoices(t, repair, Options{Nodes: 1}, func(v *invoices) {
			shop := driver.Config{Database: "shop"}
			saved, err := v.ClientWith(shop).Backup()
			v.must(err)
			v.spoil(v.Node(1), "shop", lostPage)
			v.verify()
			time.Sleep(time.Minute)
			v.awaitWarning("could not read shop")
			if repair == "drop" {
				v.control("database", "drop", "shop")
			} else {
				v.must(v.ClientWith(shop).Restore(saved, nil))
			}
			time.Sleep(5 * time.Second)
			if text := v.warningsAt(v.Node(1)); text != "" {
				v.Errorf("the status still says %q", text)
			}
		})
	}
}

// A leader that cannot repair a database hands over, although it is preferred. A restart does not revive its file.
func TestLeaderWithoutRepairHandsOver(t *testing.T) {
	t.Parallel()
	withInvoices(t, "shop", Options{}, func(v *invoices) {
		n := v.Node(1)
		v.spoil(n, "shop", changedBit)
		v.control("transfer", "n1")
		v.control("set", "cluster.leaders=n1")
		v.must(os.RemoveAll(filepath.Join(n.Dir(), "db", "tmp"))) // no copy can be received until the next start
		v.verify()
		v.pay("shop")
		v.awaitWarning("the repair of shop has failed")
		term := v.Leader().db.Status().Raft.Term
		time.Sleep(40 * time.Second)
		if v.Leader() == n || v.Leader().db.Status().Raft.Term != term {
			v.Errorf("the leadership has returned to %v", n)
		}
		n.Kill()
		v.Network.Cut(Apart(1), 0)
		n.Start()
		if got := v.rowsAt(n, "shop"); !strings.Contains(got, "is damaged") {
			v.Errorf("after a restart, %v answers %q", n, got)
		}
		v.Network.Heal()
		v.awaitWell()
	})
}
