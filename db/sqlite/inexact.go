package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"strings"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// IEEE 754 fixes the results of arithmetic, sqrt and mod, but not the last bit of other functions. modernc.org/libc has
// musl's functions on Linux, which differ between amd64 and arm64, and those of Go on other systems. One implementation
// for all would spoil the indexes that users have stored, so Fingerprint and Rounding keep such nodes out of one cluster.
// Different platforms still meet in a restore, and in a cluster whose execution version ignores Rounding. For these
// cases, this file lets callers see and replace the results.

// Platform names the system and the processor, on which the results of inexact functions depend.
const Platform = runtime.GOOS + "/" + runtime.GOARCH

// Arithmetic returns a text that is equal only for libraries whose inexact functions have equal results.
func (l *Library) Arithmetic() string { return fmt.Sprintf("%s %.4x", Platform, l.Fingerprint()) }

// inexactFunctions contains the SQL functions whose results depend on the Platform, beside bm25 of FTS5.
var inexactFunctions = [...]struct {
	name      string
	arguments int
}{
	{"exp", 1}, {"ln", 1}, {"log", 1}, {"log", 2}, {"log10", 1}, {"log2", 1}, {"pow", 2}, {"power", 2},
	{"sin", 1}, {"cos", 1}, {"tan", 1}, {"asin", 1}, {"acos", 1}, {"atan", 1}, {"atan2", 2},
	{"sinh", 1}, {"cosh", 1}, {"tanh", 1}, {"asinh", 1}, {"acosh", 1}, {"atanh", 1},
	{"geopoly_xform", 7}, // the sign of NaN
}

// Mathematics returns the result of a mathematical function for one or two arguments. own is the result on this
// platform.
type Mathematics func(function string, arguments []float64, own float64) float64

// findInexact returns SQLite's definitions of the inexactFunctions.
func (l *Library) findInexact() (definitions []lib.TFuncDef, err error) {
	c, err := Open(":memory:", Options{Library: l, Create: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for _, f := range inexactFunctions {
		definition, err := c.builtin(fmt.Sprintf("%s(?%s)", f.name, strings.Repeat(", ?", f.arguments-1)))
		if err != nil {
			return nil, err
		}
		definitions = append(definitions, *definition)
	}
	return definitions, nil
}

// installInexact wraps the inexact functions. replace may be nil.
func (c *Conn) installInexact(replace Mathematics) error {
	definitions, err := c.lib.inexact()
	if err != nil {
		return err
	}
	for i, f := range inexactFunctions {
		builtin := function[functionCall](definitions[i].FxSFunc)
		call := func(tls *libc.TLS, ctx uintptr, argc int32, argv uintptr) {
			builtin(tls, ctx, argc, argv)
			if replace != nil {
				c.replaceResult(replace, f.name, ctx, argc, argv)
			}
			c.watchResult(f.name, ctx)
		}
		c.watch.functions = append(c.watch.functions, call)
		if err := c.createFunction(f.name, int32(f.arguments), deterministic, definitions[i].FpUserData, call); err != nil {
			return err
		}
	}
	ranking, err := c.auxiliary("bm25")
	if err != nil {
		return err
	}
	builtin := function[extensionFunction](ranking.FxFunc)
	call := func(tls *libc.TLS, api, fts, ctx uintptr, argc int32, argv uintptr) {
		builtin(tls, api, fts, ctx, argc, argv)
		c.watchResult("bm25", ctx)
	}
	c.watch.functions, ranking.FxFunc = append(c.watch.functions, call), pointer(call)
	return nil
}

// replaceResult passes the result of a call through replace, if it is a number.
func (c *Conn) replaceResult(replace Mathematics, name string, ctx uintptr, argc int32, argv uintptr) {
	result := at[lib.Tsqlite3_context](ctx).FpOut
	if Type(c.lib.ValueType(c.tls, result)) != Float {
		return
	}
	arguments := make([]float64, argc)
	for i := range arguments {
		arguments[i] = c.lib.ValueDouble(c.tls, argument(argv, i))
	}
	c.lib.ResultDouble(c.tls, ctx, replace(name, arguments, c.lib.ValueDouble(c.tls, result)))
}

// watchResult adds the result of a call to the effects. Calls by the query planner do not count, because they depend on
// the statement cache.
func (c *Conn) watchResult(name string, ctx uintptr) {
	if e := c.watch.effects; e != nil && c.running != 0 && *c.lib.Parse.of(c.db) == 0 {
		e.Inexact = cmp.Or(e.Inexact, name)
		e.addValue(at[lib.TMem](at[lib.Tsqlite3_context](ctx).FpOut))
	}
}
