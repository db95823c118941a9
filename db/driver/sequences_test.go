package driver

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/explore"
)

var (
	printTraces = flag.Bool("traces", false, "print the trace of each sequence, to compare two versions of the driver")
	moreFaults  = flag.Int("more-faults", 0, "further faults in each sequence")
)

// inTransactionMark ends the statements that the program sends in a transaction.
const inTransactionMark = " -- in a transaction"

// selectVersion is the read of all programs.
const selectVersion = "select version"

// beginKind is a way to begin a transaction, and to commit it.
type beginKind struct {
	name, begin, commit string
	lock                TxLock
	readOnly, adapts    bool
}

var beginKinds = []beginKind{
	{name: "autocommit"},
	{name: "deferred", begin: "begin"},
	{name: "immediate", begin: "begin immediate"},
	{name: "adapted", begin: "begin immediate", adapts: true},
	{name: "concurrent", begin: "begin concurrent"},
	{name: "exclusive", begin: "begin", lock: TxLockExclusive},
	{name: "read-only", begin: "begin", readOnly: true},
	{name: "lazy", begin: "begin", lock: TxLockLazy},
	{name: "savepoint", begin: "savepoint a", commit: "release a"},
	{name: "lazy savepoint", begin: "savepoint a", commit: "release a", lock: TxLockLazy},
}

// TestSequences runs every short program, with every outcome of each attempt up to a number of faults. The program
// continues after errors, and commits at its end. What it was told must then be true in the modelCluster,
// and all statements of a transaction must have seen one version.
func TestSequences(t *testing.T) {
	type bound struct{ requests, faults int } // the requests follow the BEGIN
	bounds := []bound{{4, 1}, {2, 2}}
	if testing.Short() {
		bounds = []bound{{3, 1}}
	}
	for _, kind := range beginKinds {
		t.Run(kind.name, func(t *testing.T) {
			trySequences(t, kind, func(p *program) {
				b := explore.Choose(p.path, bounds...)
				p.faults = b.faults + *moreFaults
				p.runRequests(t, b.requests)
			})
		})
	}
}

// TestSequencesOfRunTx proves that the retries of RunTx and of database/sql store a transaction at most once.
func TestSequencesOfRunTx(t *testing.T) {
	faults := 2
	if testing.Short() {
		faults = 1
	}
	for _, lock := range []TxLock{TxLockDeferred, TxLockImmediate, TxLockLazy} {
		trySequences(t, beginKind{lock: lock}, func(p *program) {
			p.faults = faults + *moreFaults
			db := sql.OpenDB(p.connector)
			defer db.Close()
			p.pending = []string{"insert into t values (1)" + inTransactionMark}
			p.conclude(RunTx(p.ctx, db, nil, func(tx *sql.Tx) error {
				if err := tx.QueryRowContext(p.ctx, selectVersion+inTransactionMark).Scan(&p.seen); err != nil {
					return err
				}
				_, err := tx.ExecContext(p.ctx, p.pending[0])
				return err
			}))
			p.checkStored()
		})
	}
}

func trySequences(t *testing.T, kind beginKind, run func(*program)) {
	synctest.Test(t, func(t *testing.T) {
		cases, isReported := 0, make(map[string]bool)
		for path := range explore.All() {
			m := &modelCluster{path: path, adapts: kind.adapts, begun: time.Now(), term: 1, version: 1}
			m.bases = make(map[string]int64)
			m.sessions, m.violations = make(map[string]*modelSession), make(map[string]string)
			connector, err := NewConnector(Config{
				Addresses: []string{"n1:1", "n2:1", "n3:1"}, Dial: m.dial,
				TxLock: kind.lock, RepeatTransactions: explore.Choose(path, false, true),
			})
			if err != nil {
				t.Fatal(err)
			}
			m.log("repeat_transactions: %t", connector.config.RepeatTransactions)
			connector.streams.ctx = context.WithValue(connector.streams.ctx, backgroundKey{}, true)
			run(&program{modelCluster: m, kind: kind, connector: connector, ctx: context.Background()})
			connector.Close()
			for invariant, message := range m.violations {
				if !isReported[invariant] {
					t.Errorf("%s:\n%v", message, m)
				}
				isReported[invariant] = true
			}
			if cases++; *printTraces {
				fmt.Printf("%s\n%v\n", t.Name(), m)
			}
		}
		t.Logf("%d sequences", cases)
	})
}

// program is an application with one connection. It knows only what its calls have returned.
type program struct {
	*modelCluster
	kind      beginKind
	connector *Connector
	conn      *Conn
	ctx       context.Context
	deadline  time.Duration // of each call, or zero

	inTransaction bool
	// hasFailed reports that a statement of the open transaction has returned an error.
	hasFailed bool
	// seen is the version that the open transaction has read, or zero.
	seen int64
	// pending contains the successful writes of the open transaction.
	pending, acknowledged []string
	// unknown contains the writes of each commit with an unknown outcome.
	unknown [][]string
}

