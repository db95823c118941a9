package sqlite

import (
	"errors"
	"fmt"
	"math"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/internal/vector"
)

// This file defines libSQL's functions for vectors. vectorindex.go and vectorsearch.go add its index and vector_top_k().

// The effort of the functions. Comparing or checking an element has the effort 1.
const (
	parseEffort = 4  // for a byte of text
	printEffort = 64 // for an element
)

// vectors contains the state of a connection for vector search.
type vectors struct {
	// functions are the closures whose addresses SQLite has.
	functions []functionCall
	// columns contains the indexed column for each call of libsql_vector_idx() in the current run of a statement. The key
	// is its sqlite3_context*.
	columns map[uintptr]vectorColumn
	// keepsArguments reports that the hidden columns of vector_top_k() return its arguments.
	keepsArguments bool
	// searches contains the open cursors of vector_top_k(). The key is the sqlite3_vtab_cursor*.
	searches map[uintptr]*search
}

// vectorCall is a call of a function for vectors.
type vectorCall struct {
	*Conn
	context, argv uintptr
}

var (
	errStopped        = newError(CodeInterrupt, -1, "interrupted")
	errNoSQLiteMemory = newError(CodeNoMem, -1, "%v", errNoMemory)
	errNoArgument     = errors.New("the first argument must be a vector")
)

func (c *Conn) installVectors() error {
	for _, f := range []struct {
		name string
		args int32
		call func(vectorCall) error
	}{
		{"vector", 1, vectorCall.convert},
		{"vector32", 1, vectorCall.convert},
		{"vector_extract", 1, vectorCall.extract},
		{"vector_distance_cos", 2, func(call vectorCall) error { return call.distance(vector.Cosine) }},
		{"vector_distance_l2", 2, func(call vectorCall) error { return call.distance(vector.L2) }},
		{"libsql_vector_idx", -1, vectorCall.index},
	} {
		call := func(tls *libc.TLS, ctx uintptr, argc int32, argv uintptr) {
			err := errNoArgument
			if argc > 0 {
				err = f.call(vectorCall{c, ctx, argv})
			}
			if err != nil {
				message, code := c.report(f.name, err)
				c.lib.fail(tls, ctx, message)
				c.lib.ResultErrorCode(tls, ctx, code)
			}
		}
		c.vectors.functions = append(c.vectors.functions, call)
		if err := c.createFunction(f.name, f.args, deterministic, 0, call); err != nil {
			return err
		}
	}
	return c.installSearch()
}

// charge adds effort to the steps of the statement.
func (c *Conn) charge(effort int) error {
	if c.work(effort) {
		return errStopped
	}
	return nil
}

// vectorValue returns the vector in an sqlite3_value*, and whether it was parsed from a text. It does not check the
// elements of a blob.
func (c *Conn) vectorValue(value uintptr) (v vector.Vector, parsed bool, err error) {
	switch Type(c.lib.ValueType(c.tls, value)) {
	case Blob:
		p, n := c.lib.ValueBlob(c.tls, value), int(c.lib.ValueBytes(c.tls, value))
		if p == 0 && n > 0 {
			return nil, false, errNoSQLiteMemory
		}
		v, err = vector.FromBlob(view(p, n))
		return v, false, err
	case Text:
		p, n := c.lib.ValueText(c.tls, value), int(c.lib.ValueBytes(c.tls, value))
		if p == 0 {
			return nil, false, errNoSQLiteMemory
		}
		if err := c.charge(parseEffort * n); err != nil {
			return nil, false, err
		}
		v, err = vector.Parse(view(p, n))
		return v, true, err
	case Null:
		return nil, false, errors.New("NULL is not a vector: exclude such rows with IS NOT NULL")
	}
	return nil, false, errors.New("a number is not a vector: use a text such as '[1, 2.5]', or a blob")
}

// vector returns argument i. A constant text is parsed once for each run of a statement, so the effort does not depend
// on earlier statements.
func (call vectorCall) vector(i int) (vector.Vector, error) {
	if v, found := call.derived(call.context, i); found {
		return v, nil
	}
	v, parsed, err := call.vectorValue(argument(call.argv, i))
	if err == nil && parsed && !call.keepDerived(call.context, i, v) {
		return nil, errNoSQLiteMemory
	}
	return v, err
}

// checked returns the first argument if its elements are finite. effort is that of an element.
func (call vectorCall) checked(effort int) (vector.Vector, error) {
	v, err := call.vector(0)
	if err != nil {
		return nil, err
	}
	if err := call.charge(effort * v.Dimensions()); err != nil {
		return nil, err
	}
	return v, v.Check()
}

// result sets a text or blob as the result of the call.
func (call vectorCall) result(t Type, b []byte) {
	call.lib.result(call.tls, call.context, len(b), t, func(to []byte) { copy(to, b) })
}

// convert implements vector(X) and vector32(X).
func (call vectorCall) convert() error {
	v, err := call.checked(1)
	if err == nil {
		call.result(Blob, v)
	}
	return err
}

// extract implements vector_extract(X).
func (call vectorCall) extract() error {
	v, err := call.checked(printEffort)
	if err == nil {
		call.result(Text, v.Text())
	}
	return err
}

// distance implements vector_distance_cos(X, Y) and vector_distance_l2(X, Y). An undefined distance is NULL.
func (call vectorCall) distance(between func(a, b vector.Vector) (float64, error)) error {
	a, err := call.vector(0)
	if err != nil {
		return err
	}
	b, err := call.vector(1)
	if err != nil {
		return err
	}
	if err := call.charge(a.Dimensions()); err != nil {
		return err
	}
	d, err := between(a, b)
	if err == nil && !math.IsNaN(d) {
		call.lib.ResultDouble(call.tls, call.context, d)
	}
	return err
}

// report returns the message and the result code with which a function fails. An error of SQLite keeps its code and its
// limit.
func (c *Conn) report(function string, err error) (message string, code int32) {
	e, fromSQLite := errors.AsType[*Error](err)
	if !fromSQLite {
		return fmt.Sprintf("%s: %v", function, err), lib.SQLITE_ERROR
	}
	c.nestedLimit = e.Limit
	return e.Message, int32(e.Extended)
}
