package raft

import "fmt"

// Defaults of the limits in Config.
const (
	DefaultElectionTicks       = 15
	DefaultHeartbeatTicks      = 5
	defaultMaxMessageBytes     = 1 << 20
	defaultMaxInflightMessages = 256
	defaultMaxInflightBytes    = 8 << 20
	defaultMaxUncommittedBytes = 64 << 20
	defaultMaxTailBytes        = 8 << 20
	defaultMaxPendingReads     = 1 << 16
	DefaultMaxReplay           = 1000
)

// Config holds the identity and the limits of a Node. A zero limit means its default.
type Config struct {
	ID ID
	// Seed seeds the random number generator. Two incarnations of one node should have different seeds: the seed
	// decides the first number of read requests, so that an answer to the old incarnation matches no request of the new
	// one.
	Seed uint64
	// ElectionTicks is the minimum of T: a node campaigns after [T, 2T) ticks without a leader, and a leader without a
	// quorum steps down after 6T. T is longer if the voters are far from each other (SetRoundTrip).
	ElectionTicks int
	// HeartbeatTicks is the minimum interval of heartbeats and of repeated requests. It must be less than
	// ElectionTicks. A longer T increases it.
	HeartbeatTicks int
	// MaxMessageBytes bounds the entries in one Append. One entry always fits.
	MaxMessageBytes int
	// MaxInflightMessages and MaxInflightBytes bound the Appends sent to one peer and not yet acknowledged.
	MaxInflightMessages int
	MaxInflightBytes    int
	// MaxUncommittedBytes bounds the entries that a leader has accepted and not committed. Above it Propose returns
	// ErrBusy. One proposal is always accepted if no entry is uncommitted.
	MaxUncommittedBytes int
	// MaxTailBytes bounds the durable and committed entries kept in memory. Ready.Load requests older ones.
	MaxTailBytes int
	// Snapshots reports whether the driver can send snapshots to peers (Ready.Snapshot).
	Snapshots bool
	// Thrifty makes a busy leader send at most one append and one read round per tick to the peers that its quorum does not
	// need. It should be equal on all nodes.
	Thrifty bool
	// MaxReplay is the maximum number of applied entries that a new node receives from a leader that can send a snapshot
	// instead. Installing a snapshot takes much less time than executing a long log.
	MaxReplay int
	// MaxPendingReads bounds the reads that wait for a confirmation. Above it Read returns ErrBusy.
	MaxPendingReads int
}

// withDefaults returns c with every zero limit replaced, or an error for a limit that cannot work.
func (c Config) withDefaults() (Config, error) {
	if c.ID == 0 {
		return c, fmt.Errorf("config: ID is zero")
	}
	for _, limit := range []struct {
		name  string
		value *int
		unset int
	}{
		{"ElectionTicks", &c.ElectionTicks, DefaultElectionTicks},
		{"HeartbeatTicks", &c.HeartbeatTicks, DefaultHeartbeatTicks},
		{"MaxMessageBytes", &c.MaxMessageBytes, defaultMaxMessageBytes},
		{"MaxInflightMessages", &c.MaxInflightMessages, defaultMaxInflightMessages},
		{"MaxInflightBytes", &c.MaxInflightBytes, defaultMaxInflightBytes},
		{"MaxUncommittedBytes", &c.MaxUncommittedBytes, defaultMaxUncommittedBytes},
		{"MaxTailBytes", &c.MaxTailBytes, defaultMaxTailBytes},
		{"MaxReplay", &c.MaxReplay, DefaultMaxReplay},
		{"MaxPendingReads", &c.MaxPendingReads, defaultMaxPendingReads},
	} {
		if *limit.value < 0 {
			return c, fmt.Errorf("config: %s is %d, must not be negative", limit.name, *limit.value)
		}
		if *limit.value == 0 {
			*limit.value = limit.unset
		}
	}
	if c.ElectionTicks > maxElectionTicks {
		return c, fmt.Errorf("config: ElectionTicks is %d, must not be greater than %d", c.ElectionTicks, maxElectionTicks)
	}
	if c.HeartbeatTicks >= c.ElectionTicks {
		return c, fmt.Errorf("config: HeartbeatTicks is %d, must be less than ElectionTicks %d",
			c.HeartbeatTicks, c.ElectionTicks)
	}
	return c, nil
}

// TermRun is a run of entries of one term. It begins at First and ends before the next run or at the end of the log.
type TermRun struct {
	First Index
	Term  Term
}

// ConfigurationAt is a configuration and the index of the entry that holds it.
type ConfigurationAt struct {
	Index         Index
	Configuration Configuration
}

// Log describes the durable log after recovery.
type Log struct {
	// Base is the entry before the first one held, zero if the log is complete.
	Base EntryID
	// BaseConfiguration is the configuration as of Base.
	BaseConfiguration ConfigurationAt
	// Last is the newest entry, or Base if none is held.
	Last EntryID
	// Runs are the terms of Base.Index+1 … Last.Index, ascending in both fields.
	Runs []TermRun
	// Configurations are those of the configuration entries held, in ascending order.
	Configurations []ConfigurationAt
	// Tail holds the newest entries, contiguous up to Last. It may be empty.
	Tail []Entry
}

// TermAt returns the term of the entry at an index from Base.Index to Last.Index.
func (l *Log) TermAt(index Index) Term {
	term := l.Base.Term
	for _, run := range l.Runs {
		if run.First <= index {
			term = run.Term
		}
	}
	return term
}
