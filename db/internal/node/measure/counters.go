package measure

import (
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/usage"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// RequestKind is the kind of a request for the metrics.
type RequestKind int

const (
	ReadRequest RequestKind = iota
	WriteRequest
	TransactionRequest // Begin, Commit or Rollback
	ControlRequest
	requestKinds
)

var RequestNames = [requestKinds]string{"read", "write", "transaction", "control"}

const (
	LevelCount  = int(sqlpb.Level_LEVEL_STRONG) + 1
	ResultCount = int(sqlpb.Class_CLASS_NO_DATABASE) + 1
)

// Counters counts and measures the work of a node since its start.
type Counters struct {
	// Results contains the number of requests by kind, level and class of error, and 0 for success.
	Results [requestKinds][LevelCount][ResultCount]atomic.Uint64
	// Durations contains the durations of requests by kind.
	Durations [requestKinds]metric.Histogram
	// Waits are the times that writes waited for transactions and other writers. Commits are the times from the proposal of
	// an entry until this node has applied it.
	Waits, Commits metric.Histogram
	// Applies are the durations of batches of entries in the database, and batches their numbers of entries. Syncs are the
	// durations of making the log durable.
	Applies, Batches, Syncs metric.Histogram
	LeaderChanges           atomic.Uint64
	Slow                    atomic.Uint64
	// Conflicts counts the concurrent transactions that have ended because of another writer.
	Conflicts  atomic.Uint64
	Executions usage.Executions
	Statements metric.Statements

	reads rate
}

// Count counts a request of a client that is connected to this node.
func (m *Counters) Count(relayed bool, kind RequestKind, level sqlpb.Level, class sqlpb.Class, took time.Duration) {
	if relayed {
		return // the client's node counts it
	}
	if int(level) < LevelCount && int(class) < ResultCount {
		m.Results[kind][level][class].Add(1)
	}
	m.Durations[kind].AddTime(took)
}

// Total returns the number of requests of a kind.
func (m *Counters) Total(kind RequestKind) (count uint64) {
	for level := range LevelCount {
		for result := range ResultCount {
			count += m.Results[kind][level][result].Load()
		}
	}
	return count
}

// SampleReads must be called every few seconds, for ReadsPerSecond.
func (m *Counters) SampleReads() { m.reads.sample(m.Total(ReadRequest), time.Now()) }

// ReadsPerSecond returns the rate of read requests in the last few seconds.
func (m *Counters) ReadsPerSecond() int64 { return m.reads.perSecond(m.Total(ReadRequest), time.Now()) }

// measuredMachine measures how long the databases apply entries.
type measuredMachine struct {
	*engine.Set
	measured *Counters
}

// Apply implements raft.Machine.
func (m measuredMachine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	began := time.Now()
	results, err := m.Set.Apply(entries)
	m.measured.Applies.Since(began)
	m.measured.Batches.Add(len(results))
	return results, err
}

// measuredFiles measures the syncs of the log.
type measuredFiles struct {
	wal.Files
	syncs *metric.Histogram
}

// Open implements wal.Files.
func (f measuredFiles) Open(name string, flag int) (wal.File, error) {
	file, err := f.Files.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return measuredFile{file, f.syncs}, nil
}

// TimeSyncs returns files whose syncs are measured.
func (m *Counters) TimeSyncs(files wal.Files) wal.Files { return measuredFiles{files, &m.Syncs} }

type measuredFile struct {
	wal.File
	syncs *metric.Histogram
}

// Sync implements wal.File.
func (f measuredFile) Sync() error {
	defer f.syncs.Since(time.Now())
	return f.File.Sync()
}
