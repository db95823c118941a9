package db

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/offline"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
)

// recoveryEntries is the number of entries that a recovery appends to the log: the configuration and a command.
const recoveryEntries = 2

// firstNode is the ID of the node that founds a cluster.
const firstNode raft.ID = 1

// survey reads the copy of a stopped node.
func survey(t *testing.T, dir string) offline.Copy {
	t.Helper()
	c, err := offline.Survey(dir)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// founderDirectory creates the directory of a stopped node that is one of two voters.
func founderDirectory(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	n := openUnitWith(t, Config{Data: dir})
	cluster := n.clusterID
	if err := n.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := survey(t, dir)
	log, _, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: cluster, Node: firstNode, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	two, err := raft.Configuration{Voters: []raft.ID{firstNode, 77}}.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	id := raft.EntryID{Term: c.HardState.Term, Index: c.Last.Index + 1}
	err = log.Append(&raft.Write{Seq: 1, HardState: c.HardState, Entries: []raft.Entry{{ID: id, Kind: raft.EntryConfiguration, Data: two}}})
	if err = errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// After a crash at any point of a recovery, the directory has the old state, or a state that the next start or another
// recovery completes. The log then contains the entries of the recovery once.
func TestRecoveryCrashes(t *testing.T) {
	for _, test := range []struct {
		name string
		// crash executes a recovery up to some point.
		crash func(t *testing.T, dir string)
		epoch uint64
	}{
		{"before the decision", func(t *testing.T, dir string) {
			if err := os.WriteFile(filepath.Join(dir, "node.json.new"), []byte("torn"), 0o600); err != nil {
				t.Fatal(err)
			}
		}, 0},
		{"after the decision", func(t *testing.T, dir string) { decide(t, dir) }, 1},
		{"after the record", func(t *testing.T, dir string) {
			decided := decide(t, dir)
			finish(t, dir)
			if err := os.WriteFile(filepath.Join(dir, "node.json"), decided, 0o600); err != nil {
				t.Fatal(err)
			}
		}, 1},
		{"after all", func(t *testing.T, dir string) { decide(t, dir); finish(t, dir) }, 1},
	} {
		for _, again := range []bool{false, true} {
			t.Run(map[bool]string{false: test.name + ", started", true: test.name + ", again"}[again], func(t *testing.T) {
				dir := founderDirectory(t)
				before := survey(t, dir)
				test.crash(t, dir)
				after, err := offline.Survey(dir)
				if err != nil || after.Epoch.Number != test.epoch {
					t.Fatalf("after the crash: %+v, %v", after, err)
				}
				if again && (test.epoch == 0 || after.Begun) {
					done, err := offline.Recover(offline.Choice{Copy: after})
					if err != nil || done.Epoch.Number != 1 || done.Kept != before.Last.Index {
						t.Fatalf("again: %+v, %v", done, err)
					}
				}
				checkRecovered(t, dir, before, again || test.epoch == 1)
			})
		}
	}
}

// checkRecovered starts the node. It must be the only voter if it was recovered, or else one of two voters.
func checkRecovered(t *testing.T, dir string, before offline.Copy, recovered bool) {
	t.Helper()
	n := openUnitWith(t, Config{Data: dir})
	if recovered {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := n.replica.WaitApplied(ctx, before.Last.Index+recoveryEntries+1); err != nil {
			t.Error(err)
		}
		if epoch, err := identity.ParseEpoch(n.engine.Epoch()); err != nil || epoch != n.self.Epoch || epoch.Number != 1 {
			t.Errorf("the database has epoch %v, %v, but the node has epoch %v", epoch, err, n.self.Epoch)
		}
	}
	status := n.report.Status().Raft
	if self, err := datadir.ReadNode(filepath.Join(dir, "node.json")); err != nil || self.Format > 2 {
		t.Errorf("after a start, the previous release cannot read node.json: %+v, %v", self, err)
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
	switch {
	case !recovered && (len(status.Configuration.Voters) != 2 || status.Last != before.Last):
		t.Errorf("the old node is %+v", status)
	case recovered && (len(status.Configuration.Voters) != 1 || status.ConfigurationIndex != before.Last.Index+1 ||
		status.Last.Index < before.Last.Index+recoveryEntries+1): // and one entry per term
		t.Errorf("the recovered node is %+v", status)
	}
}

// decide creates the state after a recovery that crashed when it had written node.json for the first time: the log is
// still the old one. It returns the content of node.json.
func decide(t *testing.T, dir string) []byte {
	t.Helper()
	before := survey(t, dir)
	complete := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(complete, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	before.Dir = complete
	if _, err := offline.Recover(offline.Choice{Copy: before}); err != nil {
		t.Fatal(err)
	}
	after := survey(t, complete)
	self, err := datadir.ReadNode(filepath.Join(complete, "node.json"))
	if err != nil {
		t.Fatal(err)
	}
	self.Recovery = &datadir.Recovery{Last: before.Last, Term: after.HardState.Term}
	d, _, err := datadir.OpenExisting(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.Commit(self), d.Close()); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(dir, "node.json"))
	if err != nil || !strings.Contains(string(content), `"format": 3`) {
		t.Fatalf("node.json is %s, %v", content, err)
	}
	return content
}

func finish(t *testing.T, dir string) {
	t.Helper()
	d, self, err := datadir.OpenExisting(dir)
	if err != nil {
		t.Fatal(err)
	}
	if self, err = offline.FinishRecovery(d, self, wal.OS()); err != nil || self.Recovery != nil {
		t.Fatalf("finishing: %+v, %v", self, err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// runUntil runs the node in dir until it has applied an entry. It creates the node if dir is empty.
func runUntil(t *testing.T, dir string, index raft.Index) {
	t.Helper()
	n := openUnitWith(t, Config{Data: dir})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := errors.Join(n.replica.WaitApplied(ctx, index), n.Close(ctx)); err != nil {
		t.Fatal(err)
	}
}

// After a crash between the installation of a snapshot and the write to the log, the log ends before the applied index
// of the database. The recovery uses the state of the database.
func TestRecoverWhereLogEndsEarly(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	runUntil(t, dir, 3) // two initial entries, and the one of the first term
	saved := filepath.Join(t.TempDir(), "wal")
	if err := os.CopyFS(saved, os.DirFS(filepath.Join(dir, "wal"))); err != nil {
		t.Fatal(err)
	}
	early := survey(t, dir)
	runUntil(t, dir, early.Last.Index+1) // each start appends the entry of a new term
	runUntil(t, dir, early.Last.Index+2)
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, "wal")), os.CopyFS(filepath.Join(dir, "wal"), os.DirFS(saved))); err != nil {
		t.Fatal(err)
	}
	c, err := offline.Survey(dir)
	if err != nil || c.Last != c.Applied || c.Last.Compare(early.Last) <= 0 || c.Unusable != nil {
		t.Fatalf("the log ended at %v, the copy ends at %v, applied %v: %v, %v", early.Last, c.Last, c.Applied, c.Unusable, err)
	}
	done, err := offline.Recover(offline.Choice{Copy: c})
	if err != nil || done.Kept != c.Applied.Index {
		t.Fatalf("recovering: %+v, %v", done, err)
	}
	runUntil(t, dir, done.Kept+recoveryEntries+1)
}

// Damaged entries that the database has applied do not affect a recovery. A copy is unusable if other entries are
// damaged or if the log has lost acknowledged entries. Its description contains the last entry that it had.
func TestRecoverDamagedLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	runUntil(t, dir, 3)
	before := survey(t, dir)
	segments, err := filepath.Glob(filepath.Join(dir, "wal", "*-*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	content, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	content[4096+100] ^= 1 // in the first record
	if err := os.WriteFile(segments[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
	if i, err := offline.Inspect(dir); err != nil || i.Damage == nil {
		t.Fatalf("the log is not damaged: %+v, %v", i, err)
	}
	c, err := offline.Survey(dir)
	if err != nil || c.Unusable != nil || c.Last != before.Last {
		t.Fatalf("%+v, %v", c, err)
	}
	withoutRows := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(os.CopyFS(withoutRows, os.DirFS(dir)), os.RemoveAll(filepath.Join(withoutRows, "db"))); err != nil {
		t.Fatal(err)
	}
	if c, err := offline.Survey(withoutRows); err != nil || c.Unusable == nil || c.Reached != before.Last || c.EndUnknown {
		t.Errorf("without a database: %+v, %v", c, err)
	}
	done, err := offline.Recover(offline.Choice{Copy: c})
	if err != nil || done.Kept != before.Last.Index {
		t.Fatalf("recovering: %+v, %v", done, err)
	}
	checkRecovered(t, dir, before, true)
}

// A copy whose log lacks entries that its node acknowledged is unusable, and its description contains the last
// acknowledged entry.
func TestSurveyOfForgottenEntries(t *testing.T) {
	dir := founderDirectory(t)
	before := survey(t, dir)
	log, _, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: before.Cluster, Node: firstNode, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	hard := before.HardState
	hard.Acked = raft.EntryID{Term: hard.Term, Index: before.Last.Index + 7}
	if err := errors.Join(log.Append(&raft.Write{Seq: 1, HardState: hard}), log.Close()); err != nil {
		t.Fatal(err)
	}
	c, err := offline.Survey(dir)
	if err != nil || c.Unusable == nil || c.Reached != hard.Acked {
		t.Errorf("%+v, %v", c, err)
	}
	other := before
	other.Node, other.Last.Index = 77, hard.Acked.Index-1
	if _, err := offline.Choose([]offline.Copy{c, other}); err == nil || !strings.Contains(err.Error(), "had entries up to") {
		t.Errorf("a copy without an acknowledged entry is chosen: %v", err)
	}
	other.Last = hard.Acked
	if best, err := offline.Choose([]offline.Copy{c, other}); err != nil || best.Node != 77 {
		t.Errorf("from a complete and an incomplete copy, that of node %d is chosen: %v", best.Node, err)
	}
}

// For a recovery, a copy with an unreadable quarantine file counts as quarantined. A copy whose file belongs to a
// replaced database does not.
func TestSurveyOfQuarantined(t *testing.T) {
	dir := founderDirectory(t)
	for note, want := range map[string]string{
		`{"index":1,"mine":"0a","others":"0b","generation":"1"}`: "that of a majority", `{"index":1,"mine":"0a","others":"0b"}`: "that of a majority",
		`{"ind`: "cannot be read", `{"index":1,"mine":"0a","others":"0b","generation":"7"}`: "",
	} {
		if err := os.WriteFile(filepath.Join(dir, datadir.QuarantineFile), []byte(note), 0o600); err != nil {
			t.Fatal(err)
		}
		c := survey(t, dir)
		if (c.Quarantined != nil) != (want != "") || want != "" && !strings.Contains(c.Quarantined.Error(), want) {
			t.Errorf("%s: quarantined: %v", note, c.Quarantined)
		}
	}
}

// A cluster that was restored from the archive replaces the former one on purpose, so old nodes may dial it.
func TestDialledRestoredClusterIsReady(t *testing.T) {
	for _, isRestored := range []bool{false, true} {
		config := Config{Data: t.TempDir()}
		err := openUnitWith(t, config).Close(t.Context())
		if isRestored {
			err = errors.Join(err, offline.ContinueAbove(config.Data, 100))
		}
		if err != nil {
			t.Fatal(err)
		}
		n := openUnitWith(t, config)
		if err := n.AwaitStart(t.Context()); err != nil { // Open does not wait for the election
			t.Fatal(err)
		}
		n.noteForeignPeer(&net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4002})
		if err := n.Ready(t.Context(), time.Minute); (err == nil) != isRestored {
			t.Errorf("restored: %t, and the readiness is %v", isRestored, err)
		}
	}
}
