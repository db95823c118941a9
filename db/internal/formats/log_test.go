package formats

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

func logOptions(dir string) wal.Options {
	return wal.Options{Dir: dir, Cluster: cluster, Node: 2, SegmentSize: wal.MinSegmentSize, Seed: 5, Schedule: func(time.Duration, func()) {}}
}

// logWrites returns records with a snapshot, all kinds of entries, votes and a truncation.
func logWrites(t *testing.T) []*raft.Write {
	members, err := configuration.AppendBinary(nil)
	check(t, err)
	return []*raft.Write{
		{HardState: raft.HardState{Term: 2, Vote: 1}, Snapshot: &raft.Base{Applied: id(2, 10), ConfigurationIndex: 4, Configuration: raft.Configuration{Voters: []raft.ID{1, 2}}}},
		{HardState: raft.HardState{Term: 2, Vote: 1}, Entries: []raft.Entry{
			{ID: id(2, 11), Data: []byte("first")}, {ID: id(2, 12), Kind: raft.EntryConfiguration, Data: members}, {ID: id(2, 13), Data: []byte("replaced")}}},
		{HardState: raft.HardState{Term: 3, Vote: 300, Acked: id(2, 12)}, TruncateFrom: 13, Entries: []raft.Entry{
			{ID: id(3, 13), Kind: raft.EntryNoop}, {ID: id(3, 14), Data: []byte("last")}}},
	}
}

func writeLog(t *testing.T, dir string) {
	log, err := wal.Create(logOptions(dir))
	check(t, err)
	for _, write := range logWrites(t) {
		check(t, log.Append(write))
	}
	check(t, log.Close())
}

func TestLogIsWritten(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "wal")
	writeLog(t, dir)
	sameAsSample(t, dir, "log-2")
}

func TestLogIsRead(t *testing.T) {
	log, recovered, err := wal.Open(logOptions(copySample(t, "log-2")))
	check(t, err)
	defer func() { check(t, log.Close()) }()
	writes := logWrites(t)
	checkDecoded(t, recovered.HardState, writes[2].HardState, nil)
	entries, err := log.Entries(11, 14, 1<<20)
	checkDecoded(t, fmt.Sprint(entries), fmt.Sprint(append(writes[1].Entries[:2], writes[2].Entries...)), err)
}
