package sqlite

import (
	"reflect"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// defaultProgressSteps is the number of steps of the virtual machine between two checks for an interrupt that SQLite
// has lost. The checks have no measurable cost.
const defaultProgressSteps = 1000

// hooks contains the functions that SQLite calls while a statement runs. SQLite gets callbacks that are created once
// for each connection and call the current functions, because a caller may change these before every statement.
type hooks struct {
	update   func(Update)
	progress func() bool
	commit   func(frames int)
	allow    func() bool
	change   func(*Change)
	// steps is the number of steps between two calls of progress. effort is the effort of SQL functions since the last
	// call for it.
	steps, effort int
	// frames is the number of stack frames of SQLite before Step. reopened reports that a progress callback belongs to a
	// statement of sqlite3_blob_reopen: see TopLevel.
	frames   int
	reopened bool

	updateCallback   func(tls *libc.TLS, arg uintptr, op int32, db, table uintptr, rowid int64)
	progressCallback func(tls *libc.TLS, arg uintptr) int32
	commitCallback   func(tls *libc.TLS, arg, db, name uintptr, frames int32) int32
	allowCallback    func(tls *libc.TLS, arg uintptr) int32
	changeCallback   func(tls *libc.TLS, arg, db uintptr, op int32, database, table uintptr, before, after int64)
}

// installHooks creates the callbacks. The progress callback is always installed, because SQLite loses an interrupt that
// arrives just before the first step.
func (c *Conn) installHooks() {
	c.hooks.updateCallback = func(_ *libc.TLS, _ uintptr, op int32, _, table uintptr, rowid int64) {
		if c.watch.rows {
			c.watchRowID(op, table, rowid)
		}
		c.hooks.update(Update{Op: Op(op), RowID: rowid, table: table})
	}
	c.hooks.progressCallback = func(*libc.TLS, uintptr) int32 {
		c.hooks.reopened = c.frames() > c.hooks.frames+1
		stop := c.progress()
		c.hooks.reopened = false
		if stop {
			return 1
		}
		return 0
	}
	c.hooks.commitCallback = func(_ *libc.TLS, _, _, _ uintptr, frames int32) int32 {
		c.hooks.commit(int(frames))
		return lib.SQLITE_OK
	}
	c.hooks.allowCallback = func(*libc.TLS, uintptr) int32 {
		if c.hooks.allow() {
			return 0
		}
		return 1
	}
	c.hooks.changeCallback = func(_ *libc.TLS, _, _ uintptr, op int32, database, _ uintptr, before, after int64) {
		if c.watch.values {
			c.watchValues(Op(op))
		}
		if c.hooks.change != nil {
			c.hooks.change(&Change{Op: Op(op), conn: c, database: database, before: before, after: after})
		}
	}
	c.setProgress(defaultProgressSteps)
}

// progress reports whether the running statement must end with SQLITE_INTERRUPT. SQLite also calls the progress callback after a
// statement has succeeded. An interrupt would then return an error for it, but not undo it.
func (c *Conn) progress() bool {
	stop := c.interrupted.Load() || c.hooks.progress != nil && c.hooks.progress()
	return stop && (c.stepping == 0 || *c.lib.State.of(c.stepping) != lib.VDBE_HALT_STATE)
}

// frames returns the number of functions of SQLite that are running and have variables on the stack of the translated C
// code. libc does not export this number.
func (c *Conn) frames() int { return *(*int)(unsafe.Add(unsafe.Pointer(c.tls), framesOffset)) }

var framesOffset = func() uintptr {
	field, ok := reflect.TypeFor[libc.TLS]().FieldByName("sp")
	if !ok || field.Type.Kind() != reflect.Int {
		panic("modernc.org/libc has changed: TLS has no field sp of type int; " + DescribeBuild())
	}
	return field.Offset
}()

func (c *Conn) setProgress(n int) {
	c.hooks.steps = n
	c.lib.ProgressHandler(c.tls, c.db, int32(n), pointer(c.hooks.progressCallback), 0)
}

// stepEffort is the effort of an SQL function that counts as one step of the virtual machine.
const stepEffort = 8

// work adds the effort of an SQL function to the steps of the running statement. It reports whether the function must
// end with SQLITE_INTERRUPT.
func (c *Conn) work(effort int) (stop bool) {
	c.hooks.effort += effort
	for ; c.hooks.effort >= stepEffort*c.hooks.steps && !stop; c.hooks.effort -= stepEffort * c.hooks.steps {
		stop = c.progress()
	}
	return stop
}

// Update describes a changed row to the update hook. It is valid only until the hook returns.
type Update struct {
	Op    Op    // OpInsert, OpUpdate or OpDelete
	RowID int64 // the new rowid, or that of the deleted row
	table uintptr
}

// Table returns the name of the table.
func (u Update) Table() string { return goString(u.table) }

// SetUpdateHook sets the function that is called for each inserted, updated or deleted row of a rowid table, including
// changes by triggers, foreign keys and virtual tables. nil removes it. It is not called for WITHOUT ROWID tables, for
// rows that a conflict clause replaces, and for DELETE without WHERE, which removes all rows at once
// (https://sqlite.org/c3ref/update_hook.html). The function must not panic, and must not use the connection except to
// read its state, for example with LastInsertRowID.
func (c *Conn) SetUpdateHook(hook func(Update)) {
	if c.db == 0 {
		return
	}
	c.hooks.update = hook
	if hook == nil {
		c.lib.UpdateHook(c.tls, c.db, 0, 0)
		return
	}
	c.lib.UpdateHook(c.tls, c.db, pointer(c.hooks.updateCallback), 0)
}

// SetCommitHook sets the function that is called after each commit of this connection to the WAL, with the number of
// frames in the WAL (https://sqlite.org/c3ref/wal_hook.html). nil removes it. PRAGMA wal_autocheckpoint removes the
// hook, and the hook disables automatic checkpoints. The function must not use the connection and must not panic.
func (c *Conn) SetCommitHook(hook func(frames int)) {
	if c.db == 0 {
		return
	}
	if hook == nil {
		c.hooks.commit = nil
		c.lib.WALHook(c.tls, c.db, 0, 0)
		return
	}
	c.hooks.commit = func(frames int) {
		c.noteCommit()
		hook(frames)
	}
	c.lib.WALHook(c.tls, c.db, pointer(c.hooks.commitCallback), 0)
}

// SetCommitGuard sets the function that is called before each commit of a transaction that wrote. nil removes it. If it
// returns false, SQLite rolls the transaction back and the statement fails with CodeConstraintCommitHook
// (https://sqlite.org/c3ref/commit_hook.html). The function must not use the connection and must not panic.
func (c *Conn) SetCommitGuard(allow func() bool) {
	if c.db == 0 {
		return
	}
	c.hooks.allow = allow
	if allow == nil {
		c.lib.CommitHook(c.tls, c.db, 0, 0)
		return
	}
	c.lib.CommitHook(c.tls, c.db, pointer(c.hooks.allowCallback), 0)
}

// SetProgress sets the function that is called after about every n steps of a statement. If it returns true, the
// statement ends with CodeInterrupt. n < 1 or a nil function removes it. The function must not panic, and may use only
// TopLevel, InNestedUserSQL, RegisterBytes and Stop of the connection.
//
// The steps of each run are counted from 0. Therefore the same program makes the same number of calls for the same
// rows, regardless of earlier statements.
func (c *Conn) SetProgress(n int, f func() bool) {
	if c.db == 0 {
		return
	}
	if n < 1 || f == nil {
		n, f = defaultProgressSteps, nil
	}
	c.hooks.progress = f
	c.setProgress(n)
}

// TopLevel reports whether the current steps belong to the statement that Step runs, and not to a nested statement
// (FTS5, R-tree, loading the schema), to internal SQL or to the compiler. Only these steps and those of InNestedUserSQL
// are counted equally on all replicas: the others depend on what a connection has in memory. Only a hook or a progress
// callback may call it.
//
// SQLite counts nested statements, except those of sqlite3_blob_reopen, with which FTS5 reads its index. Their progress
// callbacks are recognized by the number of stack frames: the statement that Step runs has one.
func (c *Conn) TopLevel() bool {
	return c.running != 0 && *c.lib.NVdbeExec.of(c.db) == 1 && !c.hooks.reopened
}
