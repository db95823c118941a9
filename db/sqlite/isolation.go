package sqlite

import (
	"iter"
	"slices"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// SQLite and its modules keep compiled statements, the columns of views and some counters for as long as a connection
// is open. This file discards those that a later statement could notice.

// isolation is the state of IsolateRuns.
type isolation struct {
	on, strict bool
	// fullText contains FTS5's counter of cursors.
	fullText *lib.TFts5Global
	// stamp identifies the schema of the nested statements and of entangled, which is the result of isEntangled.
	stamp     SchemaStamp
	entangled bool
	// nesting reports that a statement with NestsUserSQL is in Step.
	nesting bool
	// onRow is skipCacheFill, whose address SQLite has.
	onRow func(tls *libc.TLS, event uint32, arg, stmt, _ uintptr) int32
}

// IsolateRuns makes the rows and the steps of each run of a statement the same as on a new connection, provided that
// the caller also uses ForgetViews.
//
// Virtual tables write buffered rows during internal statements, which have no authorizer and no limit. With
// strict, these writes ignore foreign keys, so that they run no triggers, and a wrong foreign key to a
// shadow table is not reported as corruption. Only with strict does a cached statement whose plan depends on its
// arguments keep its program between runs.
func (c *Conn) IsolateRuns(strict bool) {
	if c.db == 0 || c.basic {
		return
	}
	x := &c.isolation
	x.on, x.strict, x.onRow = true, strict, c.skipCacheFill
	x.fullText = at[lib.TFts5Global](c.module("fts5").FpAux)
}

// ForgetViews discards the columns that SQLite has computed for views at their first use. They depend on the tables
// that existed then, and on whether the use was in a trigger.
func (c *Conn) ForgetViews() {
	if c.db == 0 || c.basic {
		return
	}
	for database := range 2 {
		schema := c.schema(database)
		if schema.FschemaFlags&lib.DB_UnresetViews == 0 {
			continue
		}
		schema.FschemaFlags &^= lib.DB_UnresetViews
		for t := range tablesOf(schema) {
			if t.FeTabType != lib.TABTYP_VIEW || t.FaCol == 0 {
				continue
			}
			for _, column := range unsafe.Slice(at[lib.TColumn](t.FaCol), t.FnCol) {
				c.lib.Free(c.tls, column.FzCnName) // SQLite does not use its lookaside memory for views
			}
			c.lib.Free(c.tls, t.FaCol)
			t.FaCol, t.FnCol = 0, 0
		}
	}
}

// followSchema renews the nested statements after a change of the schema. They would notice it only after some steps,
// and fail with other messages than new ones.
func (c *Conn) followSchema() {
	x, stamp := &c.isolation, c.SchemaStamp()
	if stamp != x.stamp && c.schema(0).FschemaFlags&lib.DB_SchemaLoaded != 0 {
		x.stamp, x.entangled = stamp, c.isEntangled()
		c.renewNested(true)
	}
}

// beginIsolated prepares the connection for a run of the statement.
func (s *Stmt) beginIsolated() {
	c, x := s.c, &s.c.isolation
	c.followSchema()
	if s.nests || x.entangled && c.WroteVirtual() {
		c.renewNested(x.entangled) // the writes depend on the flags of foreign keys
	}
	if x.fullText.FpCsr == 0 {
		x.fullText.FiNextId = 0 // the hidden column of a full-text table is the number of its cursor
	}
}

// stepIsolated calls sqlite3_step.
func (s *Stmt) stepIsolated() int32 {
	c, x := s.c, &s.c.isolation
	if s.nests {
		x.nesting = true
		c.lib.Extended.TraceV2(c.tls, c.db, lib.SQLITE_TRACE_ROW, pointer(x.onRow), 0)
		defer func() {
			x.nesting = false
			c.lib.Extended.TraceV2(c.tls, c.db, 0, 0, 0)
		}()
	}
	if c.watch.rows && s.showsValues {
		c.showValues(true)
		defer c.showValues(false)
	}
	if s.internal && x.entangled && x.strict && c.WroteVirtual() {
		defer c.SetForeignKeys(c.ForeignKeys())
		c.SetForeignKeys(false)
	}
	return s.stepPlanned()
}

// contentStatements are the positions in Fts5Storage.aStmt of the statements that read the content of a table.
var contentStatements = [...]int{
	lib.FTS5_STMT_SCAN_ASC, lib.FTS5_STMT_SCAN_DESC, lib.FTS5_STMT_LOOKUP, lib.FTS5_STMT_LOOKUP2, lib.FTS5_STMT_SCAN,
}

// renewNested frees the statements with which FTS5 reads content, and resets the steps of the other statements of
// virtual tables. With recompile, SQLite compiles these again before their next run.
func (c *Conn) renewNested(recompile bool) {
	for t := range tablesOf(c.schema(0)) {
		table := c.fullTextOf(connectionOf(t))
		if table == nil {
			continue
		}
		kept := &at[lib.TFts5Storage](table.FpStorage).FaStmt
		for i := range kept {
			if recompile || slices.Contains(contentStatements[:], i) {
				c.freeIdle(&kept[i])
			}
		}
		if x := at[lib.TFts5Index](table.Fp.FpIndex); recompile {
			c.freeIdle(&x.FpWriter, &x.FpDeleter, &x.FpIdxWriter, &x.FpIdxDeleter, &x.FpDeleteFromIdx)
		}
	}
	for handle := range c.allStatements() {
		if *c.lib.Extended.PrepareFlags.of(handle)&lib.SQLITE_PREPARE_NO_VTAB == 0 { // only modules use this flag
			continue
		}
		*c.lib.Extended.Steps.of(handle) = 0
		if recompile {
			const expiredAfterRun = 2 // of the bit fields in the byte after eVdbeState
			*(c.lib.State + 1).of(handle) |= expiredAfterRun
		}
	}
}

// freeIdle frees statements of FTS5, which compiles them when it needs them. An expired statement would report an
// error of the compiler in another way.
func (c *Conn) freeIdle(handles ...*uintptr) {
	for _, handle := range handles {
		if *handle != 0 && *c.lib.State.of(*handle) != lib.VDBE_RUN_STATE {
			c.lib.Finalize(c.tls, *handle)
			*handle = 0
		}
	}
}

// isExpired reports whether Step would compile an idle statement again, although it would not compile a new one.
func (s *Stmt) isExpired() bool {
	l := &s.c.lib.Extended
	return s.c.isolation.on && *l.Marked.of(s.handle) == 0 && l.Expired(s.c.tls, s.handle) != 0
}

// allStatements returns the statements of a connection, including those of its modules.
func (c *Conn) allStatements() iter.Seq[uintptr] {
	return func(yield func(uintptr) bool) {
		for p := *c.lib.Extended.Statements.of(c.db); p != 0 && yield(p); {
			p = *c.lib.Extended.NextStatement.of(p)
		}
	}
}

// schema returns the schema of the main (0) or the temporary (1) database.
func (c *Conn) schema(database int) *lib.TSchema {
	return at[lib.TSchema](unsafe.Slice(at[lib.TDb](*c.lib.Databases.of(c.db)), 2)[database].FpSchema)
}

// tablesOf returns the tables and views of a schema.
func tablesOf(schema *lib.TSchema) iter.Seq[*lib.TTable] {
	return func(yield func(*lib.TTable) bool) {
		for p := schema.FtblHash.Ffirst; p != 0 && yield(at[lib.TTable](at[lib.THashElem](p).Fdata)); {
			p = at[lib.THashElem](p).Fnext
		}
	}
}

// connectionOf returns the VTable of a virtual table that has been used, and 0 for any other table.
func connectionOf(t *lib.TTable) uintptr {
	if t.FeTabType != lib.TABTYP_VTAB {
		return 0
	}
	return t.Fu.Ftab.FpDfltList // in the union, this is vtab.p
}

// fullTextOf returns the full-text table of a VTable, or nil if it has another module or is 0.
func (c *Conn) fullTextOf(vtable uintptr) *lib.TFts5FullTable {
	if vtable == 0 || at[lib.TModule](at[lib.TVTable](vtable).FpMod).FpModule != c.lib.fullText.methods {
		return nil
	}
	return at[lib.TFts5FullTable](at[lib.TVTable](vtable).FpVtab)
}
