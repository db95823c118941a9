package writer

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// twins are a writer with a change feed, and a plain connection that executes the same statements.
type twins struct {
	*fixture
	plain *sqlite.Conn
	feed  *changes.Reader
	// fed contains the tables according to the feed.
	fed map[string]fedTable
	// tables are those that are compared with the plain connection.
	tables  []string
	history []string
	// neighbours counts the successful entries around the compared ones. executions counts the executions of entries in
	// the last call of applyAmongOthers.
	neighbours, executions int
	// takenBack counts the statements that a leader would take back by a replay.
	takenBack int
}

// fedTable is a table that a consumer has built from events.
type fedTable struct {
	columns string
	// rows counts the equal rows.
	rows map[string]int
}

// writeMode is the way in which a statement is executed.
type writeMode string

const (
	alone         writeMode = "alone"
	withoutKeys   writeMode = "without foreign keys"
	inTransaction writeMode = "in a transaction"
)

func newTwins(t *testing.T, version uint32) *twins {
	x := &twins{fixture: newFixture(t, version), fed: make(map[string]fedTable)}
	var err error
	x.plain, err = sqlite.Open(":memory:", sqlite.Options{Create: true})
	x.check(err)
	x.changes.log, err = changes.Open(changes.Config{Dir: t.TempDir(), Logger: slog.Default()})
	x.check(err)
	t.Cleanup(func() { x.check(errors.Join(x.plain.Close(), x.changes.log.Close())) })
	x.check(x.set(model.SettingKeepChanges, "1h"))
	x.must("create table neighbour(n)")
	x.publish()
	x.feed, err = x.changes.log.Read(uint64(x.State.Base.Applied.Index) + 1)
	x.check(err)
	x.must("insert into neighbour values (0)")
	x.config.Fault = func(step model.Step, _ raft.Entry) error {
		if step == model.StepBegin {
			x.executions++
		}
		return nil
	}
	return x
}

func (x *twins) publish() { x.changes.log.Publish(uint64(x.State.Base.Applied.Index), time.Hour) }

// write executes a statement on both sides, and returns the extended code of the statement or of its COMMIT. After an
// error it compares the rows.
func (x *twins) write(sql string, mode writeMode) (code int) {
	x.history = append(x.history, fmt.Sprintf("%s; -- %s", sql, mode))
	c := x.request(sql)
	c.SessionValues = &sqlpb.SessionValues{ForeignKeys: mode != withoutKeys}
	x.plain.SetForeignKeys(mode != withoutKeys)
	var ofStatement, ofEntry int
	if mode == inTransaction {
		tx := x.runPlainTransaction(sql)
		c.Body = tx.body
		ofStatement = tx.ofStatement
		ofEntry = tx.ofEnd
	} else {
		_, ofEntry = model.Codes(x.plain.Exec(sql))
	}
	r := x.applyAmongOthers(c)
	if r.Extended != ofEntry {
		x.differs("code", r.Err, ofEntry)
	}
	code = cmp.Or(ofStatement, ofEntry)
	if code != 0 {
		x.compareRows()
	}
	return code
}

// plainTransaction is a transaction with one statement, as the plain connection has executed it.
type plainTransaction struct {
	// body is its entry, which fails unless the statement has the same result again.
	body *commandpb.Command_Transaction
	// ofStatement and ofEnd are the extended codes of the statement, and of whatever has ended the transaction.
	ofStatement, ofEnd int
}

// runPlainTransaction executes a statement between BEGIN and COMMIT on the plain connection.
func (x *twins) runPlainTransaction(sql string) (tx plainTransaction) {
	x.plain.SetCounters(sqlite.Counters{})
	x.check(x.plain.Exec("begin"))
	tx.ofStatement = x.runPlainStatement(sql)
	step := &commandpb.Step{
		Kind:     &commandpb.Step_Statement{Statement: &sqlpb.Statement{Sql: sql}},
		Extended: int32(tx.ofStatement),
	}
	if tx.ofStatement == 0 {
		step.RowsAffected = x.plain.Changes()
		step.LastInsertId = x.plain.LastInsertRowID()
	}
	tx.body = &commandpb.Command_Transaction{Transaction: &commandpb.Transaction{Steps: []*commandpb.Step{step}}}
	if tx.ofStatement != 0 && x.Follows(model.WholeStatements) && x.isTakenBack(sql) {
		x.takenBack++
		step.Kind, step.Extended = &commandpb.Step_Savepoint{Savepoint: "nothing"}, 0
	}
	if x.plain.Autocommit() { // the statement has rolled it back
		tx.ofEnd = tx.ofStatement
		return tx
	}
	_, tx.ofEnd = model.Codes(x.plain.Exec("commit"))
	if tx.ofEnd != 0 {
		x.check(x.plain.Exec("rollback"))
	}
	return tx
}

// runPlainStatement returns the code of a statement in a transaction. Since version 11, one that fails changes nothing
// unless it says OR FAIL, which a savepoint ensures in plain SQLite.
func (x *twins) runPlainStatement(sql string) (code int) {
	stmt, _, err := x.plain.Prepare(sql)
	if err == nil {
		x.check(x.plain.Exec("savepoint statement"))
		err = model.Drain(stmt, func() error { return nil })
		if err != nil && !stmt.KeepsChanges() && !x.plain.Autocommit() && x.Follows(model.WholeStatements) {
			x.check(x.plain.Exec("rollback to statement"))
		}
		x.check(stmt.Finalize())
	}
	_, code = model.Codes(err)
	return code
}

