package report

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/verify"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Metrics returns the metrics of requests, the log and the storage.
func (rp *Reporter) Metrics() []metric.Family {
	return slices.Concat(rp.workMetrics(), rp.raftMetrics(), rp.storageMetrics(), rp.databaseMetrics(),
		loadMetrics(rp.databases.Databases(), rp.stores.Work()), rp.verifyMetrics())
}

// workMetrics returns the metrics of requests and sessions.
func (rp *Reporter) workMetrics() []metric.Family {
	m, counters := rp.measured, rp.endpoint.Counters()
	requests, durations := requestMetrics(m)
	return []metric.Family{
		requests, durations, rp.longWrites(),
		measure.Counter("rsqld_slow_statements_total", "Statements that took at least as long as --slow.", float64(m.Slow.Load())),
		measure.Histogram("rsqld_write_wait_seconds", "Time that writes waited for transactions and other writers on this node.", m.Waits.Seconds()),
		measure.Counter("rsqld_transaction_conflicts_total", "Concurrent transactions that failed on this leader because another writer changed their results.", float64(m.Conflicts.Load())),
		readsAndWrites("rsqld_transaction_statements_total", "Statements that transactions have sent to this leader.",
			m.Executions.Reads.Sent.Load(), m.Executions.Writes.Sent.Load()),
		readsAndWrites("rsqld_transaction_executions_total",
			"Executions of the statements of transactions on this leader, including replays.",
			m.Executions.Reads.Executed.Load(), m.Executions.Writes.Executed.Load()),
		measure.Gauge("rsqld_transaction_views", "Open views for concurrent transactions on this node.",
			float64(rp.engine.OpenViews())),
		measure.Counter("rsqld_transaction_view_misses_total",
			"Statements that this leader had to execute again because their result on a view did not count.",
			float64(m.Executions.ViewMisses.Load())),
		measure.Gauge("rsqld_sessions", "Open sessions, including those that other nodes relay.", float64(rp.sessions.Count())),
		measure.Counter("rsqld_refused_sessions_total", "Sessions, connections and join requests that exceeded a limit.", float64(counters.TurnedAway)),
	}
}

// readsAndWrites returns a counter with a value for each type of statement.
func readsAndWrites(name, help string, reads, writes uint64) metric.Family {
	return metric.Family{Name: name, Help: help, Kind: metric.Counter, Labels: []string{"type"}, Values: []metric.Value{
		{Labels: []string{"read"}, Number: float64(reads)}, {Labels: []string{"write"}, Number: float64(writes)},
	}}
}

// requestMetrics returns the numbers and the durations of requests. Numbers that are 0 have no value.
func requestMetrics(m *measure.Counters) (requests, durations metric.Family) {
	requests = metric.Family{Name: "rsqld_requests_total", Kind: metric.Counter,
		Labels: []string{"type", "level", "result"},
		Help:   "Requests of the clients of this node."}
	durations = metric.Family{Name: "rsqld_request_duration_seconds", Kind: metric.Distributed, Labels: []string{"type"},
		Help: "Duration of the requests of the clients of this node."}
	for kind, name := range measure.RequestNames {
		durations.Values = append(durations.Values, metric.Value{Labels: []string{name}, Distribution: m.Durations[kind].Seconds()})
		for level := range measure.LevelCount {
			for result := range measure.ResultCount {
				if count := m.Results[kind][level][result].Load(); count > 0 {
					labels := []string{name, levelLabel(sqlpb.Level(level)), resultLabel(sqlpb.Class(result))}
					requests.Values = append(requests.Values, metric.Value{Labels: labels, Number: float64(count)})
				}
			}
		}
	}
	return requests, durations
}

// longWrites returns the metric of what has become of the long writes on this node.
func (rp *Reporter) longWrites() metric.Family {
	counts := rp.engine.Rehearsals().Counts()
	f := measure.Counter("rsqld_long_writes_total",
		"Long writes that this node executed before their commit (adopted), after it (missed), or rolled back.", 0)
	f.Labels, f.Values = []string{"outcome"}, []metric.Value{
		{Labels: []string{"adopted"}, Number: float64(counts.Adopted.Load())},
		{Labels: []string{"discarded"}, Number: float64(counts.Discarded.Load())},
		{Labels: []string{"missed"}, Number: float64(counts.Missed.Load())},
	}
	return f
}

// levelLabel returns a level as the value of a label. It is empty for requests without a level.
func levelLabel(level sqlpb.Level) string {
	if level == sqlpb.Level_LEVEL_UNSPECIFIED {
		return ""
	}
	return session.LevelName(level)
}

// resultLabel returns the class of an error as the value of a label.
func resultLabel(class sqlpb.Class) string {
	if class == sqlpb.Class_CLASS_UNSPECIFIED {
		return "ok"
	}
	return strings.ToLower(strings.TrimPrefix(class.String(), "CLASS_"))
}

