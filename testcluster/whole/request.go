package whole

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// Kind is a kind of request.
type Kind string

// The kinds of requests. Each writes rows or tables with new names.
const (
	kindSingle      Kind = "single"      // an INSERT
	kindReturning   Kind = "returning"   // an INSERT with RETURNING
	kindHeavy       Kind = "heavy"       // an INSERT that exceeds the budget of an ordinary entry
	kindLong        Kind = "long"        // an INSERT that all nodes execute before it is proposed
	kindLongCommit  Kind = "long commit" // the same in a transaction
	kindScript      Kind = "script"      // two INSERTs with a SELECT between them
	kindBroken      Kind = "broken"      // a script whose second INSERT fails
	kindAtomic      Kind = "atomic"      // two INSERTs in an atomic request
	kindTable       Kind = "table"       // CREATE TABLE
	kindDrop        Kind = "drop"        // CREATE TABLE and DROP TABLE in two requests
	kindFailing     Kind = "failing"     // an INSERT that violates a constraint
	kindTransaction Kind = "transaction" // BEGIN, two INSERTs, COMMIT
	kindConcurrent  Kind = "concurrent"  // BEGIN CONCURRENT, two INSERTs, COMMIT
	kindUndone      Kind = "undone"      // BEGIN, an INSERT, ROLLBACK
	kindSavepoint   Kind = "savepoint"   // a transaction with a partial rollback
	kindRebuild     Kind = "rebuild"     // a table is rebuilt while foreign keys are off
	kindRead        Kind = "read"        // SELECT at the session's level
	kindLatest      Kind = "latest"      // SELECT at level linearizable
	kindSnapshot    Kind = "snapshot"    // a read-only transaction
	kindLists       Kind = "lists"       // a transaction that appends to lists and reads them
)

// allKinds contains all kinds of requests.
var allKinds = []Kind{
	kindSingle, kindReturning, kindHeavy, kindLong, kindLongCommit, kindScript, kindBroken, kindAtomic, kindTable,
	kindDrop, kindFailing, kindTransaction, kindConcurrent, kindUndone, kindSavepoint, kindRebuild, kindRead, kindLatest,
	kindSnapshot, kindLists,
}

var kinds = map[Kind]func(*request, context.Context) error{
	kindSingle: (*request).single, kindReturning: (*request).returning, kindHeavy: (*request).heavy,
	kindScript: (*request).script, kindBroken: (*request).broken, kindAtomic: (*request).atomic,
	kindTable: (*request).table, kindDrop: (*request).drop, kindFailing: (*request).failing,
	kindTransaction: (*request).transaction, kindConcurrent: (*request).concurrent, kindUndone: (*request).undone,
	kindSavepoint: (*request).savepoint, kindRebuild: (*request).rebuild, kindRead: (*request).read,
	kindLatest: (*request).latest, kindSnapshot: (*request).snapshot, kindLists: (*request).lists,
	kindLong: (*request).long, kindLongCommit: (*request).longCommit,
}

// request is the state of a client's request.
type request struct {
	*Client
	kind   Kind
	name   string
	begun  time.Time
	random *rand.Rand
	writes []*write
	// exclusive reports that the request is a transaction on lists that holds the write lock.
	exclusive bool
}

// wrong reports a wrong result.
func (r *request) wrong(format string, args ...any) {
	r.cluster.Ledger.wrong(r.cluster.T, r.Client.name, r.begun, fmt.Sprintf("%s %s: ", r.kind, r.name)+fmt.Sprintf(format, args...))
}

func insert(name string) string { return fmt.Sprintf("insert into t(name) values('%s')", name) }

// wrote records the result of an atomic write that creates names.
func (r *request) wrote(err error, names ...string) *write {
	w := &write{client: r.Client.name, kind: r.kind, begun: r.begun, names: names, err: err}
	r.writes = append(r.writes, w)
	if err == nil && r.kind != kindTable && r.kind != kindDrop {
		r.last = names[0]
	}
	return w
}

func (r *request) single(ctx context.Context) error {
	results, err := r.execute(ctx, driver.Request{SQL: insert(r.name)})
	r.inserted(r.wrote(err, r.name), results, 0)
	return err
}

// inserted checks the result of an INSERT of one row.
func (r *request) inserted(w *write, results []result, i int) {
	if w.err != nil {
		return
	}
	if len(results) <= i {
		r.wrong("only %d results without an error", len(results))
		return
	}
	done := results[i].done
	if w.id = done.LastInsertID; done.RowsAffected != 1 || !done.Wrote {
		r.wrong("an INSERT of one row returns %+v", done)
	}
}

func (r *request) returning(ctx context.Context) error {
	results, err := r.execute(ctx, driver.Request{SQL: insert(r.name) + " returning name, id"})
	w := r.wrote(err, r.name)
	if r.inserted(w, results, 0); err != nil || len(results) == 0 {
		return err
	}
	if rows := results[0].rows; len(rows) != 1 || rows[0][0] != r.name || rows[0][1] != w.id {
		r.wrong("the returned row is %v, but the ID is %d", rows, w.id)
	}
	return nil
}

