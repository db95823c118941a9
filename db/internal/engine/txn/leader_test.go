package txn_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// session contains the values of all sessions of a leader.
var session = model.SessionValues{ForeignKeys: true}

// leader plays the parts of package store and of the log, one event at a time and in virtual time. TestInterleavings
// draws the events, and TestScripts reads them from files. Both get the checks of this file and of client_test.go.
type leader struct {
	*database
	// seeds gives entries and statements their random numbers.
	seeds   *rand.Rand
	clients []*client
	// pending contains the proposals that are neither applied nor dropped, and commits those that have taken effect.
	pending []*proposal
	commits []history
	// observations contains the results on which clients may act without a commit.
	observations []observation
	// texts contains the statements of all transactions. The label of texts[i] has the number i+1.
	texts []string
	// events counts what could change a result: statements, proposals and drops.
	events int
	// checksum covers the encodings of all proposals.
	checksum uint32
}

// proposal is a pending entry.
type proposal struct {
	data    []byte
	pending *txn.Pending
	// history contains the statements. A single write gets its outcome when it is applied.
	history  history
	isSingle bool
	// followsDrop reports that an entry before it was dropped.
	followsDrop bool
}

func newLeader(t *testing.T, version uint32, schema string, seed uint64) *leader {
	l := &leader{database: openEmpty(t, version), seeds: rand.New(rand.NewPCG(seed, 1))}
	l.script(schema)
	txn.CheckSkips(l.Manager, func(sql string) { t.Errorf("the skipped read %q has another result", sql) })
	return l
}

// report fails the test in the name of a check.
func (l *leader) report(check, failure string) { l.t.Errorf("%s: %s", check, failure) }

// holder returns the open transaction that keeps the write lock, or nil.
func (l *leader) holder() *client {
	for _, c := range l.clients {
		if c.KeepsLock() && c.Err() == nil {
			return c
		}
	}
	return nil
}

// write proposes a statement outside of a transaction.
func (l *leader) write(sql string) {
	l.Views().Outdate()
	script := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}, Reservations: l.Reservations()}
	p := l.propose(&commandpb.Command{Body: &commandpb.Command_Script{Script: script}}, false)
	p.history = history{{sql: sql}}
	p.isSingle = true
}

func (l *leader) propose(c *commandpb.Command, isBarrier bool) *proposal {
	c.Time = time.Now().UnixNano()
	c.Seed = l.seeds.Uint64()
	c.SessionValues = session.Message()
	c.Version = command.LeastVersion(c)
	data, err := command.Encode(c)
	l.check(err)
	p := &proposal{data: data, pending: l.Expect(c, data, isBarrier)}
	l.pending = append(l.pending, p)
	l.checksum = crc32.Update(l.checksum, crc32.IEEETable, data)
	l.events++
	return p
}

// applyNext applies the oldest proposal, and reports whether it has taken effect.
func (l *leader) applyNext() bool {
	p := l.pending[0]
	l.pending = l.pending[1:]
	id := raft.EntryID{Term: 1, Index: l.engine.Applied() + 1}
	results, err := l.engine.Apply([]raft.Entry{{ID: id, Kind: raft.EntryCommand, Data: p.data}})
	l.check(err)
	r := results[0].(*model.Result)
	switch {
	case p.isSingle && r.Err == nil:
		p.history[0].changed = r.Statements[0].RowsAffected
		p.history[0].rows = l.format(r.Statements[0].Rows, len(r.Statements[0].Columns))
	case p.isSingle:
		p.history[0].code = model.SQLiteCode(r.Err)
	case r.Err != nil:
		if !p.followsDrop {
			l.report("entries", fmt.Sprintf("the entry of %v fails with %v", p.history, r.Err))
		}
		return false
	}
	l.commits = append(l.commits, p.history)
	return r.Err == nil
}

// drop loses a proposal, as if the log had refused it.
func (l *leader) drop(i int) {
	l.pending[i].pending.Drop()
	l.pending = slices.Delete(l.pending, i, i+1)
	for _, p := range l.pending[i:] {
		p.followsDrop = true
	}
	for _, c := range l.clients {
		c.hasSeenDrop = true
	}
	l.events++
}

// await calls f, and applies proposals for as long as f waits for them.
func (l *leader) await(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Microsecond): // virtual time passes only while f waits
		}
		if len(l.pending) == 0 {
			panic("a call waits although no entry is pending") // Fatal would wait for the call
		}
		l.applyNext()
	}
}

// finish ends all transactions and applies all proposals. Nothing of them may remain on the writer.
func (l *leader) finish() {
	for _, c := range l.clients {
		c.Kill(context.Canceled)
	}
	for len(l.pending) > 0 {
		l.applyNext()
	}
	l.checkIdle()
}

// checkIdle checks what must hold while no transaction is open.
func (l *leader) checkIdle() {
	if slices.ContainsFunc(l.clients, func(c *client) bool { return c.Err() == nil }) {
		return
	}
	h := l.Lock(txn.Keep)
	defer h.Unlock()
	if h.Writer() == nil {
		l.t.Fatal("the writer was closed")
	}
	if h.ReservedTables() > 0 {
		l.report("cleanup", "ids remain reserved")
	}
	if l.HasExclusive() {
		l.report("cleanup", "an ended transaction keeps the lock")
	}
}

// query returns the committed rows of a query.
func (l *leader) query(sql string) string {
	var rows rowCollector
	_, err := l.engine.Query(l.t.Context(), session, sql, nil, &rows)
	l.check(err)
	return l.format(rows.packed, rows.columns)
}

// rowCollector is a read.Sink.
type rowCollector struct {
	columns int
	packed  []byte
}

func (c *rowCollector) Columns(columns []model.Column) error {
	c.columns = len(columns)
	return nil
}

func (c *rowCollector) Row(packed []byte) error {
	c.packed = append(c.packed, packed...)
	return nil
}

// format returns packed rows in the form "[1 a] [2 b]".
func (d *database) format(packed []byte, columns int) string {
	var lines []string
	for len(packed) > 0 {
		row, rest, ok := wire.CutRow(packed, columns)
		if !ok {
			d.t.Fatalf("%x is no row of %d columns", packed, columns)
		}
		values, err := wire.DecodeRows(row, columns, 1)
		d.check(err)
		lines = append(lines, fmt.Sprint(values[0]))
		packed = rest
	}
	return strings.Join(lines, " ")
}

// checkpoint discards all views, as a checkpoint does before it resets the write-ahead log.
func (l *leader) checkpoint() {
	h := l.Lock(txn.Repeat)
	defer h.Unlock()
	l.Views().Discard()
}