func (p *program) runRequests(t *testing.T, requests int) {
	var err error
	waits := p.connector.config.RepeatTransactions && explore.Choose(p.path, false, true)
	if waits {
		p.conn, err = p.connector.OpenWaiting(p.ctx, 0)
		p.connector.holders.term.Store(p.term) // as after an earlier transaction
	} else {
		p.conn, err = p.connector.Open(p.ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	// The first question about a silent node comes after this deadline, while the driver still waits for the answer.
	p.deadline = explore.Choose(p.path, 0, 230*time.Millisecond)
	p.log("waits in outages: %t, deadline: %v", waits, p.deadline)
	if p.kind.begin != "" {
		p.inTransaction = p.call(Request{SQL: p.kind.begin, ReadOnly: p.kind.readOnly}) == nil
	}
	for i := range requests {
		p.checkState()
		write := func() { p.statement(fmt.Sprintf("insert into t values (%d)", i)) }
		read := func() { p.statement(selectVersion) }
		switch {
		case p.inTransaction:
			explore.Choose(p.path, write, read, p.commit, p.rollback)()
		case p.kind.begin == "":
			explore.Choose(p.path, write, read, func() { p.transact(write) }, func() { p.transact(read) })()
		default:
			write()
		}
	}
	p.faults = 0
	if p.checkState(); p.inTransaction {
		p.commit()
	} else {
		p.statement("insert into t values (8)")
	}
	p.checkState()
	p.checkStored()
	time.Sleep(time.Until(p.downUntil))
	if err := p.call(Request{SQL: "insert into t values (9)"}); err != nil {
		p.errorf("the connection does not recover")
	}
}

func (p *program) call(r Request) error {
	ctx := p.ctx
	if p.deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.deadline)
		defer cancel()
	}
	p.log("%s", r.SQL)
	rows, err := all(ctx, p.conn, r)
	p.log("  returns %v %v, state %d", rows, err, p.conn.Transaction())
	if p.inTransaction && len(rows) > 0 {
		p.see(rows[0][0].(int64))
	}
	return err
}

// see records a version that the open transaction has read.
func (p *program) see(version int64) {
	if p.seen != 0 && p.seen != version {
		p.errorf("one transaction reads the versions %d and %d", p.seen, version)
	}
	p.seen = version
}

func (p *program) statement(text string) {
	if p.inTransaction {
		text += inTransactionMark
	}
	err := p.call(Request{SQL: text})
	if isInsert(text) && (err == nil || !p.inTransaction) {
		p.pending = append(p.pending, text)
	}
	if p.hasFailed = p.hasFailed || err != nil; !p.inTransaction {
		p.conclude(err)
	}
}

// transact runs a transaction without faults, between requests that have some.
func (p *program) transact(statement func()) {
	faults := p.faults
	p.faults = 0
	if p.inTransaction = p.call(Request{SQL: "begin"}) == nil; p.inTransaction {
		statement()
		p.commit()
	}
	p.faults = faults
}

func (p *program) commit() {
	if err := p.call(Request{SQL: cmp.Or(p.kind.commit, "commit")}); !errors.Is(err, ErrForeignKey) {
		p.conclude(err)
	}
}

func (p *program) rollback() {
	before := p.rollbacks
	if p.call(Request{SQL: "rollback"}) == nil && len(p.pending) > 0 && !p.hasFailed && p.rollbacks == before {
		p.errorf("Rollback confirms provisional results, but has not reached their transaction")
	}
	p.pending = nil
	p.conclude(nil)
}

// conclude records the result of the pending writes.
func (p *program) conclude(err error) {
	if err == nil {
		p.acknowledged = append(p.acknowledged, p.pending...)
	} else if errors.Is(err, ErrOutcomeUnknown) {
		p.unknown = append(p.unknown, p.pending)
	}
	for _, text := range p.pending {
		if base, isStored := p.bases[text]; isStored && p.seen != 0 && base != p.seen {
			p.errorf("a transaction reads version %d, and its writes are stored on version %d", p.seen, base)
		}
	}
	p.seen = 0
	p.pending, p.inTransaction, p.hasFailed = nil, false, false
}

// checkState compares the transaction of the program with those of the driver and the nodes.
func (p *program) checkState() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if state := p.conn.Transaction(); p.inTransaction != (state != TxNone) {
		p.errorf("the program is in a transaction: %t, but the driver has the state %d", p.inTransaction, state)
	}
	for _, s := range p.streams {
		if !p.inTransaction && s.Err() == nil && s.tx.begin != nil {
			p.errorf("n%d keeps a transaction that has ended", s.node)
		}
	}
}

// checkStored lets the late requests arrive, and compares the stored writes with what the program was told.
func (p *program) checkStored() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, arrive := range p.late {
		arrive()
	}
	p.log("after %d late requests, the cluster has %q", len(p.late), p.stored)
	want := slices.Clone(p.acknowledged)
	for _, writes := range p.unknown {
		if len(writes) > 0 && slices.Contains(p.stored, writes[0]) {
			want = append(want, writes...)
		}
	}
	slices.Sort(want) // the texts ascend in the order of the program
	if !slices.Equal(p.stored, want) {
		p.errorf("the cluster has %q, want %q", p.stored, want)
	}
}