// lightSteps is the budget of an ordinary entry in the simulator. A small one makes heavy requests cheap.
const lightSteps = 10_000

// costlyInsert is insert after counting to a number, which takes about 15 steps each.
func costlyInsert(name string, count int) string {
	return fmt.Sprintf("insert into t(name) with recursive n(i) as "+
		"(select 1 union all select i + 1 from n where i < %d) select '%s' from n where i = %[1]d", count, name)
}

func (r *request) heavy(ctx context.Context) error { return r.costly(ctx, lightSteps/4) }

func (r *request) long(ctx context.Context) error { return r.costly(ctx, lightSteps) }

func (r *request) costly(ctx context.Context, count int) error {
	results, err := r.execute(ctx, driver.Request{SQL: costlyInsert(r.name, count)})
	r.inserted(r.wrote(err, r.name), results, 0)
	return err
}

// ended returns the result of the i-th statement of a script.
func ended(i int, results []result, err error) error {
	if i < len(results) {
		return nil
	}
	return err
}

func (r *request) script(ctx context.Context) error {
	results, err := r.execute(ctx, driver.Request{SQL: insert(r.name) + "; select count(*) from t; " + insert(r.name+"b")})
	first, second := r.wrote(ended(0, results, err), r.name), r.wrote(ended(2, results, err), r.name+"b")
	second.after = first
	r.inserted(first, results, 0)
	r.inserted(second, results, 2)
	return err
}

// errNeverRun is the outcome of a statement that was not executed.
var errNeverRun = errors.New("an earlier statement failed")

func (r *request) broken(ctx context.Context) error {
	results, err := r.execute(ctx, driver.Request{SQL: insert(r.name) + "; insert into t(id, name) select max(id), 'twice' from t; " + insert(r.name+"b")})
	r.inserted(r.wrote(ended(0, results, err), r.name), results, 0)
	r.wrote(errNeverRun, r.name+"b")
	if errors.Is(err, driver.ErrUnique) && len(results) == 1 {
		return nil
	}
	if err == nil {
		r.wrong("the second statement violates a constraint but returns no error")
	}
	return err
}

func (r *request) atomic(ctx context.Context) error {
	results, err := r.execute(ctx, driver.Request{SQL: insert(r.name) + ";" + insert(r.name+"b"), Atomic: true})
	w := r.wrote(err, r.name, r.name+"b")
	if err == nil && len(results) != 2 {
		r.wrong("two statements have %d results", len(results))
	}
	r.inserted(w, results, 0)
	return err
}

func (r *request) table(ctx context.Context) error {
	_, err := r.execute(ctx, driver.Request{SQL: "create table " + r.name + "(x)"})
	r.wrote(err, r.name)
	return err
}

func (r *request) drop(ctx context.Context) error {
	if _, err := r.execute(ctx, driver.Request{SQL: "create table " + r.name + "(x)"}); err != nil {
		r.wrote(err, r.name)
		return err
	}
	_, err := r.execute(ctx, driver.Request{SQL: "drop table " + r.name})
	r.wrote(err, gone+r.name)
	return err
}

func (r *request) failing(ctx context.Context) error {
	_, err := r.execute(ctx, driver.Request{SQL: fmt.Sprintf("insert into t(id, name) values(1, '%s'), (1, '%[1]s')", r.name)})
	if r.wrote(errNeverRun, r.name); err == nil {
		r.wrong("the statement violates a constraint but returns no error")
	}
	if errors.Is(err, driver.ErrUnique) {
		return nil
	}
	return err
}

// The statements that begin the two kinds of transactions.
const (
	pipelined  = "begin"
	concurrent = "begin concurrent"
)

var begins = []string{pipelined, concurrent}

// anyBegin returns the beginning of a transaction of a random kind.
func (r *request) anyBegin() string { return begins[r.random.IntN(len(begins))] }

// within executes statements, of which the first begins a transaction. It ends the transaction with finish, or with a
// rollback after an error. It returns the results of the statements after the first.
func (c *Client) within(ctx context.Context, finish func(context.Context) error, statements ...string) (all []result, err error) {
	if _, err := c.execute(ctx, driver.Request{SQL: statements[0]}); err != nil {
		return nil, err
	}
	for _, text := range statements[1:] {
		results, err := c.execute(ctx, driver.Request{SQL: text})
		if err != nil {
			return all, errors.Join(err, c.conn.Rollback(ctx))
		}
		all = append(all, results...)
	}
	return all, finish(ctx)
}

func (r *request) transaction(ctx context.Context) error { return r.insertTwo(ctx, pipelined) }

func (r *request) concurrent(ctx context.Context) error { return r.insertTwo(ctx, concurrent) }

