package sqlite

import (
	"bytes"
	"fmt"
	"sync"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"
)

// SQLite's json_patch() compares each member of an object with all members of the other one, and snippet() compares each
// match in a document with all others. A call with an object or a document of a megabyte takes hours, cannot be interrupted
// and counts as one step. The functions of this file limit that work.

const (
	// maxPatch is the maximum number of comparisons of json_patch(), which take up to 2 s.
	maxPatch = 100_000_000
	// maxSnippetMatches is the number of matches that snippet() considers.
	maxSnippetMatches = 1000
)

// jsonPatch contains SQLite's json_patch() and jsonb_patch().
type jsonPatch struct {
	sync.Once
	builtin [2]lib.TFuncDef
	err     error
}

// installPatch replaces json_patch() and jsonb_patch().
func (c *Conn) installPatch() error {
	p, names := &c.lib.patch, [2]string{"json_patch", "jsonb_patch"}
	p.Do(func() {
		for i, name := range names {
			var f *lib.TFuncDef
			if f, p.err = c.builtin(name + "(?1, ?2)"); p.err != nil {
				return
			}
			p.builtin[i] = *f
		}
	})
	for i, name := range names {
		if p.err != nil {
			return p.err
		}
		builtin := function[functionCall](p.builtin[i].FxSFunc)
		c.patch[i] = func(tls *libc.TLS, ctx uintptr, argc int32, argv uintptr) {
			target, patch := c.lib.members(tls, ctx, argv, 0), c.lib.members(tls, ctx, argv, 1)
			switch comparisons := patch * (target + patch); {
			case comparisons > maxPatch:
				c.lib.fail(tls, ctx, fmt.Sprintf("%s needs %d comparisons of members, and may need %d", name, comparisons, maxPatch))
			case c.work(4 * comparisons):
				c.lib.ResultErrorCode(tls, ctx, lib.SQLITE_INTERRUPT)
			default:
				builtin(tls, ctx, argc, argv)
			}
		}
		const flags = deterministic | lib.SQLITE_SUBTYPE | lib.SQLITE_RESULT_SUBTYPE
		if err := c.createFunction(name, 2, flags, p.builtin[i].FpUserData, c.patch[i]); err != nil {
			return err
		}
	}
	return nil
}

// members returns an upper limit for the number of members in argument i, which is JSON text or a blob with 4 bytes for each.
// It adds 1 for 128 bytes, because moving them takes as long as a comparison.
func (l *Library) members(tls *libc.TLS, ctx, argv uintptr, i int) int {
	json, isBlob, _ := l.bytesArgument(tls, ctx, argv, i)
	if isBlob {
		return len(json) / 4
	}
	return bytes.Count(json, []byte{':'}) + len(json)/128
}

// builtin returns SQLite's definition of the function in an expression.
func (c *Conn) builtin(call string) (*lib.TFuncDef, error) {
	stmt, _, err := c.Prepare("SELECT " + call)
	if err != nil {
		return nil, err
	}
	defer stmt.Finalize()
	for op := range stmt.operationsOnValues() {
		return at[lib.TFuncDef](at[lib.Tsqlite3_context](op.p4).FpFunc), nil
	}
	return nil, fmt.Errorf("sqlite calls no function for %s", call)
}

// snippet contains a library's snippet() and the functions that it calls. Its C memory is never freed.
type snippet struct {
	replace, copy sync.Once
	function      extensionFunction // whose address SQLite has
	count         countMethod       // the same
	api           uintptr           // a copy of FTS5's functions with count, or 0 if there was no memory
}

type (
	// extensionFunction is the signature of an auxiliary function of FTS5 (https://sqlite.org/fts5.html, section 7).
	extensionFunction = func(tls *libc.TLS, api, fts, ctx uintptr, argc int32, argv uintptr)
	// countMethod is the signature of xInstCount.
	countMethod = func(tls *libc.TLS, fts, count uintptr) int32
)

// installSnippet makes snippet() see only the first matches of a row.
func (c *Conn) installSnippet() error {
	s := &c.lib.snippet
	f, err := c.auxiliary("snippet")
	if err != nil {
		return err
	}
	s.replace.Do(func() {
		builtin := function[extensionFunction](f.FxFunc)
		s.function = func(tls *libc.TLS, api, fts, ctx uintptr, argc int32, argv uintptr) {
			if s.copy.Do(func() { s.copyAPI(tls, api) }); s.api == 0 {
				c.lib.ResultErrorNoMem(tls, ctx)
				return
			}
			builtin(tls, s.api, fts, ctx, argc, argv)
		}
	})
	f.FxFunc = pointer(s.function)
	return nil
}

// auxiliary returns the connection's definition of an auxiliary function of FTS5.
func (c *Conn) auxiliary(name string) (*lib.TFts5Auxiliary, error) {
	for p := at[lib.TFts5Global](c.module("fts5").FpAux).FpAux; p != 0; p = at[lib.TFts5Auxiliary](p).FpNext {
		if f := at[lib.TFts5Auxiliary](p); string(terminated(f.FzFunc)) == name {
			return f, nil
		}
	}
	return nil, fmt.Errorf("fts5 has no function %s", name)
}

// copyAPI copies the functions that FTS5 passes to auxiliary functions, and limits the number of matches.
func (s *snippet) copyAPI(tls *libc.TLS, api uintptr) {
	if s.api = mallocBlock(tls, int32(unsafe.Sizeof(lib.TFts5ExtensionApi{}))); s.api == 0 {
		return
	}
	methods := at[lib.TFts5ExtensionApi](s.api)
	*methods = *at[lib.TFts5ExtensionApi](api)
	builtin := function[countMethod](methods.FxInstCount)
	s.count = func(tls *libc.TLS, fts, count uintptr) int32 {
		rc := builtin(tls, fts, count)
		*at[int32](count) = min(*at[int32](count), maxSnippetMatches)
		return rc
	}
	methods.FxInstCount = pointer(s.count)
}
