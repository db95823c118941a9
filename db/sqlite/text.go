package sqlite

import (
	"bytes"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// SQLite's instr(), replace(), trim(), ltrim(), rtrim() and unhex() compare one argument with another at every
// position. A single call with two unfavorable texts of a megabyte takes hours. It cannot be interrupted, and it counts
// as one step. In an entry of the log, such a call would stop every replica, and again after each restart. The
// functions of this file return the same results in a time that is proportional to the sum of the lengths.

// textFunction is a replacement of a built-in function.
type textFunction struct {
	name string
	args int32
	call functionCall
}

func (l *Library) replacements() []textFunction {
	return []textFunction{
		{"instr", 2, l.instrFunction},
		{"replace", 3, l.replaceFunction},
		{"trim", 2, l.trimFunction},
		{"ltrim", 2, l.ltrimFunction},
		{"rtrim", 2, l.rtrimFunction},
		{"unhex", 2, l.unhexFunction},
	}
}

// installText replaces the built-in functions. Like these, the new ones are deterministic, so that an index may use
// them, and innocuous.
func (c *Conn) installText() error {
	for _, f := range c.lib.texts {
		if err := c.createFunction(f.name, f.args, deterministic, 0, f.call); err != nil {
			return err
		}
	}
	return nil
}

// functionCall is the signature of an SQL function. argv is an array of sqlite3_value*.
type functionCall = func(tls *libc.TLS, ctx uintptr, argc int32, argv uintptr)

// The flags of functions. SQLite accepts only deterministic ones in an index and in a generated column. Innocuous functions
// can be used in an untrusted schema, for example in DEFAULT (random()).
const (
	innocuous     = int32(lib.SQLITE_UTF8 | lib.SQLITE_INNOCUOUS)
	deterministic = innocuous | lib.SQLITE_DETERMINISTIC
)

// createFunction registers an SQL function. If call is a closure, it must remain reachable while the connection is
// open.
func (c *Conn) createFunction(name string, args, flags int32, userData uintptr, call functionCall) error {
	p, done := c.lend(name)
	defer done()
	if rc := c.lib.CreateFunctionV2(c.tls, c.db, p, args, flags, userData, pointer(call), 0, 0, 0); rc != lib.SQLITE_OK {
		return c.failure(rc)
	}
	return nil
}

// argument returns the sqlite3_value* of argument i.
func argument(argv uintptr, i int) uintptr { return unsafe.Slice(at[uintptr](argv), i+1)[i] }

// textArgument returns argument i as text, in SQLite's memory. It returns false for NULL, and after an error, which it
// sets as the result of the call.
func (l *Library) textArgument(tls *libc.TLS, ctx, argv uintptr, i int) ([]byte, bool) {
	value := argument(argv, i)
	p := l.ValueText(tls, value)
	if p != 0 {
		return view(p, int(l.ValueBytes(tls, value))), true
	}
	if l.ValueType(tls, value) != int32(Null) {
		l.ResultErrorNoMem(tls, ctx)
	}
	return nil, false
}

// bytesArgument returns the bytes of a blob, or any other argument as text, in SQLite's memory.
func (l *Library) bytesArgument(tls *libc.TLS, ctx, argv uintptr, i int) (b []byte, isBlob, ok bool) {
	value := argument(argv, i)
	if Type(l.ValueType(tls, value)) != Blob {
		b, ok = l.textArgument(tls, ctx, argv, i)
		return b, false, ok
	}
	p, n := l.ValueBlob(tls, value), int(l.ValueBytes(tls, value))
	if p == 0 && n > 0 {
		l.ResultErrorNoMem(tls, ctx)
		return nil, true, false
	}
	if n == 0 {
		return nil, true, true
	}
	return view(p, n), true, true
}

// result sets a text or blob of n bytes as the result of the call. fill writes its content.
func (l *Library) result(tls *libc.TLS, ctx uintptr, n int, t Type, fill func([]byte)) {
	p := l.Malloc64(tls, uint64(n+1))
	if p == 0 {
		l.ResultErrorNoMem(tls, ctx)
		return
	}
	fill(view(p, n))
	if t == Blob {
		l.ResultBlob64(tls, ctx, p, uint64(n), l.destructor)
		return
	}
	l.ResultText64(tls, ctx, p, uint64(n), l.destructor, lib.SQLITE_UTF8)
}

// instrFunction implements instr(X, Y): the position of the first Y in X, or 0 if there is none. Positions are counted
// from 1, in bytes if both arguments are blobs and otherwise in characters.
func (l *Library) instrFunction(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	if l.ValueType(tls, argument(argv, 0)) == int32(Null) || l.ValueType(tls, argument(argv, 1)) == int32(Null) {
		return
	}
	s, sIsBlob, ok := l.bytesArgument(tls, ctx, argv, 0)
	if !ok {
		return
	}
	substr, substrIsBlob, ok := l.bytesArgument(tls, ctx, argv, 1)
	if !ok {
		return
	}
	l.ResultInt(tls, ctx, int32(instr(s, substr, !sIsBlob || !substrIsBlob)))
}

func instr(s, substr []byte, text bool) int {
	if len(substr) == 0 {
		return 1
	}
	found := -1
	newNeedle(substr).each(s, true, func(at int) bool {
		if text && at > 0 && isContinuation(s[at]) {
			return true // inside a character
		}
		found = at
		return false
	})
	if found < 0 || !text {
		return found + 1
	}
	characters := 1
	for _, b := range s[1 : found+1] {
		if !isContinuation(b) {
			characters++
		}
	}
	return characters
}

// isContinuation reports whether b is a UTF-8 byte after the first byte of a character.
func isContinuation(b byte) bool { return b&0xc0 == 0x80 }

// replaceFunction implements replace(X, Y, Z): X with each Y, from the left, replaced by Z.
func (l *Library) replaceFunction(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	s, ok := l.textArgument(tls, ctx, argv, 0)
	if !ok {
		return
	}
	old, ok := l.textArgument(tls, ctx, argv, 1)
	if !ok {
		return
	}
	if len(old) == 0 || old[0] == 0 {
		l.result(tls, ctx, len(s), Text, func(b []byte) { copy(b, s) })
		return
	}
	replacement, ok := l.textArgument(tls, ctx, argv, 2)
	if !ok {
		return
	}
	needle, count := newNeedle(old), 0
	needle.each(s, false, func(int) bool { count++; return true })
	size := len(s) + count*(len(replacement)-len(old))
	if size > int(l.Limit(tls, l.ContextDBHandle(tls, ctx), int32(LimitLength), -1)) {
		l.ResultErrorTooBig(tls, ctx)
		return
	}
	l.result(tls, ctx, size, Text, func(b []byte) {
		done := 0
		needle.each(s, false, func(at int) bool {
			b = b[copy(b, s[done:at]):]
			b = b[copy(b, replacement):]
			done = at + len(old)
			return true
		})
		copy(b, s[done:])
	})
}

// needle is a text to search for. A short one is compared at each position. For a long one, borders contains for each
// of its prefixes the length of the longest shorter prefix that is also a suffix of it (Knuth, Morris, Pratt: Fast
// pattern matching in strings, SIAM J. Comput. 6, 1977). The search then takes linear time.
type needle struct {
	bytes   []byte
	borders []int32
}

// shortNeedle is the maximum length in bytes of a needle that is compared at each position, which is faster for short
// ones.
const shortNeedle = 32

func newNeedle(b []byte) needle {
	if len(b) <= shortNeedle {
		return needle{bytes: b}
	}
	borders := make([]int32, len(b))
	for i, k := 1, int32(0); i < len(b); i++ {
		for k > 0 && b[i] != b[k] {
			k = borders[k-1]
		}
		if b[i] == b[k] {
			k++
		}
		borders[i] = k
	}
	return needle{b, borders}
}

// each calls visit with the offset of each occurrence, from the left, until visit returns false. Occurrences overlap
// only if overlap is set.
func (n needle) each(s []byte, overlap bool, visit func(at int) bool) {
	if n.borders == nil {
		n.eachShort(s, overlap, visit)
		return
	}
	k := 0
	for i, b := range s {
		for k > 0 && b != n.bytes[k] {
			k = int(n.borders[k-1])
		}
		if b == n.bytes[k] {
			k++
		}
		if k < len(n.bytes) {
			continue
		}
		if !visit(i + 1 - k) {
			return
		}
		if k = 0; overlap {
			k = int(n.borders[len(n.bytes)-1])
		}
	}
}

func (n needle) eachShort(s []byte, overlap bool, visit func(at int) bool) {
	step := len(n.bytes)
	if overlap {
		step = 1
	}
	for from := 0; ; from += step {
		at := bytes.Index(s[from:], n.bytes)
		if at < 0 || !visit(from+at) {
			return
		}
		from += at
	}
}
