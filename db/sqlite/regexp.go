package sqlite

import (
	"cmp"
	"io"
	"unicode/utf8"
	"weak"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/internal/regex"
	"github.com/rsqld/rsqld/db/internal/ucd"
)

// SQLite has the operator REGEXP but not its function. This file defines it with package regex, whose time is linear in
// the length of the text. Other programs define it differently, so the function is not marked as deterministic: SQLite
// does not accept it in an index or a generated column, whose stored values would be wrong there.

const (
	// elementEffort is the effort of compiling a byte or an element.
	elementEffort = 100
	// maxDirectMatch is the maximum effort of a comparison that cannot be interrupted. It takes about a millisecond.
	maxDirectMatch = 1 << 18
)

// expressions contains the function of a connection for REGEXP and its compiled expressions.
type expressions struct {
	function functionCall // Conn.regexpFunction, whose address SQLite has
	edition  ucd.Edition
	// last saves the lock of the cache for each row.
	last weak.Pointer[regex.Pattern]
	// large contains the constant patterns of the running statements that are too large for the cache, by their source.
	// They are charged to the connection.
	large map[string]*regex.Pattern
}

func (c *Conn) installRegexp(edition ucd.Edition) error {
	c.expressions = expressions{function: c.regexpFunction, edition: edition}
	return c.createFunction("regexp", 2, innocuous, 0, c.expressions.function)
}

// regexpFunction implements regexp(Y, X), which SQLite calls for X REGEXP Y. It is true if a part of X matches Y.
func (c *Conn) regexpFunction(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	source, ok := c.lib.textArgument(tls, ctx, argv, 0)
	if !ok {
		return
	}
	text, ok := c.lib.textArgument(tls, ctx, argv, 1)
	if !ok {
		return
	}
	e, effort := c.expression(source), 0
	if e == nil {
		c.lib.ResultErrorNoMem(tls, ctx)
		return
	}
	// A constant expression is compiled once for each run of a statement. The effort must not depend on the cache.
	if _, found := c.derived(ctx, 0); !found {
		effort = elementEffort * (len(source) + e.Size)
		if !c.keepDerived(ctx, 0, nil) || !c.keepLarge(ctx, e) {
			c.lib.ResultErrorNoMem(tls, ctx)
			return
		}
	}
	if e.Err != nil {
		c.lib.fail(tls, ctx, e.Err.Error())
		return
	}
	comparing := len(text) * (4 + e.Size/2)
	if c.work(effort + comparing) {
		c.lib.ResultErrorCode(tls, ctx, lib.SQLITE_INTERRUPT)
		return
	}
	if comparing <= maxDirectMatch {
		c.lib.ResultInt(tls, ctx, libc.BoolInt32(e.Match(text)))
		return
	}
	matches := e.MatchReader(&interruptibleText{c, text})
	if c.interrupted.Load() {
		c.lib.ResultErrorCode(tls, ctx, lib.SQLITE_INTERRUPT)
		return
	}
	c.lib.ResultInt(tls, ctx, libc.BoolInt32(matches))
}

// interruptibleText is the text of a long comparison. It ends when the connection is interrupted.
type interruptibleText struct {
	conn *Conn
	text []byte
}

// ReadRune implements io.RuneReader.
func (r *interruptibleText) ReadRune() (character rune, size int, err error) {
	if len(r.text) == 0 || r.conn.interrupted.Load() {
		return 0, 0, io.EOF
	}
	character, size = utf8.DecodeRune(r.text)
	r.text = r.text[size:]
	return character, size, nil
}

// expression returns a compiled pattern, or nil if there is no memory to compile it.
func (c *Conn) expression(source []byte) *regex.Pattern {
	x := &c.expressions
	if p := x.last.Value(); p != nil && p.Source == string(source) {
		return p
	}
	p := cmp.Or(x.large[string(source)], regex.Cached(source, x.edition))
	if p == nil {
		text := string(source)
		needed := regex.CompileBytes(text)
		if !c.takeMemory(needed) {
			return nil
		}
		defer c.freeMemory(needed)
		p = regex.New(text, x.edition)
	}
	x.last = weak.Make(p)
	return p
}

// keepLarge keeps the pattern of a call until releaseLarge, if it is constant and not in the cache. It reports whether
// there was enough memory.
func (c *Conn) keepLarge(ctx uintptr, p *regex.Pattern) bool {
	x := &c.expressions
	if p.Bytes <= regex.MaxCachedBytes || p.Err != nil || x.large[p.Source] != nil {
		return true
	}
	if _, isConstant := c.derived(ctx, 0); !isConstant {
		return true
	}
	if !c.takeMemory(p.Bytes) {
		return false
	}
	if x.large == nil {
		x.large = make(map[string]*regex.Pattern)
	}
	x.large[p.Source] = p
	return true
}

func (c *Conn) releaseLarge() {
	for _, p := range c.expressions.large {
		c.freeMemory(p.Bytes)
	}
	c.expressions.large = nil
}
