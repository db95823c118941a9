package archive

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// recovered starts a copy of the node in the next epoch.
func (p *peer) recovered(store Store) *peer {
	next := &peer{node: p.clone(), id: p.id}
	next.uploader = NewUploader(Config{Store: store, Source: next, Member: next, Cluster: "c", Epoch: "1-a",
		Databases: next.Databases})
	return next
}

// A drill on a copy leaves the archive to the original, even if that is idle. After a real loss, the recovered node
// waits for two minutes, also if the clock of the lost leader was ahead.
func TestRecoveredNodeWaitsForSilence(t *testing.T) {
	const idle = 10 * time.Minute
	for _, ahead := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			store := memory{}
			original := emptyNode(t, time.Now().Add(ahead)).found().as(1, store)
			original.uploader.config.Now = func() time.Time { return time.Now().Add(ahead) }
			copied := original.ship("a").recovered(store)
			copied.insert("x")
			waits := func() bool {
				time.Sleep(defaultInterval)
				err := copied.uploader.shipper.step(t.Context())
				if err != nil && !errors.Is(err, errStillWritten) {
					t.Fatal(err)
				}
				return err != nil
			}
			for end := time.Now().Add(idle); time.Now().Before(end); original.do(original.uploader.shipper.step) {
				if !waits() {
					t.Fatal("the copy writes the archive of a running cluster")
				}
			}
			expectEpochs(t, store, "0: a")
			original.do(original.uploader.shipper.flush)
			lost := time.Now()
			for waits() && time.Since(lost) < time.Hour {
			}
			if waited := time.Since(lost); (waited - 2*time.Minute).Abs() > 2*defaultInterval {
				t.Errorf("the recovered node has waited for %v", waited)
			}
			copied.ship()
			expectEpochs(t, store, "0: a", "1-a: a x")
		})
	}
}

// `rsqld archive snapshot` ends the wait.
func TestRecoveredNodeTakesOver(t *testing.T) {
	store := memory{}
	copied := emptyNode(t, time.Now()).found().as(1, store).ship("a").recovered(store)
	copied.do(copied.uploader.shipper.takeOver)
	copied.ship("x")
	expectEpochs(t, store, "0: a", "1-a: a x")
}

// write inserts a row at the present time.
func (p *peer) write(text string) {
	time.Sleep(time.Second)
	p.now = time.Now()
	p.run("insert into t(b) values (?)", text)
}

// waitsFor returns after how long the node writes the archive, or the limit. meanwhile runs at each interval.
func (p *peer) waitsFor(limit time.Duration, meanwhile ...func(context.Context) error) time.Duration {
	p.Helper()
	began := time.Now()
	for time.Since(began) < limit {
		time.Sleep(defaultInterval)
		p.now = time.Now()
		p.do(meanwhile...)
		err := p.uploader.shipper.step(p.Context())
		if err == nil {
			break
		}
		if !errors.Is(err, ErrConflict) {
			p.Fatal(err)
		}
	}
	return time.Since(began)
}

// drilled returns a cluster whose archive a recovered copy has taken, and that copy. The copy lacks the row b.
func drilled(t *testing.T, store Store) (original, drill *peer) {
	original = emptyNode(t, time.Now()).found().as(1, store).ship("a")
	drill = original.recovered(store)
	drill.uploader.config.Now = time.Now
	original.ship("b")
	time.Sleep(time.Hour)
	drill.write("x")
	return original, drill
}

// The original takes the archive back after two silent minutes, but not while the drill runs.
func TestOriginalTakesArchiveBack(t *testing.T) {
	const long = 5 * time.Minute
	for _, form := range []string{"restarted", "running", "forced"} {
		synctest.Test(t, func(t *testing.T) {
			store := memory{}
			original, drill := drilled(t, store)
			if form == "forced" {
				original.uploader.config.Now = time.Now // its marker makes the drill wait
				original.do(original.uploader.shipper.flush)
				drill.do(drill.uploader.shipper.takeOver)
			}
			drill.ship()
			if form == "restarted" {
				original = original.as(1, store)
			}
			original.write("c")
			// In the last form, the original has its later write already when it first notices the drill.
			if form != "forced" && original.waitsFor(long, drill.uploader.shipper.step) < long {
				t.Fatalf("%s: the original writes the archive of a running recovery", form)
			}
			drill.do(drill.uploader.shipper.flush)
			original.write("d")
			for range 100 { // upkeep does not hide the write
				original.do(original.Advance)
			}
			if waited := original.waitsFor(long); (waited - 2*time.Minute).Abs() > 2*defaultInterval {
				t.Errorf("%s: the original has waited for %v", form, waited)
			}
			original.ship()
			expectEpochs(t, store, "0: a b", "1-a: a x", "2-from-0: a b c d")
		})
	}
}

// A drill may stop before it has stored its first object.
func TestOriginalTakesEmptyEpochBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory{}
		original, drill := drilled(t, store)
		drill.do(drill.uploader.shipper.lead)
		if original.waitsFor(time.Minute) < time.Minute {
			t.Fatal("the original writes the archive of a recovery that has just begun")
		}
		original.write("c")
		if waited := original.waitsFor(time.Hour); (waited - time.Minute).Abs() > 2*defaultInterval {
			t.Errorf("the original has waited for another %v", waited)
		}
		original.ship()
		expectEpochs(t, store, "0: a b", "2-from-0: a b c")
	})
}

// A rollback archives although it has dropped an archived write. A disk that it has left behind never takes the archive
// by its own entries, and does not list it again and again.
func TestUnwrittenDiskLeavesArchive(t *testing.T) {
	const long = 5 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		store := memory{}
		old, rolledBack := drilled(t, store)
		rolledBack.ship()
		counted := &countedLists{Store: store}
		old = old.as(1, counted)
		vacuum := func(context.Context) error {
			statements := []*sqlpb.Statement{{Sql: "PRAGMA incremental_vacuum(1); PRAGMA freelist_count"}}
			return old.attempt(&commandpb.Command{
				Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: statements}},
			})
		}
		old.waitsFor(defaultInterval)
		counted.lists = 0
		if old.waitsFor(long, old.Advance, vacuum) < long || counted.lists > 0 {
			t.Errorf("the old disk writes the archive, or has listed it %d times", counted.lists)
		}
		expectEpochs(t, store, "0: a b", "1-a: a x")
	})
}
