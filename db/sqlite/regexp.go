package sqlite

import (
	"io"
	"regexp"
	"unicode/utf8"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/internal/regex"
	"github.com/rsqld/rsqld/db/internal/ucd"
)

// SQLite has the operator REGEXP but not its function. This file defines it with package regex, whose time is linear in
// the length of the text. Other programs define it differently, so the function is not marked as deterministic: SQLite
// does not accept it in an index or a generated column, whose stored values would be wrong there.

const (
	// cachedExpressions is the number of compiled expressions that a connection keeps.
	cachedExpressions = 8
	// elementEffort is the effort of compiling a byte or an element.
	elementEffort = 100
	// maxDirectMatch is the maximum effort of a comparison that cannot be interrupted. It takes about a millisecond.
	maxDirectMatch = 1 << 18
)

// expressions contains the function of a connection for REGEXP and its compiled expressions.
type expressions struct {
	function functionCall // Conn.regexpFunction, whose address SQLite has
	edition  ucd.Edition
	compiled map[string]*expression
}

// expression is a compiled regular expression, or the error of compiling it.
type expression struct {
	*regexp.Regexp
	size int // number of elements
	err  error
}

func (c *Conn) installRegexp(edition ucd.Edition) error {
	c.expressions = expressions{function: c.regexpFunction, edition: edition, compiled: make(map[string]*expression)}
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
	// A constant expression is compiled once for each run of a statement. The effort must not depend on the cache.
	if _, found := c.derived(ctx, 0); !found {
		effort = elementEffort * (len(source) + e.size)
		if !c.keepDerived(ctx, 0, nil) {
			c.lib.ResultErrorNoMem(tls, ctx)
			return
		}
	}
	if e.err != nil {
		c.lib.fail(tls, ctx, e.err.Error())
		return
	}
	comparing := len(text) * (4 + e.size/2)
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

// expression returns a compiled expression from the cache, or compiles it.
func (c *Conn) expression(source []byte) *expression {
	if e := c.expressions.compiled[string(source)]; e != nil {
		return e
	}
	if len(c.expressions.compiled) >= cachedExpressions {
		clear(c.expressions.compiled)
	}
	e := new(expression)
	e.Regexp, e.size, e.err = regex.Compile(string(source), c.expressions.edition)
	if len(source) <= regex.MaxBytes {
		c.expressions.compiled[string(source)] = e
	}
	return e
}
