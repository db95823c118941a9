package sqlite

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// The planner turns the prefix of a LIKE or GLOB pattern into a range of texts in an index. This build of SQLite lacks
// the second pass over the blobs of that index, so under LikeBlobs statements are compiled without such ranges. Before
// each run, this file compiles a statement again with them if the searched columns contain no blob. The choice depends
// only on the statement, its arguments and the rows, so all replicas make the same one.

// allowRanges tells the planner whether it may turn prefixes into ranges.
func (l *like) allowRanges(on bool) {
	for _, f := range l.definitions {
		f.FfuncFlags &^= lib.SQLITE_FUNC_LIKE
		if on {
			f.FfuncFlags |= lib.SQLITE_FUNC_LIKE
		}
	}
}

// mayUseRanges reports whether a new statement calls LIKE or GLOB with a pattern that may have a prefix, and uses only
// ordinary tables. Virtual tables compile statements of their own, and those that use the schema table cannot simply be
// compiled twice.
func (s *Stmt) mayUseRanges() (calls bool) {
	codes := &s.c.lib.Extended.Opcodes
	const schemaRoot = 1
	var roots []int32
	callsGlob := false
	for program := range s.programs() {
		for _, op := range program {
			switch op.opcode {
			case codes.VOpen, codes.VUpdate:
				return false
			case codes.OpenRead, codes.OpenWrite:
				if op.p2 == schemaRoot {
					return false
				}
				roots = append(roots, op.p2)
			case codes.Function:
				called := at[lib.TFuncDef](at[lib.Tsqlite3_context](op.p4).FpFunc)
				if slices.Contains(s.c.like.definitions, called) {
					calls = calls || s.c.like.spoilsCounters || !codes.beginsWithWildcard(program, op.p2, called)
					callsGlob = callsGlob || called.FfuncFlags&lib.SQLITE_FUNC_CASE != 0
				}
			}
		}
	}
	return calls && (callsGlob || s.c.like.optional || s.c.hasNoCaseIndex(roots))
}

// hasNoCaseIndex reports whether a table of the main database with one of the trees has an index that LIKE can search.
// Most have none, and their statements need not be compiled for each run.
func (c *Conn) hasNoCaseIndex(roots []int32) bool {
	isNoCase := func(collation uintptr) bool { return bytes.EqualFold(terminated(collation), []byte("nocase")) }
	for t := range tablesOf(c.schema(0)) {
		isUsed, has := slices.Contains(roots, int32(t.Ftnum)), false
		for p := t.FpIndex; p != 0; p = at[lib.TIndex](p).FpNext {
			x := at[lib.TIndex](p)
			isUsed = isUsed || slices.Contains(roots, int32(x.Ftnum))
			has = has || slices.ContainsFunc(unsafe.Slice(at[uintptr](x.FazColl), x.FnColumn), isNoCase)
		}
		if isUsed && has {
			return true
		}
	}
	return false
}

// beginsWithWildcard reports whether a program loads a literal pattern without a prefix into a register, and no other
// pattern.
func (codes *Opcodes) beginsWithWildcard(program []operation, register int32, function *lib.TFuncDef) (begins bool) {
	wildcards := view(function.FpUserData, 3) // of compareInfo: for any text, for a character, and for a set
	for _, op := range program {
		if op.p2 != register || op.opcode != codes.String8 && op.opcode != codes.Variable {
			continue
		}
		begins = op.opcode == codes.String8 && op.p4 != 0 && slices.Contains(wildcards, *at[byte](op.p4))
		if !begins {
			return false
		}
	}
	return begins
}

// stepWithRanges chooses the plan of a run and makes its first step.
func (s *Stmt) stepWithRanges() (row bool, err error) {
	c := s.c
	if s.ReadOnly() {
		// While this statement is active, the choice and the run see the same rows.
		snapshot, err := c.bound("SELECT EXISTS (SELECT 1 FROM main.sqlite_schema)")
		if err != nil {
			return false, err
		}
		defer snapshot.finalize()
		if _, err := snapshot.step(); err != nil {
			return false, err
		}
	}
	c.like.allowRanges(true)
	defer c.like.allowRanges(false)
	usable, err := s.hasUsableRanges()
	if err != nil {
		return false, err
	}
	c.like.allowRanges(usable)
	if usable || s.ranged {
		s.expire()
		s.ranged, s.cacheable = usable, false
	}
	return s.step()
}

// hasUsableRanges reports whether the planner would search ranges of texts, and none of their columns contains a blob.
func (s *Stmt) hasUsableRanges() (usable bool, err error) {
	if !s.c.like.spoilsCounters {
		defer s.c.SetCounters(s.c.Counters()) // the copy of a write ends with no changed row
	}
	plan, err := s.explained()
	if err != nil {
		return false, err
	}
	defer plan.finalize()
	programs := slices.Collect(plan.programs())
	for _, trigger := range programs[1:] {
		if len(s.c.lib.Extended.Opcodes.textRanges(trigger)) > 0 {
			return false, nil // the statement could store a blob before its trigger runs
		}
	}
	for _, r := range s.c.lib.Extended.Opcodes.textRanges(programs[0]) {
		// SQLite ends the main search before it changes that index, but a subquery can run afterwards.
		if s.c.lib.Extended.Opcodes.insertsInto(programs, r.root) && mayHaveSubquery(s.SQL()) {
			return false, nil
		}
		usable, err = s.c.lacksBlobs(r)
		if !usable || err != nil {
			return false, err
		}
	}
	return usable, nil
}