// raftMetrics returns the metrics of the log and its members.
func (rp *Reporter) raftMetrics() []metric.Family {
	m, status := rp.measured, rp.Status()
	role := metric.Family{Name: "rsqld_role", Kind: metric.Gauge, Labels: []string{"role"}, Help: "1 for the current role of this node, 0 for the others."}
	for _, name := range []string{"leader", "follower", "candidate", "learner"} {
		role.Values = append(role.Values, metric.Value{Labels: []string{name}, Number: measure.Boolean(name == status.Role())})
	}
	lag := metric.Family{Name: "rsqld_member_lag_entries", Kind: metric.Gauge, Labels: []string{"member"},
		Help: "Committed log entries that another member has not stored yet. Only the leader reports it."}
	for _, peer := range status.Raft.Peers {
		behind := max(status.Raft.Commit, peer.Match) - peer.Match
		lag.Values = append(lag.Values, metric.Value{Labels: []string{rp.cluster.MemberName(peer.ID)}, Number: float64(behind)})
	}
	reached, voters := rp.cluster.ReachableVoters()
	return []metric.Family{
		measure.Gauge("rsqld_term", "Current term of the consensus protocol.", float64(status.Raft.Term)), role,
		measure.Gauge("rsqld_leader_known", "1 if this node knows a leader.", measure.Boolean(status.Raft.Leader != 0)),
		measure.Counter("rsqld_leader_changes_total", "Changes of the leader that this node has noticed.", float64(m.LeaderChanges.Load())),
		measure.Gauge("rsqld_voters", "Voters of the cluster.", float64(voters)),
		measure.Gauge("rsqld_reachable_voters", "Voters that this node can reach, including itself.", float64(reached)),
		measure.Gauge("rsqld_committed_index", "Index of the newest log entry that this node knows to be committed.", float64(status.Raft.Commit)),
		measure.Gauge("rsqld_applied_index", "Index of the newest log entry that this node has applied.", float64(status.Raft.Applied)),
		lag,
		measure.Histogram("rsqld_commit_duration_seconds", "Time from the proposal of a log entry until it is committed and applied on this node.", m.Commits.Seconds()),
		measure.Histogram("rsqld_apply_duration_seconds", "Time to apply a batch of log entries to the database.", m.Applies.Seconds()),
		measure.Histogram("rsqld_apply_batch_entries", "Log entries in a batch.", m.Batches.Numbers()),
		measure.Histogram("rsqld_log_sync_duration_seconds", "Time to make new log entries durable on the disk.", m.Syncs.Seconds()),
	}
}

// storageMetrics returns the metrics of the disk, snapshots, the clock and certificates.
func (rp *Reporter) storageMetrics() []metric.Family {
	status, space := rp.Status(), rp.disk.Check()
	free := measure.Gauge("rsqld_disk_free_bytes", "Free space on the disk of the data directory, if it is known.", float64(space.Free))
	if space == disk.UnknownSpace {
		free.Values = nil
	}
	return []metric.Family{
		measure.Gauge("rsqld_database_size_bytes", "Size of all databases together.", float64(status.DBBytes)),
		measure.Gauge("rsqld_log_size_bytes", "Size of the log.", float64(status.LogBytes)),
		free,
		measure.Gauge("rsqld_disk_reserve_bytes", "Free space that only deletions and administration may use (--disk-reserve).", float64(space.Reserve)),
		measure.Counter("rsqld_snapshot_sent_bytes_total", "Content of the snapshots that this node has sent to other members.", float64(status.Snapshots.Content)),
		measure.Counter("rsqld_snapshot_sent_chunks_total", "Parts of snapshots that this node has sent to other members.", float64(status.Snapshots.Chunks)),
		measure.Gauge("rsqld_clock_ahead_seconds", "Difference between the clock of this node and the median of the voters' clocks.", status.ClockAhead.Seconds()),
		measure.Gauge("rsqld_certificate_expiry_timestamp_seconds", "Unix time at which the certificate of this node expires. The node renews it before.",
			float64(rp.keyring.Identity().Certificate.Leaf.NotAfter.Unix())),
		{Name: "rsqld_build_info", Help: "1, with the version of the program.", Kind: metric.Gauge, Labels: []string{"version"},
			Values: []metric.Value{{Labels: []string{rp.version}, Number: 1}}},
	}
}

// verifyMetrics returns the metrics of the comparison of the nodes.
func (rp *Reporter) verifyMetrics() []metric.Family {
	last := rp.verifier.Last()
	results := metric.Family{Name: "rsqld_verify_result", Kind: metric.Gauge, Labels: []string{"result"},
		Help: "1 for the result of the last consistency check, and 0 for the other results."}
	for _, r := range []verify.Result{verify.Equal, verify.Differs, verify.Incomplete} {
		value := metric.Value{Labels: []string{string(r)}}
		if r == last.Result {
			value.Number = 1
		}
		results.Values = append(results.Values, value)
	}
	var healed float64
	for _, in := range rp.keeper.History.Incidents() {
		if in.Replaced {
			healed = max(healed, float64(in.Time.Unix()))
		}
	}
	return []metric.Family{
		measure.Gauge("rsqld_healed_timestamp_seconds",
			"Unix time at which this node last found a wrong or damaged copy that it has replaced, or 0.", healed),
		results,
		measure.Gauge("rsqld_verify_timestamp_seconds", "Unix time of that check, or before it of the first start of the node.",
			float64(last.Time.Unix())),
		measure.Gauge("rsqld_verify_interval_seconds", "The setting cluster.verify_interval, or 0 if it is off.",
			rp.engine.State().VerifyInterval().Seconds()),
	}
}
