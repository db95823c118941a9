package sqlite

import (
	"bytes"
	"strings"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Most nested statements read or write one row of a shadow table. This file finds the statements whose nested
// statements can run views, triggers or expressions of a user, and so may take any time.

// NestsUserSQL reports whether nested statements of the statement can run SQL of a user. It needs IsolateRuns.
func (s *Stmt) NestsUserSQL() bool { return s.nests }

// InNestedUserSQL reports whether the current steps belong to a nested statement of one with NestsUserSQL. Like those
// of TopLevel, they are counted equally on all replicas, if the interval of SetProgress is at least 100 steps. Only a
// hook or a progress callback may call it.
func (c *Conn) InNestedUserSQL() bool {
	return c.isolation.nesting && c.running != 0 && *c.lib.NVdbeExec.of(c.db) > 1 && *c.lib.Parse.of(c.db) == 0 &&
		*c.lib.Extended.LoadsSchema.of(c.db) == 0
}

// findNesting computes NestsUserSQL from the program.
func (s *Stmt) findNesting() bool {
	c, codes := s.c, &s.c.lib.Extended.Opcodes
	if c.isolation.entangled { // any statement can make a virtual table write its buffered rows
		return true
	}
	for program := range s.programs() {
		for i := range program {
			switch op := &program[i]; op.opcode {
			case codes.VOpen, codes.VUpdate:
				if c.readsUserSQL(op.p4) {
					return true
				}
			case codes.Function:
				// It reads tables by their names, which can be those of views.
				if hasPrefix(at[lib.TFuncDef](at[lib.Tsqlite3_context](op.p4).FpFunc).FzName, "rtreecheck") {
					return true
				}
			}
		}
	}
	return false
}

// readsUserSQL reports whether a VTable is a PRAGMA, with which ALTER TABLE evaluates constraints, or a full-text table
// whose content is anything but stored columns.
func (c *Conn) readsUserSQL(vtable uintptr) bool {
	table := c.fullTextOf(vtable)
	if table == nil {
		const prefix = "pragma_" // the module has the spelling of its first use
		name := terminated(at[lib.TModule](at[lib.TVTable](vtable).FpMod).FzName)
		return len(name) > len(prefix) && bytes.EqualFold(name[:len(prefix)], []byte(prefix))
	}
	config := at[lib.TFts5Config](table.Fp.FpConfig)
	if config.FeContent != lib.FTS5_CONTENT_EXTERNAL {
		return false
	}
	_, quoted, _ := strings.Cut(goString(config.FzContent), ".'") // 'main'.'name'
	name, done := c.lend(strings.ReplaceAll(strings.TrimSuffix(quoted, "'"), "''", "'"))
	defer done()
	for t := range tablesOf(c.schema(0)) {
		if c.lib.Extended.StrICmp(c.tls, t.FzName, name) == 0 {
			return t.FeTabType != lib.TABTYP_NORM || t.FtabFlags&lib.TF_HasVirtual != 0
		}
	}
	return true
}

// isEntangled reports whether a write to a shadow table can run SQL of a user, because the table has a trigger or an
// index with an expression, or is the parent of a foreign key.
func (c *Conn) isEntangled() bool {
	schema := c.schema(0)
	for t := range tablesOf(schema) {
		if t.FtabFlags&lib.TF_Shadow == 0 {
			continue
		}
		if t.FpTrigger != 0 || indexesExpression(t) {
			return true
		}
		for p := schema.FfkeyHash.Ffirst; p != 0; p = at[lib.THashElem](p).Fnext {
			if c.lib.Extended.StrICmp(c.tls, at[lib.THashElem](p).FpKey, t.FzName) == 0 {
				return true
			}
		}
	}
	return false
}

// indexesExpression reports whether an index of a table has an expression in its key or after WHERE.
func indexesExpression(t *lib.TTable) bool {
	for index := range indexesOf(t) {
		if index.FaColExpr != 0 || index.FpPartIdxWhere != 0 {
			return true
		}
	}
	return false
}

// ReferencesRTree reports whether a foreign key refers to a shadow table of an R-tree. The module compiles its writes
// at the first use of a table, so whether even a query fails then depends on the flags of that use, until the schema
// is read again. It needs IsolateRuns.
func (c *Conn) ReferencesRTree() bool {
	if c.db == 0 || !c.isolation.entangled {
		return false
	}
	for p := c.schema(0).FfkeyHash.Ffirst; p != 0; p = at[lib.THashElem](p).Fnext {
		parent := strings.ToLower(goString(at[lib.THashElem](p).FpKey))
		switch parent[max(0, strings.LastIndexByte(parent, '_')):] {
		case "_node", "_rowid", "_parent":
			return true
		}
	}
	return false
}

// explainCorrupt returns the result of a method of FTS5. FTS5 reports corruption if one of its writes does not compile,
// which a wrong foreign key of a user can cause. The error of the compiler then replaces that.
func explainCorrupt(tls *libc.TLS, table uintptr, rc int32) int32 {
	if rc != lib.SQLITE_CORRUPT {
		return rc
	}
	conn, _ := openConns.Load(tls)
	c, ok := conn.(*Conn)
	if !ok || !c.isolation.strict || !c.isolation.entangled {
		return rc
	}
	if !c.hasWrongKey(goString(at[lib.TFts5Config](at[lib.TFts5Table](table).FpConfig).FzName)) {
		return rc
	}
	text := goString(c.lib.ErrMsg(tls, c.db)) + "\x00"
	message := c.lib.Malloc64(tls, uint64(len(text)))
	if message == 0 {
		return lib.SQLITE_NOMEM
	}
	copy(view(message, len(text)), text)
	base := at[lib.Tsqlite3_vtab](table)
	c.lib.Free(tls, base.FzErrMsg)
	base.FzErrMsg = message
	return lib.SQLITE_ERROR
}

// hasWrongKey reports whether a deletion from a shadow table of a full-text table does not compile. The connection then
// has that error. Only a method of FTS5 may call it.
func (c *Conn) hasWrongKey(fullText string) bool {
	for _, suffix := range []string{"_content", "_docsize", "_config", "_data", "_idx"} {
		if c.tableEntry(0, fullText+suffix) == nil {
			continue
		}
		sql, done := c.lend("DELETE FROM main." + sqltext.QuoteName(fullText+suffix))
		rc := c.lib.PrepareV3(c.tls, c.db, sql, -1, lib.SQLITE_PREPARE_NO_VTAB, c.mem+slotA, 0)
		done()
		if rc != lib.SQLITE_OK {
			return rc == lib.SQLITE_ERROR
		}
		c.lib.Finalize(c.tls, *at[uintptr](c.mem + slotA))
	}
	return false
}

// fillsCache reports whether a module runs a statement only if it lacks the result in memory: that of a blob, or the
// one for the version or the options of a full-text table.
func (l *Library) fillsCache(stmt uintptr) bool {
	sql := *l.Extended.Text.of(stmt)
	return sql == 0 || hasPrefix(sql, "PRAGMA 'main'.data_version") || hasPrefix(sql, "SELECT k, v FROM 'main'.")
}

// skipCacheFill is called for each row of each statement. Those that fill a cache take a few steps for a row, so with
// a reset counter they never call the progress callback, which does not tell its statement.
func (c *Conn) skipCacheFill(_ *libc.TLS, _ uint32, _, stmt, _ uintptr) int32 {
	// The statement of the user can have any text.
	if l := c.lib; l.fillsCache(stmt) && (*l.Extended.Text.of(stmt) == 0 || *l.NVdbeExec.of(c.db) > 1) {
		*l.Extended.Steps.of(stmt) = 0
	}
	return 0
}

// hasPrefix reports whether a C string begins with prefix.
func hasPrefix(text uintptr, prefix string) bool {
	for i := range len(prefix) {
		if *at[byte](text + uintptr(i)) != prefix[i] {
			return false
		}
	}
	return true
}
