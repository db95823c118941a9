package sqlite

import (
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Without Options.UniformLike, each session chooses whether LIKE and GLOB match blobs, and definitions never do. Only
// such connections need this file. Logs depend on all its results and errors.

const blobInSchema = "LIKE or GLOB would match a blob in an index, a CHECK constraint or a generated column, where " +
	"rsqld never matches blobs: write CAST(column AS TEXT) in that definition, or store the value as text; " +
	"to change or delete a stored row, run PRAGMA like_blobs=off"

// keepDefinitionsUniform corrects the result of a call that has read a blob as text, if it belongs to a definition.
func (c *Conn) keepDefinitionsUniform(tls *libc.TLS, ctx uintptr) {
	// All sessions share the results of the expressions of a table. An index would be corrupt if they disagreed.
	call := at[lib.Tsqlite3_context](ctx)
	if call.FisError != 0 || !c.isInDefinition(call) {
		return
	}
	switch {
	case at[lib.TMem](call.FpOut).Fflags&lib.MEM_Null == 0 && c.lib.ValueInt64(tls, call.FpOut) == 0:
	case c.keepsStoredMeaning(call.FpVdbe):
		c.lib.ResultInt(tls, ctx, 0)
	default:
		c.lib.fail(tls, ctx, c.blobRefusal())
	}
}

// keepsStoredMeaning reports whether a statement evaluates the expressions of tables as they are stored, without
// matching blobs. Each existing row must remain readable, and a dump or a rebuild must be able to store it again. A
// session that has asked for LikeBlobs itself gets the error instead, except from PRAGMA integrity_check.
func (c *Conn) keepsStoredMeaning(statement uintptr) bool {
	verb := sqltext.Verb(goString(c.lib.SQL(c.tls, statement)))
	switch {
	case c.like.optional:
		return false
	case verb.Is("pragma", "reindex"):
		return true
	case c.switches&LikeBlobs != 0:
		return false
	}
	return verb.Is("select", "values") || (!c.ForeignKeys() && verb.Is("insert", "create"))
}

// blobRefusal returns the error for an expression of a table that would match a blob.
func (c *Conn) blobRefusal() string {
	if c.like.optional || c.switches&LikeBlobs != 0 {
		return blobInSchema
	}
	return blobInSchema + ", or let LIKE and GLOB match no blobs with `rsqld set sql.like_blobs.DATABASE=off`"
}

// demandJournal gives the write that is being compiled a statement journal if it can fail, see Options.OptionalLike.
// SQLite does not expect that the expression of an index fails for a stored row, as it can in matchBlobs.
func (c *Conn) demandJournal(op Op, table uintptr) {
	// With a journal, an insert that violates a foreign key would change last_insert_rowid() before it fails.
	if op == OpInsert && !c.like.spoilsCounters && !c.hasComputedIndex(goString(table)) {
		return
	}
	if p := c.parseOfWrite(op); p != 0 {
		*c.lib.Extended.MultiWrite.of(p) = 1
	}
}

// hasComputedIndex reports whether the main or the temporary table with a name may have an index with an expression.
func (c *Conn) hasComputedIndex(table string) bool {
	for database := range 2 {
		if entry := c.tableEntry(database, table); entry != nil {
			if t := at[lib.TTable](entry.Fdata); t.FtabFlags&lib.TF_HasVirtual != 0 || indexesExpression(t) {
				return true
			}
		}
	}
	return false
}

func (s *Stmt) hasOuterJoin() bool {
	for program := range s.programs() {
		if s.c.lib.Extended.Opcodes.outerCursors(program) != nil {
			return true
		}
	}
	return false
}

// outerCursors returns the cursors that a program fills with NULLs.
func (codes *Opcodes) outerCursors(program []operation) (cursors []int32) {
	for i := range program {
		if op := &program[i]; op.opcode == codes.NullRow {
			cursors = append(cursors, op.p1)
		}
	}
	return cursors
}

// losesOuterRows reports whether a range may make an outer join omit the rows without a match. See
// plannerWildcards for the cause. GLOB is not affected, and its index has another collation.
func (s *Stmt) losesOuterRows(r textRange) bool {
	if !r.isOuter || s.c.like.optional || s.keepsTests() {
		return false
	}
	x := s.c.searchedIndex(r)
	return x == nil || isNoCase(unsafe.Slice(at[uintptr](x.FazColl), x.FnColumn)[r.column])
}
