package raft

import "testing"

// A write that began before a snapshot replaced the log makes no entry of the new log durable (paper fig. 13).
func TestWriteBeforeSnapshotCountsForNothing(t *testing.T) {
	base := Base{Applied: EntryID{2, 4}, ConfigurationIndex: 1, Configuration: Configuration{Voters: []ID{1, 2, 3}}}
	n, err := New(Config{ID: 1, Seed: 1, ElectionTicks: 10, HeartbeatTicks: 3, Snapshots: true}, HardState{Term: 1},
		Log{Last: EntryID{1, 1}, Runs: []TermRun{{1, 1}}, Configurations: []ConfigurationAt{{1, base.Configuration}}}, 1)
	if err != nil {
		t.Fatal(err)
	}
	entries := func(term Term, first Index, count int) (list []Entry) {
		for i := range count {
			list = append(list, Entry{EntryID{term, first + Index(i)}, EntryCommand, []byte("x")})
		}
		return list
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(n.Step(Append{Envelope: Envelope{2, 1, 1}, Prev: EntryID{1, 1}, Entries: entries(1, 2, 9)}))
	before := n.Ready()
	if before.Write == nil || len(before.Write.Entries) != 9 {
		t.Fatalf("the entries are not written: %+v", before.Write)
	}
	must(n.Install(base))
	n.Installed(true)
	if after := n.Ready(); after.Write == nil || after.Write.Snapshot == nil {
		t.Fatalf("the beginning is not written: %+v", after.Write)
	}
	must(n.Step(Append{Envelope: Envelope{3, 1, 2}, Prev: base.Applied, Entries: entries(2, 5, 3), Commit: 7}))
	n.Ready()
	n.Stable(before.Write.Seq)
	if s := n.Status(); s.Stable > base.Applied.Index {
		t.Errorf("entries up to %d count as durable in a log that begins after %v and has no durable entries", s.Stable, base.Applied)
	}
	if r := n.Ready(); r.Commit.Len() > 0 {
		t.Errorf("%v may be applied, but no entry is durable", r.Commit)
	}
}

// A node with an empty log receives a snapshot instead of more than MaxReplay entries. A node that was only away
// receives the entries.
func TestNewNodeGetsSnapshot(t *testing.T) {
	for _, test := range []struct {
		name     string
		holds    Index
		replay   int
		snapshot bool
	}{
		{"new, long log", 1, 3, true},
		{"new, short log", 1, 100, false},
		{"was away", 2, 3, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1}, 1, 1, 1, 1)
			run(cl)
			step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: m.node.log.last.Index})
			run(cl)
			m.node.config.Snapshots, m.node.config.MaxReplay = true, test.replay
			step(t, m, AppendAck{Envelope: Envelope{3, 1, 2}, Rejected: true, Prev: m.node.log.last.Index - 1, Hint: EntryID{1, test.holds}})
			if r := m.node.Ready(); (len(r.Snapshot) == 1) != test.snapshot {
				t.Errorf("snapshots are sent: %v, want %v", r.Snapshot, test.snapshot)
			}
		})
	}
}

// A peer acknowledges a snapshot that the log no longer continues, before the driver reports the end of the transfer.
// The next transfer waits for that report.
func TestOneTransferAtATime(t *testing.T) {
	cl, m := lead(t, voters(1, 2, 3), HardState{Term: 1}, 1, 1, 1, 1)
	run(cl)
	n, fromPeer := m.node, Envelope{3, 1, 2}
	last := n.log.last.Index
	step(t, m, AppendAck{Envelope: Envelope{2, 1, 2}, Match: last})
	run(cl)
	wantTransfers := func(want int) {
		t.Helper()
		n.Tick()
		if got := n.Ready().Snapshot; len(got) != want {
			t.Fatalf("the transfers %v begin, want %d", got, want)
		}
	}
	n.config.Snapshots, n.config.MaxReplay = true, 3
	step(t, m, AppendAck{Envelope: fromPeer, Rejected: true, Prev: last - 1, Hint: EntryID{1, 1}})
	wantTransfers(1)
	base := n.Compact(last - 1)
	step(t, m, AppendAck{Envelope: fromPeer, Match: 2})
	wantTransfers(0)
	if state := n.peer(3).progress.State().String(); state != "snapshot" {
		t.Errorf("during its transfer, the peer has the state %s", state)
	}
	n.SnapshotSent(3, true)
	for _, probed := range []Index{last, base} {
		wantTransfers(0)
		step(t, m, AppendAck{Envelope: fromPeer, Rejected: true, Prev: probed, Hint: EntryID{1, 2}})
	}
	wantTransfers(1)
}