// insertsInto reports whether one of the programs adds entries to an index of the main database.
func (codes *Opcodes) insertsInto(programs [][]operation, root int32) bool {
	for _, program := range programs {
		var cursors []int32
		for _, op := range program {
			switch {
			case op.opcode == codes.OpenWrite && op.p2 == root && op.p3 == 0:
				cursors = append(cursors, op.p1)
			case op.opcode == codes.IdxInsert && slices.Contains(cursors, op.p1):
				return true
			}
		}
	}
	return false
}

// mayHaveSubquery reports whether a write contains SELECT, or IN before the name of a table or a view.
func mayHaveSubquery(sql string) bool {
	scanner := sqltext.NewScanner(sql)
	var last sqltext.Token
	for t := scanner.Next(); t.Kind != sqltext.End; last, t = t, scanner.Next() {
		if t.Is("select") || last.Is("in") && t.Text != "(" {
			return true
		}
	}
	return false
}

// explained returns a copy of the statement that has the program for its arguments, and does not execute it.
func (s *Stmt) explained() (*Stmt, error) {
	c, arguments := s.c, *s.c.lib.Extended.Arguments.of(s.handle)
	plan, err := c.bound(s.SQL())
	if err != nil {
		return nil, err
	}
	outer := c.authorizer.enter(true)
	rc := c.lib.Extended.StmtExplain(c.tls, plan.handle, 1)
	c.authorizer.leave(outer)
	for i := int32(0); i < int32(s.ParamCount()) && rc == lib.SQLITE_OK; i++ {
		rc = c.lib.Extended.BindValue(c.tls, plan.handle, i+1, arguments+uintptr(i)*unsafe.Sizeof(lib.TMem{}))
	}
	if rc != lib.SQLITE_OK {
		return nil, errors.Join(c.failure(rc), plan.Finalize())
	}
	if _, err := plan.step(); err != nil {
		return nil, errors.Join(err, plan.Finalize())
	}
	return plan, nil
}

// A textRange is a search in one column of an index. root is 0 unless the index is stored in the main database.
type textRange struct{ root, column int32 }

// textRanges returns the searches that end at a constant text, as those for a prefix do: after the seek, that text
// replaces the last part of the key.
func (codes *Opcodes) textRanges(program []operation) (ranges []textRange) {
	roots := make(map[int32]int32)     // by cursor
	seeks := make(map[int32]textRange) // by the register with the last part of the key
	for i := range program {
		switch op := &program[i]; op.opcode {
		case codes.OpenRead, codes.OpenWrite, codes.ReopenIdx:
			delete(roots, op.p1)
			if op.p3 == 0 {
				roots[op.p1] = op.p2
			}
		case codes.SeekGE, codes.SeekGT, codes.SeekLE, codes.SeekLT:
			if op.p4type == lib.P4_INT32 {
				last := *(*int32)(unsafe.Pointer(&op.p4)) - 1
				seeks[op.p3+last] = textRange{roots[op.p1], last}
			}
		case codes.String8:
			if r, ends := seeks[op.p2]; ends {
				ranges = append(ranges, r)
			}
		}
	}
	return ranges
}

// lacksBlobs reports whether the column of a range is known to contain no blob. Blobs sort last, so one lookup in an
// index that begins with this column tells.
func (c *Conn) lacksBlobs(r textRange) (bool, error) {
	var searched *lib.TIndex
	for t := range tablesOf(c.schema(0)) {
		for p := t.FpIndex; p != 0; p = at[lib.TIndex](p).FpNext {
			if x := at[lib.TIndex](p); r.root != 0 && x.Ftnum == uint32(r.root) {
				searched = x
			}
		}
	}
	if searched == nil {
		return false, nil
	}
	table := at[lib.TTable](searched.FpTable)
	column := unsafe.Slice(at[int16](searched.FaiColumn), searched.FnColumn)[r.column] // negative for an expression
	for p := table.FpIndex; p != 0 && column >= 0; p = at[lib.TIndex](p).FpNext {
		x := at[lib.TIndex](p)
		if *at[int16](x.FaiColumn) != column || x.FpPartIdxWhere != 0 {
			continue
		}
		name := func(p uintptr) string { return sqltext.QuoteName(goString(p)) }
		columns := unsafe.Slice(at[lib.TColumn](table.FaCol), table.FnCol)
		lookup := fmt.Sprintf("SELECT 1 FROM main.%s INDEXED BY %s WHERE %s COLLATE %s >= x'' LIMIT 1",
			name(table.FzName), name(x.FzName), name(columns[column].FzCnName), name(*at[uintptr](x.FazColl)))
		lacks := true
		err := c.eachRow(lookup, func(*Stmt) { lacks = false })
		return lacks, err
	}
	return false, nil
}