// isTakenBack reports whether a leader omits a statement from its transaction.
func (x *twins) isTakenBack(sql string) (isTorn bool) {
	committed := x.State
	x.changes.muted = true
	defer func() { x.changes.muted = false }()
	x.check(x.Begin())
	x.check(x.BeginSteps(0, model.SessionValues{ForeignKeys: true}))
	if stmt, _, err := x.compile(sql); err == nil {
		changes := x.Conn.TotalChanges()
		_, err = x.Step(stmt, func() error { return model.Drain(stmt, func() error { return nil }) })
		_, isFatal := errors.AsType[*FatalError](err)
		isTorn = err != nil && !isFatal && x.MayBeTorn(stmt, err, changes)
		x.Preparer.Done(stmt)
	}
	x.check(x.RollBack(&committed))
	return isTorn
}

// applyAmongOthers applies a command in one batch with two writes, which must take effect once.
func (x *twins) applyAmongOthers(c *commandpb.Command) *model.Result {
	const neighbour = "update neighbour set n = n + 1"
	var entries []model.Entry
	for i, c := range []*commandpb.Command{x.request(neighbour), c, x.request(neighbour)} {
		c.Seq = 0 // they have one session, and must not be taken for retries
		id := raft.EntryID{Term: 1, Index: x.State.Base.Applied.Index + raft.Index(i+1)}
		entries = append(entries, model.Entry{ID: id, Kind: raft.EntryCommand, Command: c})
	}
	x.executions = 0
	var results []raft.Result
	for len(results) < len(entries) {
		b, err := x.ApplyBatch(entries[len(results):], func() bool { return false })
		x.check(err)
		x.check(x.Settle())
		results = append(results, b.Results...)
	}
	x.neighbours += 2
	x.expect("select n from neighbour", int64(x.neighbours))
	return results[1].(*model.Result)
}

func (x *twins) differs(what string, got, want any) {
	x.t.Fatalf("%s\n%s:\n got %v\nwant %v", strings.Join(x.history, "\n"), what, got, want)
}

// compareRows compares the tables of the writer with those of the plain connection, and with the feed.
func (x *twins) compareRows() {
	for _, table := range x.tables {
		x.compareQuery("select * from " + table)
	}
	x.readFeed()
	for table, fed := range x.fed {
		stored := make(map[string]int)
		for _, row := range x.rows(x.Conn, "select "+fed.columns+" from "+table) {
			stored[row]++
		}
		if !maps.Equal(fed.rows, stored) {
			x.differs("the feed of "+table, fed.rows, stored)
		}
	}
}

// compareIndexes proves that the indexes are as complete as those of the plain connection.
func (x *twins) compareIndexes() {
	x.compareQuery("select * from pragma_integrity_check where integrity_check like '%index%'")
}

func (x *twins) compareQuery(query string) {
	got := x.rows(x.Conn, query)
	want := x.rows(x.plain, query)
	if !slices.Equal(got, want) {
		x.differs(query, got, want)
	}
}

// rows returns the rows of a query as texts. An error is the last row, because a virtual column can fail.
func (x *twins) rows(conn *sqlite.Conn, query string) []string {
	rows, err := model.QueryAll(conn, query, func(s *sqlite.Stmt) string {
		return x.format(model.AppendRow(nil, s, s.ColumnCount()))
	})
	if err != nil {
		rows = append(rows, err.Error())
	}
	return rows
}

// format returns a text that tells the values and the types of a packed row.
func (x *twins) format(packed []byte) string { return fmt.Sprintf("%#v", x.unpack(packed)) }

func (x *twins) unpack(packed []byte) []any {
	count, err := wire.CountValues(packed)
	x.check(err)
	if count == 0 {
		return nil
	}
	rows, err := wire.DecodeRows(packed, count, 1)
	x.check(err)
	return rows[0]
}

// readFeed applies the new events to fed.
func (x *twins) readFeed() {
	x.publish()
	for {
		frame, ok, err := x.feed.TryNext()
		x.check(err)
		if !ok {
			return
		}
		for event := range slices.Chunk(x.unpack(frame.Events), changes.Fields) {
			x.applyEvent(event)
		}
	}
}

func (x *twins) applyEvent(event []any) {
	const tableField, columnsField, beforeField, afterField = 2, 3, 5, 6
	table, isRow := event[tableField].(string)
	if !isRow {
		return
	}
	if _, isKnown := x.fed[table]; !isKnown {
		names := strings.Fields(fmt.Sprintln(x.unpack(event[columnsField].([]byte))...))
		x.fed[table] = fedTable{columns: strings.Join(names, ", "), rows: make(map[string]int)}
	}
	rows := x.fed[table].rows
	if before, exists := event[beforeField].([]byte); exists {
		rows[x.format(before)]--
	}
	if after, exists := event[afterField].([]byte); exists {
		rows[x.format(after)]++
	}
	maps.DeleteFunc(rows, func(_ string, count int) bool { return count == 0 })
}
