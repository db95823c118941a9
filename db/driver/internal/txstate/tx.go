package txstate

import "github.com/rsqld/rsqld/db/sqltext"

type phase uint8

const (
	none phase = iota
	unsent
	begun
	blank
	locked
	read
	written
	changed
)

// Options are those of driver.TxOptions, after the defaults were applied.
type Options struct {
	Level                                      string
	ReadOnly, Immediate, Concurrent, Exclusive bool
	// Lazy and StandIn refine Exclusive. Brief is set for a read-only transaction that the driver ends at once.
	Lazy, StandIn, Brief bool
}

// IsAdaptable reports whether the setting sql.transactions=always-concurrent makes the transaction concurrent.
func (o Options) IsAdaptable() bool { return !o.ReadOnly && (!o.Exclusive || o.StandIn) }

// IsPlain reports whether the options leave the kind of the transaction to the setting sql.transactions.
func (o Options) IsPlain() bool { return !o.ReadOnly && !o.Immediate && !o.Concurrent && !o.Exclusive }

// Tx is the transaction of a session. The zero value is none. A copy is not affected by later events.
type Tx struct {
	phase      phase
	hasFailed  bool
	cause      error
	options    Options
	snapshot   uint64
	savepoints sqltext.Nesting
	// isAbandoned is set only in the phase none.
	isAbandoned bool
}

// Defer begins a transaction whose Begin is sent with its first statement.
func (t *Tx) Defer(o Options) { *t = Tx{phase: unsent, options: o} }

// Begin follows a Begin that was answered alone. A transaction that the node has adapted has taken no lock.
func (t *Tx) Begin(o Options, isAdapted bool, snapshot uint64) {
	if *t = (Tx{phase: locked, options: o, snapshot: snapshot}); isAdapted {
		t.phase = begun
	}
}

// Accept follows the answer to a deferred Begin.
func (t *Tx) Accept() { t.phase = blank }

// Rewind makes the next attempt begin the transaction again. It must have executed nothing.
func (t *Tx) Rewind() { t.Defer(t.options) }

// Use precedes a statement.
func (t *Tx) Use() {
	if t.phase == begun || t.phase == locked {
		t.phase++
	}
}

// Execute follows the last attempt of a statement.
func (t *Tx) Execute(mayWrite, wasRefused bool) {
	switch {
	case !t.IsSent(), t.phase == blank && wasRefused && !t.hasFailed:
	case mayWrite && !t.hasFailed && !t.options.ReadOnly:
		t.phase = max(t.phase, written)
	default:
		t.phase = max(t.phase, read)
	}
}

// Change follows a result with changed rows.
func (t *Tx) Change() {
	if t.IsSent() {
		t.phase = changed
	}
}

// MoveSavepoint follows a statement that has succeeded, if a savepoint has begun the transaction.
func (t *Tx) MoveSavepoint(statement string) { t.savepoints.Add(statement) }

// Fail records that the transaction was rolled back. cause may be nil.
func (t *Tx) Fail(cause error) { t.hasFailed, t.cause = true, cause }

// End ends the transaction. Its options remain for Rewind.
func (t *Tx) End() { *t = Tx{options: t.options} }

// Abandon ends a transaction that the driver has rolled back, although the program may still mean to do that.
func (t *Tx) Abandon() { *t = Tx{options: t.options, isAbandoned: true} }

// IsAbandoned reports whether Abandon was the last event.
func (t *Tx) IsAbandoned() bool { return t.isAbandoned }

// Restore returns to a copy, after a commit or a replacement of its transaction has failed.
func (t *Tx) Restore(earlier Tx) { *t = earlier }

// Replace makes the transaction take the place of an earlier one, whose statements it has repeated.
func (t *Tx) Replace(earlier Tx) { t.savepoints = earlier.savepoints }

// Exists reports whether the program has a transaction, which may have failed.
func (t *Tx) Exists() bool { return t.phase != none }

// Works reports whether the program has a transaction that has not failed.
func (t *Tx) Works() bool { return t.Exists() && !t.hasFailed }

// IsUnsent reports whether a Begin must precede the next statement.
func (t *Tx) IsUnsent() bool { return t.phase == unsent }

// IsSent reports whether the transaction is bound to a stream.
func (t *Tx) IsSent() bool { return t.phase > unsent }

// IsUnused reports whether no statement has reached the transaction.
func (t *Tx) IsUnused() bool { return t.phase == unsent || t.phase == begun || t.phase == locked }

// IsBlank reports whether the transaction has neither a lock nor a result.
func (t *Tx) IsBlank() bool { return t.Exists() && t.phase < locked }

// IsProvisional reports whether results may depend on commits that a lost leader takes with it.
func (t *Tx) IsProvisional() bool { return t.Works() && t.phase >= written }

// HasChanged reports whether a commit would certainly be a log entry.
func (t *Tx) HasChanged() bool { return t.phase == changed }

// OnlyUnlocks reports whether the transaction has only read, and has not asked for the lock, which may serve as a mutex.
func (t *Tx) OnlyUnlocks() bool { return t.Works() && t.phase < written && !t.options.Immediate }

// Options returns the options of the newest transaction.
func (t *Tx) Options() Options { return t.options }

// Cause returns the argument of Fail.
func (t *Tx) Cause() error { return t.cause }

// Snapshot returns the index of the last entry of the database that a read-only transaction sees.
func (t *Tx) Snapshot() uint64 { return t.snapshot }

// Savepoints returns a copy of the savepoints. They are open only if one of them has begun the transaction.
func (t *Tx) Savepoints() *sqltext.Nesting { return new(t.savepoints) }
