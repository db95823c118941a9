package sqlite

import (
	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// A function can keep a value that it derives from a constant argument (https://sqlite.org/c3ref/get_auxdata.html).
// SQLite has these values in one list that each call searches, so a statement with many calls takes quadratic time.
// This file keeps them in a map, which is a single element of that list. They have the same lifetime, on which the
// counted steps depend: one run of a statement or of a trigger.

// derivedKey is the key of the element. A negative key is shared by all calls of a program.
const derivedKey = -0x727371

// derivedHeader is the number of bytes before a value, which contain its length.
const derivedHeader = 8

// derivedValues contains the derived values of a connection.
type derivedValues struct {
	// runs contains the values of each running program, by the number that SQLite keeps for it. They are in
	// SQLite's memory, which is limited.
	runs map[uintptr]map[callArgument]uintptr
	// newest is the last number that was given.
	newest uintptr
	// end frees the values of a run. SQLite has its address.
	end func(tls *libc.TLS, run uintptr)
}

// callArgument identifies an argument by the address of its call in the program, and its position.
type callArgument struct{ address, position int32 }

func (c *Conn) installDerived() {
	d := &c.derivedValues
	d.runs = make(map[uintptr]map[callArgument]uintptr)
	d.end = func(tls *libc.TLS, run uintptr) {
		for _, block := range d.runs[run] {
			c.lib.Free(tls, block)
		}
		delete(d.runs, run)
		if len(d.runs) == 0 {
			c.releaseLarge()
		}
	}
}

// derived returns the value that keepDerived has stored for argument i of a call.
func (c *Conn) derived(ctx uintptr, i int) (value []byte, found bool) {
	run := c.lib.GetAuxData(c.tls, ctx, derivedKey)
	block, found := c.derivedValues.runs[run][callArgument{at[lib.Tsqlite3_context](ctx).FiOp, int32(i)}]
	if !found {
		return nil, false
	}
	return view(block+derivedHeader, *at[int](block)), true
}

// keepDerived stores a copy of value for argument i of a call if the argument is constant. It reports whether there was
// enough memory.
func (c *Conn) keepDerived(ctx uintptr, i int, value []byte) bool {
	context, d := at[lib.Tsqlite3_context](ctx), &c.derivedValues
	// SQLite's planner calls functions without a program. P1 has a bit for each constant argument.
	if context.FpVdbe == 0 || c.lib.program(context.FpVdbe)[context.FiOp].p1&(1<<i) == 0 {
		return true
	}
	run := c.lib.GetAuxData(c.tls, ctx, derivedKey)
	if run == 0 {
		d.newest++
		run = d.newest
		d.runs[run] = make(map[callArgument]uintptr)
		c.lib.SetAuxData(c.tls, ctx, derivedKey, run, pointer(d.end))
	}
	values, block := d.runs[run], c.lib.Malloc64(c.tls, uint64(derivedHeader+len(value)))
	if values == nil || block == 0 { // SetAuxData calls end if it fails
		c.lib.Free(c.tls, block)
		return false
	}
	*at[int](block) = len(value)
	copy(view(block+derivedHeader, len(value)), value)
	values[callArgument{context.FiOp, int32(i)}] = block
	return true
}