func (r *request) insertTwo(ctx context.Context, begin string) error {
	results, err := r.within(ctx, r.commit, begin, insert(r.name), insert(r.name+"b"))
	r.inserted(r.wrote(err, r.name, r.name+"b"), results, 0)
	return err
}

func (r *request) longCommit(ctx context.Context) error {
	results, err := r.within(ctx, r.commit, r.anyBegin(), costlyInsert(r.name, lightSteps))
	r.inserted(r.wrote(err, r.name), results, 0)
	return err
}

func (r *request) undone(ctx context.Context) error {
	_, err := r.within(ctx, r.conn.Rollback, r.anyBegin(), insert(r.name))
	r.wrote(errNeverRun, r.name)
	return err
}

func (r *request) savepoint(ctx context.Context) error {
	_, err := r.within(ctx, r.commit, r.anyBegin(),
		"savepoint s", insert(r.name+"u"), "rollback to s", insert(r.name), "release s", insert(r.name+"b"))
	r.wrote(err, r.name, r.name+"b")
	r.wrote(errNeverRun, r.name+"u")
	return err
}

// rebuild rebuilds a table like migration tools. If foreign keys were on, dropping the old table would delete the row
// that refers to it. It first drops the tables of the client's earlier rebuilds, because every connection reads the whole
// schema after each change.
func (r *request) rebuild(ctx context.Context) error {
	parent, child := r.name+"_parent", r.name+"_child"
	drops, ownDrops := r.drops, fmt.Sprintf("drop table if exists %s; drop table if exists %s; drop table if exists %[2]s_new; ", child, parent)
	r.drops += ownDrops
	for _, text := range []string{
		drops + fmt.Sprintf("create table %s(id integer primary key); create table %s(p references %[1]s on delete cascade); insert into %[1]s values(1); insert into %[2]s values(1)", parent, child),
		"pragma foreign_keys=off",
		fmt.Sprintf("create table %s_new(id integer primary key); insert into %[1]s_new select id from %[1]s", parent),
		"drop table " + parent,
		fmt.Sprintf("alter table %s_new rename to %[1]s", parent),
		"pragma foreign_keys=on",
	} {
		if _, err := r.execute(ctx, driver.Request{SQL: text, Atomic: true}); err != nil {
			return err
		}
		r.drops = ownDrops
	}
	results, err := r.execute(ctx, driver.Request{SQL: "select count(*) from " + child, Level: driver.LevelLinearizable})
	if err == nil && (len(results) != 1 || len(results[0].rows) != 1 || results[0].rows[0][0] != int64(1)) {
		r.wrong("the row that refers to the table was deleted: %v", results)
	}
	return err
}

// count returns the number of rows, and whether they include the client's last one.
func (r *request) count(ctx context.Context, level driver.Level) (rows int64, own bool, err error) {
	results, err := r.execute(ctx, driver.Request{SQL: "select count(*), count(nullif(name = ?, 0)) from t", Args: []any{r.last}, Level: level})
	if err != nil {
		return 0, false, err
	}
	if len(results) != 1 || len(results[0].rows) != 1 {
		r.wrong("the query returns %v", results)
		return 0, false, nil
	}
	row := results[0].rows[0]
	return row[0].(int64), r.last == "" || row[1] == int64(1), nil
}

// see compares the result of a read with the minimum that it must return.
func (r *request) see(rows int64, own bool, least int64) {
	if rows < least || !own {
		r.wrong("the read returns %d rows, want at least %d; includes the client's last row: %v", rows, least, own)
	}
	for {
		seen := r.seen.Load()
		if rows <= seen || r.seen.CompareAndSwap(seen, rows) {
			return
		}
	}
}

func (r *request) read(ctx context.Context) error {
	least := r.seen.Load()
	rows, own, err := r.count(ctx, driver.LevelSession)
	if err == nil {
		r.see(rows, own, least)
	}
	return err
}

func (r *request) latest(ctx context.Context) error {
	least := r.ledger.Rows()
	rows, own, err := r.count(ctx, r.newest)
	if err == nil {
		r.see(rows, own, least)
	}
	return err
}

func (r *request) snapshot(ctx context.Context) error {
	least, level := r.seen.Load(), driver.LevelSession
	if r.random.IntN(2) == 0 {
		least, level = r.ledger.Rows(), r.newest
	}
	if err := r.conn.BeginTransaction(ctx, driver.TxOptions{ReadOnly: true, Level: level}); err != nil {
		return err
	}
	rows, own, err := r.count(ctx, "")
	if err != nil {
		return errors.Join(err, r.conn.Rollback(ctx))
	}
	r.see(rows, own, least)
	again, _, err := r.count(ctx, "")
	if err == nil && again != rows {
		r.wrong("a snapshot has first %d rows and then %d", rows, again)
	}
	return errors.Join(err, r.conn.Rollback(ctx))
}
