package sqlite

import (
	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// This build of SQLite has the option SQLITE_LIKE_DOESNT_MATCH_BLOBS. This file makes LIKE and GLOB read a blob as text,
// as they do without it, and notices where that makes a difference.

// SetUniformLike changes Options.UniformLike for newly prepared statements. The connection must have been opened with
// that option or with a WatchLike. Indexes and stored columns keep what the former meaning has computed.
func (c *Conn) SetUniformLike(on bool) {
	c.like.uniform = on
	c.chooseLike()
	c.ClearCache()
}

// chooseLike decides whether LIKE and GLOB match blobs.
func (c *Conn) chooseLike() {
	wanted := c.like.uniform || c.switches&LikeBlobs != 0 || (c.defaults.LikeBlobs && c.switches&NoLikeBlobs == 0)
	if on := wanted && !c.basic; on != c.like.blobs && c.db != 0 {
		c.allowRanges(!on, false)
		c.like.blobs = on
	}
}

// matchBlobs is matchTexts, with blobs read as text.
func (c *Conn) matchBlobs(tls *libc.TLS, ctx uintptr, argc int32, argv uintptr) {
	for i := range 2 {
		v := at[lib.TMem](argument(argv, i))
		if v.Fflags&lib.MEM_Blob == 0 {
			continue
		}
		if _, ok := c.lib.textArgument(tls, ctx, argv, i); !ok {
			return
		}
		v.Fflags &^= lib.MEM_Blob
		defer func() { v.Fflags = v.Fflags&^lib.MEM_Str | lib.MEM_Blob }()
	}
	c.matchTexts(tls, ctx, argc, argv)
	if !c.like.uniform {
		c.keepDefinitionsUniform(tls, ctx)
	}
}

// hasBlob reports whether the pattern or the text of a call is a blob.
func hasBlob(argv uintptr) bool {
	return (at[lib.TMem](argument(argv, 0)).Fflags|at[lib.TMem](argument(argv, 1)).Fflags)&lib.MEM_Blob != 0
}

// isInDefinition reports whether a call belongs to an index, a CHECK or a generated column, for which SQLite has an
// opcode of its own. The planner calls functions without a program.
func (c *Conn) isInDefinition(call *lib.Tsqlite3_context) bool {
	return call.FpVdbe != 0 && c.lib.program(call.FpVdbe)[call.FiOp].opcode == c.lib.Extended.Opcodes.PureFunc
}

// A LikeWatch selects the calls of LIKE and GLOB that [Conn.TakeBlobMatch] reports.
type LikeWatch uint8

const (
	// WatchDefinitions selects the calls in indexes, CHECK constraints and generated columns.
	WatchDefinitions LikeWatch = iota + 1
	// WatchAllCalls also selects those in statements.
	WatchAllCalls
)

// TakeBlobMatch reports whether, since its last call, the result of a watched call may have depended on whether LIKE and
// GLOB match blobs. It misses no such call. It also reports an ALTER TABLE, which can add a definition without computing it.
func (c *Conn) TakeBlobMatch() bool {
	matched := c.like.hasMatchedBlob
	c.like.hasMatchedBlob = false
	return matched
}

// MatchedBlob returns the blob of the first call that TakeBlobMatch has just reported. It needs WatchAllCalls.
func (c *Conn) MatchedBlob() []byte { return c.like.matchedBlob }

// watchBlob examines a call with a blob. It neither changes an argument nor counts as work, because the result of an
// entry must not depend on the watch.
func (c *Conn) watchBlob(ctx uintptr, argc int32, argv uintptr) {
	call := at[lib.Tsqlite3_context](ctx)
	if c.like.hasMatchedBlob || (c.like.watch == WatchDefinitions && !c.isInDefinition(call)) {
		return
	}
	var texts [3][]byte // the pattern, the text and the escape character
	for i := range int(argc) {
		v := at[lib.TMem](argument(argv, i))
		if v.Fflags&(lib.MEM_Str|lib.MEM_Blob) == 0 || v.Fflags&lib.MEM_Zero != 0 { // such as NULL, which is not 0
			c.like.hasMatchedBlob = true
			return
		}
		if v.Fn > 0 {
			texts[i] = upToNUL(view(v.Fz, int(v.Fn)))
		}
		if v.Fflags&lib.MEM_Blob != 0 && c.like.watch == WatchAllCalls {
			c.like.matchedBlob = append(c.like.matchedBlob[:0], view(v.Fz, int(v.Fn))...)
		}
	}
	w := wildcardsAt(at[lib.TFuncDef](call.FpFunc).FpUserData)
	if argc == 3 && !w.setEscape(texts[2]) {
		c.like.hasMatchedBlob = true
		return
	}
	const mostEffort = 1 << 26 // nothing else limits it
	spent := 0
	m := matcher{text: texts[1], fold: w.fold, work: func(effort int) bool { spent += effort; return spent > mostEffort }}
	c.like.hasMatchedBlob = m.match(parsePattern(texts[0], w)) || m.stopped
}
